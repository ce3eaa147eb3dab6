/**
 * Scripts of examples/frameworks, written as people write them for other trackers: every point once, merged
 * over ranks, and the right end, with nothing but the line or the variable that the guide names.
 */
import { cpSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { read } from '../../lib/read.ts'
import { envOf, VENV_PYTHON } from './kit.ts'
import { WheelPlace } from '../packages/wheel.ts'
import type { Place, Ended } from '../scenario/harness.ts'

const EXAMPLES = resolve(import.meta.dirname, '../../examples')
const TORCHRUN = [VENV_PYTHON, '-m', 'torch.distributed.run', '--nproc-per-node=2', '--standalone']

let place: Place
beforeEach(() => {
  place = new WheelPlace()
  cpSync(EXAMPLES, place.root, { recursive: true, filter: (path) => !/node_modules|__pycache__/.test(path) })
})
afterEach(() => {
  place.dispose()
})

/** `rankzero run OPTIONS -- COMMAND`; the client is found as by anybody who has not installed it. */
async function run(options: string[], command: string[], more: NodeJS.ProcessEnv = {}): Promise<Ended> {
  const done = await place.run(
    ['run', ...options, '--', ...command],
    { ...envOf(place), PYTHONPATH: undefined, RANKZERO_PROVENANCE: 'no', OMP_NUM_THREADS: '1', ...more },
    join(place.root, 'frameworks'),
  )
  expect(done.code, done.stderr + done.stdout).toBe(0)
  return done
}

/** Of each rank, its steps, ascending: each once. */
function stepsOf(metric: string): Record<number, number[]> {
  const steps: Record<number, number[]> = {}
  for (const { rank, step } of place.points('latest', '--metric', metric)) (steps[rank] ??= []).push(step)
  return steps
}

const upTo = (n: number, every = 1, from = 0): number[] =>
  Array.from({ length: n }, (_, i) => from + i * every)
const assetsOf = (): string[] =>
  (place.status() as unknown as { assets: { newest: { name: string }[] } }).assets.newest
    .map(({ name }) => name)
    .sort()

/** Of the digits. */
const PIXELS = 64
/** Of a histogram its steps, the ranks in it, and how many values it has. */
const countsOf = (name: string): unknown[] =>
  Array.from(read('latest', { dir: place.dir }).histograms(name), ({ step, ranks, counts }) =>
    [step, ranks, counts.reduce((sum, count) => sum + count, 0)])

it('MLflow, by its variable: two ranks, read back by its own client', async () => {
  await run(['--nproc', '2'], [VENV_PYTHON, 'mlflow_digits.py'], { MLFLOW_TRACKING_URI: 'rankzero://' })
  expect(stepsOf('train/loss')).toEqual({ 0: upTo(60), 1: upTo(60) })
  expect(place.rows('latest', '--metric', 'rank').map(({ mean }) => mean)).toEqual(upTo(60).map(() => 0.5))
  expect(place.status()).toMatchObject({ status: 'finished', project: 'digits', name: 'loop', ranks: 2 })
  expect(assetsOf()).toEqual(['notes/about.txt'])
})

it('Lightning, by one line: two ranks, which it starts itself', async () => {
  await run([], [VENV_PYTHON, 'lightning_digits.py'])
  expect(stepsOf('train/loss')).toEqual({ 0: upTo(46), 1: upTo(46) })
  expect(Object.keys(stepsOf('val/accuracy'))).toEqual(['0', '1'])
  expect(place.status()).toMatchObject({ status: 'finished', project: 'digits', ranks: 2 })
})

it.each([
  ['its callback', {}],
  [
    'report_to="mlflow"',
    { REPORT_TO: 'mlflow', MLFLOW_TRACKING_URI: 'rankzero://', MLFLOW_EXPERIMENT_NAME: 'digits' },
  ],
])('transformers, by %s: what is reduced already is there once', async (how, env) => {
  await run([], [...TORCHRUN, 'transformers_digits.py'], env)
  const [loss, accuracy] = how === 'its callback' ? ['train/loss', 'eval/loss'] : ['loss', 'eval_loss']
  expect(stepsOf(loss)).toEqual({ 0: upTo(8, 5, 5) })
  expect(stepsOf(accuracy)).toEqual({ 0: [20, 40] })
  if (how === 'its callback') expect(stepsOf('time/step')).toEqual({ 0: upTo(40, 1, 1), 1: upTo(40, 1, 1) })
  expect(place.status()).toMatchObject({ status: 'finished', project: 'digits' })
})

it('wandb, taken over from a script that nobody changed', async () => {
  await run(['--take', 'wandb', '--nproc', '2'], [VENV_PYTHON, 'wandb_digits.py'])
  for (const metric of ['train/loss', 'rank', 'done'])
    expect(stepsOf(metric)).toEqual({ 0: upTo(60), 1: upTo(60) })
  expect(place.status()).toMatchObject({ status: 'finished', project: 'digits', tags: ['first'], ranks: 2 })
  expect(
    place
      .status()
      .params.map(({ key }) => key)
      .sort(),
  ).toEqual(['batch', 'lr'])
  expect(new Set(assetsOf())).toEqual(new Set(['sample.png']))
  expect(countsOf('weights')).toEqual([0, 30].map((step) => [step, [0, 1], 2 * PIXELS]))
})

it('TensorBoard, taken over from a script that nobody changed', async () => {
  await run(['--take', 'tensorboard'], [...TORCHRUN, 'tensorboard_digits.py'])
  for (const metric of ['train/loss', 'by/rank', 'by/step']) {
    expect(stepsOf(metric)).toEqual({ 0: upTo(60), 1: upTo(60) })
  }
  expect(place.status()).toMatchObject({ status: 'finished', ranks: 2 })
  expect(new Set(assetsOf())).toEqual(new Set(['sample.png']))
  expect(countsOf('pixels')).toEqual([0, 30].map((step) => [step, [0, 1], 2 * PIXELS]))
})

const BY_ITSELF = `
import loop, rankzero, torch
run = rankzero.init()
while run._lifecycle.autolog is None: pass                        # its thread looks at once
loader = iter(torch.utils.data.DataLoader(list(range(100))))
for step, loss, _ in loop.train(0, 1, steps=40):
    next(loader)
    torch.nn.utils.clip_grad_norm_([torch.nn.Parameter(torch.ones(1))], 1.0)
    if step % 4 == 3: run.log({"loss": loss})          # without a step of its own
    if step % 10 == 0: run.log({"at": step}, step=1000 + step)
run.end()
second = rankzero.init()
while second._lifecycle.autolog is None: pass
for step, loss, _ in loop.train(0, 1, steps=5): second.log({"loss": loss}, step=step)
`

it.each([[{}, true], [{ RANKZERO_AUTO_LOG: 'no' }, false]])(
  'a plain loop tells its times by itself, and keeps its own steps (%o)', async (env, isOn) => {
    writeFileSync(join(place.root, 'frameworks', 'plain.py'), BY_ITSELF)
    await run([], [VENV_PYTHON, 'plain.py'], env)
    const [first, second] = place.runs()
    const logged = place.points(first)
    const own = logged.filter(({ metric }) => !/^(torch|sys)\//.test(metric))
    expect(own.map(({ metric, step }) => `${metric} ${step}`)).toEqual([
      ...[1000, 1010, 1020, 1030].map((step) => `at ${step}`),
      ...[1000, 1001, 1010, 1011, 1012, 1020, 1021, 1030, 1031, 1032].map((step) => `loss ${step}`),
    ])
    const names = ['torch/data_ms', 'torch/grad_norm', 'torch/lr', 'torch/step_ms']
    const found = logged.filter(({ metric }) => metric.startsWith('torch/'))
    expect([...new Set(found.map(({ metric }) => metric))]).toEqual(isOn ? names : [])
    // Each step once: from the second on, since the first has no beginning.
    const steps = found.filter(({ metric }) => metric === 'torch/step_ms').map(({ step }) => step)
    expect([steps.length, new Set(steps).size]).toEqual(isOn ? [39, 39] : [0, 0])
    // The steps of the next run begin anew, as does its first optimizer.
    const later = place.points(second).filter(({ metric }) => metric === 'torch/step_ms')
    expect(later.map(({ step }) => step)).toEqual(isOn ? [1, 2, 3, 4] : [])
  })
