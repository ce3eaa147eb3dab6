/** The table of patches is complete and true, and the steps that its hooks count are right. */
import { readdirSync, readFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { SITE, WheelPlace } from '../packages/wheel.ts'
import { CLIENT, script, VENV_PYTHON } from '../python/kit.ts'
import type { Place } from '../scenario/harness.ts'

let place: Place
beforeEach(() => void (place = new WheelPlace({ RANKZERO_PROVENANCE: 'no', OMP_NUM_THREADS: '1' })))
afterEach(() => place.dispose())

async function found(...args: string[]): Promise<unknown> {
  const env = { PYTHONPATH: [SITE, join(import.meta.dirname, '../python')].join(delimiter) }
  // Without the supervisor, the probe starts at init(), after the script has changed PyTorch.
  const flags = args[0] === 'newer' ? ['--no-python-path'] : []
  const path = join(import.meta.dirname, 'patches.py')
  const { code, stdout, stderr } = await place.run(['run', ...flags, '--', VENV_PYTHON, path, ...args], env)
  expect(code, stderr).toBe(0)
  return JSON.parse(stdout)
}

it('replaces exactly what the table declares, with one optimizer hook and one loader hook', async () => {
  // The logger has its own hooks for the end of a run.
  const { names, ...shared } = (await found('replaced')) as { names: string[] }
  const declared = (await found('declared')) as string[]
  const ofLogger = ['excepthook']
  expect(names.filter((name) => !ofLogger.includes(name))).toEqual(
    declared.filter((name) => !ofLogger.includes(name)),
  )
  expect(shared).toEqual({ hooks: 1, twice: false })
})

it('skips a patch whose target has changed in a newer PyTorch, and only that', async () => {
  expect(await found('newer', 'same')).toMatchObject({ off: [] })
  const off = ['compilation', 'timing', 'torch/grad_norm']
  expect(await found('newer', 'changed')).toEqual({ off, isKept: true })
  expect(
    place
      .status()
      .checksOff?.map(({ check }) => check)
      .toSorted(),
  ).toEqual(off)
})

it('neither times nor aborts a job on a device that it cannot query', async () => {
  expect(await found('other_device')).toEqual({ off: ['abort', 'timing'], cuda: 1 })
})

it('turns on the Flight Recorder in every version, by the name that it knows', async () => {
  const [earlier, later] = [['TORCH_NCCL_TRACE_BUFFER_SIZE'], ['TORCH_FR_BUFFER_SIZE']]
  expect(Object.values((await found('recorder')) as object)).toEqual([earlier, earlier, later, later, later])
})

it('runs nothing in a finalizer', () => {
  const folder = join(CLIENT, 'rankzero/_diagnosis')
  const files = readdirSync(folder).flatMap((name) => (name.endsWith('.py') ? join(folder, name) : []))
  const hasFinalizer = (file: string): boolean => /__del__|weakref\.finalize/.test(readFileSync(file, 'utf8'))
  expect([...files, join(CLIENT, 'rankzero/_logger/autolog.py')].filter(hasFinalizer)).toEqual([])
})

const NESTED = `import sys, rankzero, torch
class Averaging(torch.optim.SGD):
    def step(self, closure=None):
        return super().step(closure)
run = rankzero.init()
optimizer = Averaging(torch.optim.SGD([torch.ones(1, requires_grad=True)], lr=0.5).param_groups)
for step in range(int(sys.argv[1]), int(sys.argv[2])):
    optimizer.step()
    run.log({"loss": 1}, step=step)
raise ValueError("bad sample")
`

it('counts super().step() once, and gives every step a rate, also after a resume', async () => {
  const train = (...steps: string[]): Promise<unknown> =>
    place.run(['run', '--key', 'k', '--resume', 'allow', '--', VENV_PYTHON, script(place, NESTED), ...steps])
  await train('0', '5')
  expect(place.status('k').findings).toMatchObject([{ kind: 'crash', step: 5 }])
  await train('5', '8')
  expect(place.rows('k', '--metric', 'torch/lr').map(({ step }) => step)).toEqual([0, 1, 2, 3, 4, 5, 6, 7])
})
