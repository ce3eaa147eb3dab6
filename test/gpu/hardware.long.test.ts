/** The commands for real GPUs, as far as CPUs and the simulator allow. */
import { join } from 'node:path'
import { describe, expect, it, type TestContext } from 'vitest'
import { WheelPlace } from '../packages/wheel.ts'
import { VENV_PYTHON } from '../python/kit.ts'
import { QUIET, simulator } from './kit.ts'

const HARDWARE = join(import.meta.dirname, 'hardware.py')
const BENCHMARK = join(import.meta.dirname, '../../bench/gpu/run.py')

function python(test: TestContext, ...words: string[]) {
  const place = new WheelPlace(QUIET)
  test.onTestFinished(() => place.dispose())
  const own = words[0] === HARDWARE ? ['--dir', join(place.root, 'jobs')] : []
  return place.run([VENV_PYTHON, ...words, ...own], place.client)
}

describe('hardware.py', { timeout: 1_800_000 }, () => {
  it('fails without a GPU', async (test) => {
    const { code, stderr } = await python(test, HARDWARE)
    expect([code, stderr]).toEqual([1, expect.stringContaining('PyTorch finds no GPU, so no test has run')])
  })

  it('runs the cases with computed values on a CPU', async (test) => {
    const { code, stdout } = await python(test, HARDWARE, '--cpu')
    expect(stdout).toMatch(/^5 passed, 0 failed, 22 not run$/m)
    expect(code).toBe(0)
  })

  it('runs the other cases on the simulator', async (test) => {
    const { code, stdout } = await python(test, HARDWARE, '--simulator', await simulator(), '-j', '2')
    expect(stdout).toMatch(/^20 passed, 0 failed, 7 not run$/m)
    expect(code).toBe(0)
  })
})

it('the benchmark times each step with each logger', { timeout: 300_000 }, async (test) => {
  const flags = ['--size', 'tiny', '--rounds', '1', '--without', 'wandb', '--simulator', await simulator()]
  const { code, stdout, stderr } = await python(test, BENCHMARK, ...flags)
  expect(code, stderr).toBe(0)
  const timed = stdout.matchAll(/^(\w+) +(\w+) +\d+\.\d+ /gm).map(([, step, logger]) => `${step} ${logger}`)
  expect([...timed]).toEqual(
    ['transformer', 'resnet', 'graph'].flatMap((step) =>
      ['nothing', 'item', 'rankzero'].map((logger) => `${step} ${logger}`),
    ),
  )
})
