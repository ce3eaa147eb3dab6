/** Each style of parallelism and each real trainer is healthy, then has a slow rank, and then hangs. */
import { resolve } from 'node:path'
import { describe, expect, it, type TestContext } from 'vitest'
import { environment, packagesOf } from '../frameworks/environment.ts'
import { DEFAULT_BACKEND, EARLIER_BACKEND, GpuJob, onEachBackend, type JobOptions } from './kit.ts'

/** Ten seconds of training, which is longer than a straggler takes to be reported. */
const HEALTHY_STEPS = 100
const STEP_MS = 100

async function expectFindings(test: TestContext, script: string[], options: JobOptions): Promise<void> {
  const job = await GpuJob.start(test, script, { ...options, flags: ['--on-hang', 'abort'] })
  const timed = () => job.status?.phases?.[0]?.ranks ?? []
  await job.until('the healthy steps', () => timed().some(({ steps }) => steps >= HEALTHY_STEPS))
  expect(job.findings).toEqual([])
  for (const { meanMs } of timed()) expect(meanMs.compute).toBeGreaterThan(0.8 * STEP_MS)

  const isLoader = script[1] === 'accumulation'
  job.create(isLoader ? 'slow_loader' : 'slow_gpu')
  const ranks = [options.faulty]
  expect(await job.finding('straggler')).toMatchObject({ ranks, phase: isLoader ? 'data' : 'compute' })

  job.create('hang')
  const message = expect.stringMatching(/^Rank \d is stuck in read_shard .*DataLoader; ranks? .* waits? in /)
  expect(await job.finding('hang')).toMatchObject({ ranks, aborted: true, message })
  await job.started.ended
  expect(job.findings.map(({ kind }) => kind)).toEqual(['straggler', 'hang'])
  expect(job.place.status().checksOff).toBeUndefined()
}

onEachBackend((backend) => {
  for (const [style, ranks, faulty] of [
    ['ddp', 3, 2],
    ['accumulation', 2, 0],
    ['run_ahead', 2, 1],
    ['fsdp1', 2, 0],
    ['fsdp2', 2, 1],
    ['main_parameters', 3, 1],
    ['tensor_parallel', 2, 1],
    ['pipeline', 3, 0],
    ['subgroups', 4, 3],
  ] as const) {
    it(`${style} with ${ranks} ranks: names rank ${faulty}`, (test) =>
      expectFindings(test, ['styles.py', style], { backend, ranks, faulty }))
  }

  it('a graph with collectives: is not timed, and the rank that hangs is named', async (test) => {
    const options = { backend, ranks: 2, faulty: 1, flags: ['--on-hang', 'abort'] }
    const job = await GpuJob.start(test, ['styles.py', 'graph'], options)
    const off = await job.until('the check that is off', () => job.status?.checksOff)
    expect(off).toMatchObject([{ check: 'graphs' }])
    job.create('hang')
    expect(await job.finding('hang')).toMatchObject({ ranks: [1], aborted: true })
    expect(job.status?.phases).toBeUndefined()
  })
})

describe.for([
  ['nccl2', DEFAULT_BACKEND, 0],
  ['ProcessGroupNCCL', EARLIER_BACKEND, 1],
] as const)('%s', { concurrent: true }, ([, { python, env }, more]) => {
  it.for<[string, number, number]>([
    ['deepspeed', 2 + more, 1 + more],
    ['lightning', 3 - more, 0 + more],
    ['transformers', 2 + 2 * more, 1 - more],
  ])('%s with %i ranks: names rank %i', async ([trainer, ranks, faulty], test) => {
    // The trainers' environments see only the default backend's PyTorch.
    const torch = env.TORCH_DIST_USE_NCCL2 && { PYTHONPATH: packagesOf(resolve(await python(), '../..')) }
    const backend = { python: () => environment(trainer, 'newest'), env: { ...env, ...torch } }
    return expectFindings(test, ['trainers.py', trainer], { backend, ranks, faulty })
  })
})
