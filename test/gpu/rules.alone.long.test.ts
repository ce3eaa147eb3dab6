/** The rules of docs/contributing/probe.md, and figures that depend on how a job uses its GPU. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, type TestContext } from 'vitest'
import { GpuJob, onEachBackend, type Backend } from './kit.ts'

function runnerOf(backend: Backend) {
  return async (test: TestContext, name: string, ranks: number, env = {}) => {
    const { place, started } = await GpuJob.start(test, ['rules.py', name], { backend, ranks, env })
    const { code, stderr } = await started.ended
    expect(code, stderr).toBe(0)
    const result: unknown = JSON.parse(readFileSync(join(place.root, `result-${ranks - 1}.json`), 'utf8'))
    return { place, result, stderr }
  }
}

onEachBackend((backend) => {
  const run = runnerOf(backend)

  it('queries only in relaxed mode, no capturing or external stream, and no other device', async (test) => {
    const { place, result } = await run(test, 'queries', 2)
    expect(result).toEqual({
      states: ['idle', expect.stringMatching(/queued|computing/), 'queued'],
      strict: 0,
      capture_violations: 0,
      queries_of_destroyed_streams: 0,
      contexts: 0b10,
    })
    expect(place.status().checksOff).toMatchObject([
      { check: 'abort', reason: expect.stringContaining('another library') },
    ])
  })

  it('leaves a capture alone that begins during a request', async (test) => {
    expect((await run(test, 'capture_during_a_request', 1)).result).toEqual({ capture_violations: 0 })
  })

  it('refuses a tensor that is logged during a capture', async (test) => {
    const { place, result, stderr } = await run(test, 'log_during_a_capture', 1)
    expect(result).toEqual({ capture_violations: 0, graph_nodes: 1 })
    expect(stderr).toContain('Log it after graph.replay()')
    const points = place.points().filter(({ metric }) => !metric.includes('/'))
    expect(points.map(({ metric, step }) => `${metric} ${step}`).sort()).toEqual([
      'host 1',
      'loss 0',
      'loss 2',
    ])
  })

  it('does not make the training stream wait for an offload', async (test) => {
    const { place, result } = await run(test, 'offloading', 1, { CUDASIM_COPY_MB_S: '2' })
    // Behind the offload, it would take 400 ms.
    expect((result as { ms: number }).ms).toBeLessThan(300)
    expect(place.points('latest', '--metric', 'loss')).toHaveLength(15)
  })

  it('logs thousands of tensors without waiting', async (test) => {
    const { place, result } = await run(test, 'many_values', 1)
    expect(result).toEqual({ extra: 1, waits: 0, idle: false })
    expect(place.picture()!.books).toMatchObject({ admitted: 10_116, lost: 0 })
  })

  it('loads no kernel after the first step', async (test) => {
    expect((await run(test, 'kernels', 2)).result).toEqual({ later: 0 })
  })

  it('measures the wait behind a communication hook', async (test) => {
    const { place } = await run(test, 'compression', 2)
    const [fast, slow] = place.status().phases![0]!.ranks.map(({ meanMs }) => meanMs)
    expect(fast!.wait).toBeGreaterThan(slow!.wait + 100)
    expect(slow!.compute).toBeGreaterThan(fast!.compute + 100)
  })

  it("reports the memory of the model's GPU", async (test) => {
    const { place } = await run(test, 'another_gpu', 1)
    expect(place.points('latest', '--metric', 'torch/gpu_memory_gb')[0]!.value).toBeGreaterThan(1)
  })
})

onEachBackend((backend) => {
  it('takes a weight in the copy of the values, without waiting', async (test) => {
    const { place, result } = await runnerOf(backend)(test, 'weighted', 2)
    // Each shape is gathered on the GPU, and one copy goes to the host.
    expect(result).toEqual({ synchronizations: 0, copies: 3, idle: false })
    const points = place.points('latest', '--metric', 'loss').filter(({ step }) => step === 1)
    expect(
      points.toSorted((a, b) => a.rank - b.rank).map(({ rank, value, weight }) => [rank, value, weight]),
    ).toEqual([
      [0, 0.5, 300],
      [1, 0.5, 301],
    ])
  })

  it('aborts a diverged job without a synchronization or a new kernel', async (test) => {
    const options = { backend, ranks: 2, flags: ['--on-nan', 'abort'] }
    const { place, started } = await GpuJob.start(test, ['rules.py', 'diverged'], options)
    const { stderr } = await started.ended
    expect(stderr).toContain('the job was aborted because its weights stayed NaN')
    const counts = readFileSync(join(place.root, 'counts-1.jsonl'), 'utf8').trim().split('\n')
    expect(counts.length).toBeGreaterThan(110)
    expect([...new Set(counts.slice(5))]).toEqual([counts[5]])
  })
})
