/** `doctor --gpu`: its checks of values on CPUs, and the others on the simulator. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it, type TestContext } from 'vitest'
import { testGpu, type GpuReport } from '../../lib/cli/doctor/gpu.ts'
import { WheelPlace } from '../packages/wheel.ts'
import { VENV_PYTHON } from '../python/kit.ts'
import { QUIET, simulator } from './kit.ts'

const FAULTS = join(import.meta.dirname, 'doctor_faults.py')

const resultsOf = ({ checks }: GpuReport) => Object.fromEntries(checks.map((one) => [one.name, one.result]))
const detailOf = ({ checks }: GpuReport, name: string) => checks.find((one) => one.name === name)?.detail

/** Runs the installed command, with a `python3` on PATH that runs these words. */
async function doctor(test: TestContext, python: (root: string) => string[], ...flags: string[]) {
  // The test must reach neither of them.
  const place = new WheelPlace({ ...QUIET, RANKZERO_BACKEND: 'mlflow', RANKZERO_RESUME: 'must' })
  test.onTestFinished(() => place.dispose())
  const words = python(place.root).map((word) => `'${word}'`)
  writeFileSync(join(place.root, 'python3'), `#!/bin/sh\nexec ${words.join(' ')} "$@"\n`, { mode: 0o755 })
  const done = await place.run(['doctor', '--gpu', ...flags], {
    PATH: `${place.root}:${process.env['PATH']}`,
  })
  expect(place.runs()).toEqual([])
  return done
}

async function onSimulator(test: TestContext, script: string[], ...flags: string[]) {
  const preload = `LD_PRELOAD=${await simulator()}`
  return doctor(test, (root) => ['env', preload, `CUDASIM_DIR=${root}`, VENV_PYTHON, ...script], ...flags)
}

const onCpu = (test: TestContext, script: string[]) =>
  testGpu({
    python: [VENV_PYTHON, ...script],
    device: 'cpu',
    env: { ...process.env, ...QUIET },
    signal: test.signal,
  })

describe('doctor --gpu', { timeout: 300_000 }, () => {
  it('fails without a GPU', async (test) => {
    const { code, stderr } = await doctor(test, () => [VENV_PYTHON])
    expect(stderr).toMatch(/the GPU test cannot run: .*finds no CUDA device/)
    expect(code).toBe(2)
  })

  it('passes the checks that the simulator allows', async (test) => {
    const { stdout } = await onSimulator(test, [])
    expect(stdout).toMatch(/^gpu +8 × /m)
    for (const name of ['synchronization', 'graph capture', 'hang'])
      expect(stdout).toMatch(new RegExp(`^${name} +passed`, 'm'))
  })

  it('finds a synchronization and a broken capture', async (test) => {
    const { stdout, code } = await onSimulator(test, [FAULTS], '--json')
    const report = JSON.parse(stdout) as GpuReport
    expect(resultsOf(report)).toMatchObject({ synchronization: 'failed', 'graph capture': 'failed' })
    expect(detailOf(report, 'synchronization')).toMatch(/doctor_faults.py:\d+, a step behind a long kernel/)
    expect(code).toBe(1)
  })

  it('passes the checks of values on CPUs', async (test) => {
    expect(resultsOf(await onCpu(test, []))).toEqual({
      values: 'passed',
      synchronization: 'not run',
      'graph capture': 'not run',
      weights: 'passed',
      NaN: 'passed',
      hang: 'passed',
    })
  })

  it('finds rounded values, changed weights and wrong ranks', async (test) => {
    const report = await onCpu(test, [FAULTS])
    expect(resultsOf(report)).toMatchObject({
      values: 'failed',
      weights: 'failed',
      NaN: 'failed',
      hang: 'failed',
    })
    expect(detailOf(report, 'values')).toMatch(/points differ: float64 at step/)
    expect(detailOf(report, 'NaN')).toBe('the finding names rank 0 instead of rank 1')
    expect(detailOf(report, 'hang')).toBe('the finding names rank 1 instead of rank 0')
  })
})
