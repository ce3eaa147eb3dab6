/** wandb: scripts that nobody changed, frameworks that report to it, and the real one beside rankzero. */
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { ofEachAge, onEach, upTo } from './kit.ts'

const CALLBACKS = join(import.meta.dirname, 'wandb_callbacks.py')

ofEachAge('wandb', (scripts) => {
  it("Stable-Baselines3 trains to the end with wandb's own callback, which saves the model", async () => {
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
    expect(stderr).toMatch(/sb3\.WandbCallback: .*saves no model/)
  })

  it.each([
    ['xgboost', 'train-rmse', 3], ['lightgbm', 'training_l2', 3], ['lightning', 'loss', 0],
  ])("%s logs through wandb's own callback", async (name, metric, files) => {
    const place = scripts()
    const { stdout, stderr } = await place.supervised(['--take', 'wandb'], [place.python, CALLBACKS, name])
    expect(stdout).toContain(`wandb.integration.${name}`)
    expect(stderr).not.toContain('shown once')
    expect(place.stepsOf(metric)).toEqual({ 0: upTo(5) })
    expect(place.assets()).toHaveLength(files)
  })
})

ofEachAge('wandb', (scripts) => {
  it('--take wandb, on four ranks', async () => {
    const place = scripts()
    await place.supervised(['--take', 'wandb', '--nproc', '4'], [place.python, 'wandb_digits.py'])
    for (const metric of ['train/loss', 'rank', 'done']) {
      expect(place.stepsOf(metric)).toEqual(onEach(4, upTo(60)))
    }
    expect(place.status()).toMatchObject({ status: 'finished', project: 'digits', tags: ['first'], ranks: 4 })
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
    expect(place.stepsOf('train/loss')).toEqual({ 0: upTo(8, 5, 5) })
    expect(place.status()).toMatchObject({ status: 'finished', project: 'digits' })
  })
})
