/** wandb: scripts that nobody changed, frameworks that report to it, and the real one beside rankzero. */
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { versionsIn } from '../python/wandb-artifacts-kit.ts'
import { ofEachAge, onEach, RANKS, upTo, type Scripts } from './kit.ts'

const CALLBACKS = join(import.meta.dirname, 'wandb_callbacks.py')
const CASES = join(import.meta.dirname, 'wandb_cases.py')

ofEachAge('wandb', (scripts) => {
  it("Stable-Baselines3 trains to the end with wandb's callback, which saves the model", async () => {
    const place = scripts()
    const { stdout, stderr } = await place.supervised(['--take', 'wandb'], [place.python, CALLBACKS, 'sb3'])
    expect(stdout).toContain('wandb.integration.sb3.sb3')
    expect(stderr).not.toContain('shown once')
    expect(place.assets()).toEqual(['model.zip'])
    expect(place.status().params).toContainEqual(expect.objectContaining({ key: 'algo', value: 'A2C' }))
  })

  it("Stable-Baselines3 trains to the end without wandb's callback, with a warning", async () => {
    const place = scripts()
    // An empty package hides the installed one.
    mkdirSync(join(place.root, 'empty/wandb'), { recursive: true })
    writeFileSync(join(place.root, 'empty/wandb/__init__.py'), '')
    const env = { PYTHONPATH: join(place.root, 'empty') }
    const { stderr } = await place.supervised(['--take', 'wandb'], [place.python, CALLBACKS, 'sb3'], env)
    expect(stderr).toMatch(/is not supported .* so rankzero\.wandb takes its place/)
    expect(stderr).toMatch(/sb3\.WandbCallback: .*saves no model/)
  })

  it.each([
    ['xgboost', 'train-rmse', 2], ['lightgbm', 'training_l2', 2], ['lightning', 'loss', 0],
  ])("%s logs through wandb's own callback", async (name, metric, files) => {
    const place = scripts()
    const { stdout, stderr } = await place.supervised(['--take', 'wandb'], [place.python, CALLBACKS, name])
    expect(stdout).toContain(`wandb.integration.${name}`)
    expect(stderr).not.toContain('shown once')
    expect(place.stepsOf(metric)).toEqual({ 0: upTo(5) })
    // The feature importance is a table, and the model an artifact version.
    expect(place.assets()).toHaveLength(files)
    expect(versionsIn(place).map(({ type }) => type)).toEqual(files > 0 ? ['model'] : [])
  })
})

ofEachAge('wandb', (scripts) => {
  it('--take wandb, on several ranks', async () => {
    const place = scripts()
    await place.supervised(['--take', 'wandb', '--nproc', `${RANKS}`], [place.python, 'wandb_digits.py'])
    for (const metric of ['train/loss', 'rank', 'done']) {
      expect(place.stepsOf(metric)).toEqual(onEach(RANKS, upTo(60)))
    }
    expect(place.status())
      .toMatchObject({ status: 'finished', project: 'digits', tags: ['first'], ranks: RANKS })
  })

  it('its import line', async () => {
    const place = scripts()
    const script = readFileSync(join(place.folder, 'wandb_digits.py'), 'utf8')
    expect(script).toMatch(/^import wandb$/m)
    const changed = script.replace(/^import wandb$/m, 'import rankzero.wandb as wandb')
    writeFileSync(join(place.folder, 'changed.py'), changed)
    await place.supervised([], [place.python, 'changed.py'])
    expect(place.stepsOf('train/loss')).toEqual({ 0: upTo(60) })
  })

  it('--take wandb+: wandb has its run, too', async () => {
    const place = scripts()
    const env = { WANDB_MODE: 'offline', WANDB_SILENT: 'true' }
    await place.supervised(['--take', 'wandb+'], [place.python, 'wandb_digits.py'], env)
    expect(place.stepsOf('train/loss')).toEqual({ 0: upTo(60) })
    const counts = [{ type: 'histogram', name: 'weights', step: 30 }]
    expect(place.status()).toMatchObject({ status: 'finished', project: 'digits', counts })
    expect(new Set(place.assets())).toEqual(new Set(['sample.png']))
    const [run] = readdirSync(join(place.folder, 'wandb')).filter((name) => name.startsWith('offline-run-'))
    expect(readdirSync(join(place.folder, 'wandb', run!)).some((name) => name.endsWith('.wandb'))).toBe(true)
  })

  it('sync_tensorboard: what a writer is told, at its steps', async () => {
    const place = scripts()
    await place.supervised(['--take', 'wandb'], [place.python, 'wandb_tensorboard.py'])
    expect(place.metrics()).toEqual(['charts/learning_rate', 'losses/value_loss'])
    expect(place.stepsOf('losses/value_loss')).toEqual({ 0: upTo(20, 128) })
    expect(place.status()).toMatchObject({ status: 'finished', project: 'digits', name: 'digits__1' })
  })

  it('transformers, by report_to="wandb"', async () => {
    const place = scripts()
    const env = { REPORT_TO: 'wandb', WANDB_PROJECT: 'digits' }
    await place.supervised(['--take', 'wandb'], place.torchrun(4, 'transformers_digits.py'), env)
    // As in wandb, each call is a step, also an evaluation, and the Trainer's step is the x axis.
    const steps = [0, 1, 2, 3, 5, 6, 7, 8]
    const points = place.points('latest', '--metric', 'train/loss', '--with-x')
    expect(points).toMatchObject(steps.map((step, i) => ({ rank: 0, step, x: 5 * (i + 1) })))
    expect(place.status()).toMatchObject({ status: 'finished', project: 'digits' })
  })
})

const runCase = (place: Scripts, ...args: string[]): ReturnType<Scripts['supervised']> =>
  place.supervised(['--take', 'wandb'], [place.python, CASES, ...args])

ofEachAge('wandb-alone', (scripts) => {
  it('records watch(), tensors, plots and alerts', async () => {
    const place = scripts()
    const { stderr } = await place.run(['run', '--take', 'wandb', '--', place.python, CASES, 'watch'])
    expect(stderr).not.toMatch(/shown once|Traceback/)
    expect(place.stepsOf('loss')).toEqual({ 0: [0, 1] })
    expect(place.status().counts).toContainEqual(expect.objectContaining({ name: 'gradients/weight' }))
    expect(place.assets()).toEqual([expect.stringContaining('curve')])
    const { stdout } = await place.run(['columns', '--what', 'assets'])
    expect(stdout).toMatch(/"plot":\{"kind":"line",("title":"",)?"x":"x","y":"y"/)
    expect(JSON.stringify(place.status().findings)).toContain('two steps')
  })

  it('runs a sweep locally, with locked parameters', async () => {
    const place = scripts()
    expect((await runCase(place, 'sweep')).stdout).toBe('1 True\n2 True\n')
    const values = place.runs().flatMap((run) => place.points(run, '--metric', 'lr')).map((one) => one.value)
    expect(new Set(values)).toEqual(new Set([1, 2]))
  })

  it('resumes and rewinds a run', async () => {
    const place = scripts()
    const start = async (...args: string[]): Promise<string> =>
      (await runCase(place, 'branch', ...args)).stdout
    expect(await start('id=base')).toBe('False 0\n')
    expect(await start('id=base', 'resume=must')).toBe('True 3\n')
    expect(await start('resume_from=base?_step=1')).toBe('True 2\n')
    // The exported points include the superseded ones.
    expect(place.stepsOf('loss')).toEqual({ 0: [0, 1, 2, 2, 3, 3, 4, 4, 5] })
  })

  it('logs in shared mode', async () => {
    const place = scripts()
    await runCase(place, 'branch', 'id=base', 'mode=shared')
    expect(place.stepsOf('loss')).toEqual({ 0: upTo(3) })
  })

  it('records nothing in disabled mode', async () => {
    const place = scripts()
    expect((await runCase(place, 'disabled')).stdout).toBe('True 1\n')
    expect(place.metrics()).toEqual([])
  })

  it.each([[0, 'finished'], [3, 'failed']])('keeps exit status %d', async (code, status) => {
    const place = scripts()
    const done = await place.run(['run', '--take', 'wandb', '--', place.python, CASES, 'leave', `${code}`])
    expect(done.code).toBe(code)
    expect(place.status().status).toBe(status)
  })
})
