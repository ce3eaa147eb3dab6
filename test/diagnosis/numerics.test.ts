import { describe, expect, test } from 'vitest'
import { EVIDENCE_WAIT_MS, LOGGED_WAIT_MS } from '../../lib/diagnosis/numerics/limits.ts'
import type { Finding } from '../../lib/record/diagnosis.ts'
import type { Mesh } from '../../lib/record/index.ts'
import type { LoggedNonfinite } from '../../lib/record/nonfinite.ts'
import { Job } from './numerics-kit.ts'

const WORLD = 1024
const MIB = 2 ** 20
const GROUP = { id: 1, size: WORLD }
const TP: Mesh = [
  ['dp', 512],
  ['tp', 2],
]

describe('the origin of a NaN', () => {
  /** Averaging has damaged the parameters of every rank at step 35. */
  const after = (sources: number[]) => (rank: number) => ({
    counters: { steps: 36, finiteStep: sources.includes(rank) ? 34 : 35, chartOffset: 1000 },
    records: [{ type: 'nonfinite', step: 35, localStep: sources.includes(rank) ? 35 : null }],
  })
  const all = [...Array(WORLD).keys()]

  test('is named only when the last rank has been heard, at the step of the script', () => {
    const job = new Job(WORLD)
    const behind = { counters: { steps: 35, finiteStep: 34 } }
    expect(job.tick((rank) => (rank === 9 ? behind : after([700])(rank)))).toEqual([])
    expect(job.tick((rank) => (rank === 9 ? after([700])(rank) : null))).toMatchObject([
      { kind: 'nonfinite', ranks: [700], step: 1035 },
    ])
  })

  test.each([
    ['all ranks at once', all, undefined],
    ['no local evidence', [], undefined],
    ['a tensor-parallel pair', [4, 5], TP],
  ])('is unknown with %s', (_, sources, mesh) => {
    const [finding] = new Job(WORLD, mesh).tick(after(sources))
    expect(finding).toMatchObject({ ranks: [], step: 1035 })
    expect(finding!.message).toContain('origin unknown')
  })

  test('is unknown while a rank stays silent, and is completed when it answers', () => {
    const job = new Job(WORLD)
    job.tick((rank) => (rank === 9 ? null : after([3, 4])(rank)))
    expect(job.tick(undefined, { ms: EVIDENCE_WAIT_MS })).toMatchObject([{ ranks: [] }])
    expect(job.tick((rank) => (rank === 9 ? after([])(rank) : null))).toMatchObject([{ ranks: [3, 4] }])
  })
})

describe('a logged NaN', () => {
  function findingsOf(values: Partial<LoggedNonfinite>[], steps = 0): Finding[] {
    const job = new Job(4)
    const base = { role: 'default', metric: 'loss', kind: 'NaN', step: 7, ranks: [2], worldSize: 4 } as const
    job.logged = values.map((value) => ({ ...base, ranks: [2], finiteRanks: 3, awaitedRanks: 0, ...value }))
    expect(job.tick()).toEqual([])
    return job.tick(() => ({ counters: { steps, watched: 1 } }), { ms: LOGGED_WAIT_MS })
  }

  test('names the rank of the earliest value', () => {
    expect(findingsOf([{ metric: 'norm', step: 8, ranks: [0] }, {}])).toMatchObject([{ ranks: [2], step: 7 }])
  })

  test('has no origin if no other rank logged a finite value', () => {
    expect(findingsOf([{ finiteRanks: 0 }])).toMatchObject([{ ranks: [], step: 7 }])
  })

  test('is no finding while ranks are behind, for a placeholder, or where gradients are watched', () => {
    expect(findingsOf([{ awaitedRanks: 1 }])).toEqual([])
    expect(findingsOf([{ metric: 'best_loss', finiteRanks: 0 }])).toEqual([])
    expect(findingsOf([{}], 10)).toEqual([])
  })
})

describe('drift', () => {
  function check(job: Job, number: number, of: (rank: number) => object): Finding[] {
    const base = { type: 'replica', check: number, step: 25 * number, layout: 1, parameters: number }
    return job.tick((rank) => ({
      records: [{ ...base, gradients: 100 + number, group: GROUP, ...of(rank) }],
    }))
  }
  const twice = (of: (rank: number) => object, job = new Job(WORLD)): Finding[] => {
    expect(check(job, 1, of)).toEqual([])
    return check(job, 2, of)
  }

  test.each([GROUP, null])('names the minority after two checks, until it is equal again (%o)', (group) => {
    const job = new Job(WORLD)
    const found = twice((rank) => ({ group, ...(rank === 0 && { parameters: -1 }) }), job)
    expect(found).toMatchObject([{ kind: 'drift', ranks: [0], step: 25 }])
    expect(check(job, 3, () => ({ group, layout: 2 }))[0]).not.toHaveProperty('resolvedAt')
    expect(check(job, 4, () => ({ group }))[0]).toHaveProperty('resolvedAt')
  })

  test('has no origin without a majority', () => {
    const pair = twice((rank) => ({ group: { id: 1, size: 2 }, parameters: rank }), new Job(2))
    expect(pair).toMatchObject([{ kind: 'drift', ranks: [] }])
  })

  test.each<[string, (rank: number) => object]>([
    [
      'shards in groups of their own',
      (rank) => ({ group: { id: rank % 2, size: 512 }, parameters: rank % 2 }),
    ],
    ['local SGD', (rank) => ({ group: null, parameters: rank, gradients: rank })],
    ['a constant gradient', (rank) => ({ group: null, parameters: rank, gradients: 5 })],
    ['malformed records', (rank) => ({ group: 'x', parameters: [rank] })],
  ])('is not found in %s', (_, of) => {
    expect(twice(of)).toEqual([])
  })

  test('is not found after a NaN', () => {
    const job = new Job(WORLD)
    job.tick(() => ({ records: [{ type: 'nonfinite', step: 3, localStep: 3 }] }))
    check(job, 1, (rank) => ({ parameters: rank }))
    expect(check(job, 2, (rank) => ({ parameters: rank }))).toMatchObject([{ kind: 'nonfinite' }])
  })
})

describe('duplicate data', () => {
  const steps = (of: (step: number) => number): number[] => Array.from({ length: 16 }, (_, step) => of(step))
  const reading = (shard: number, more = {}) => {
    const [batches, localSums] = [steps((step) => 100 * shard + step), steps((step) => shard + step + 1)]
    return { records: [{ type: 'batches', batches, localSums, group: GROUP, random: null, ...more }] }
  }

  test('names all ranks that share a shard, once all have reported', () => {
    const job = new Job(WORLD)
    const see = (rank: number) => reading(rank % 1022)
    expect(job.tick((rank) => (rank < 1023 ? see(rank) : null))).toEqual([])
    expect(job.tick((rank) => (rank < 1023 ? null : see(rank)))).toMatchObject([
      { kind: 'duplicate_data', ranks: [0, 1, 1022, 1023] },
    ])
  })

  test.each<[string, (rank: number) => ReturnType<typeof reading>, Mesh?]>([
    ['tensor-parallel peers', (rank) => reading(rank >> 1), TP],
    ['different process groups', (rank) => reading(rank >> 1, { group: { id: rank % 2, size: 512 } })],
    ['independent runs', () => reading(0, { group: null })],
    ['a few synthetic batches', () => reading(0, { batches: steps((step) => step % 4) })],
    ['slices of one batch', (rank) => reading(0, { localSums: steps(() => 1.02 ** rank) })],
    [
      'slices, where one rank has a whole batch and dropout',
      (rank) => reading(0, { localSums: steps(() => 1.02 ** rank), random: rank === 0 ? 7 : null }),
    ],
  ])('is not found in %s', (_, see, mesh) => {
    expect(new Job(WORLD, mesh).tick(see)).toEqual([])
  })
})

describe('a memory leak', () => {
  type Usage = (rank: number, second: number) => number

  /** The second at which it is found, with the finding. A step takes 25 ms. */
  function firstFinding(
    world: number,
    seconds: number,
    mib: Usage,
    stepsAt = (second: number) => 40 * second,
  ) {
    const job = new Job(world)
    const ms = seconds > 1000 ? 10_000 : 1000
    for (let second = 0; second < seconds; second += ms / 1000) {
      const see = (rank: number) => ({
        counters: { steps: stepsAt(second) },
        os: { rssBytes: (300 + mib(rank, second) + ((7 * rank + 13 * second) % 3)) * MIB },
      })
      const [finding] = job.tick(see, { ms })
      if (finding !== undefined) return { second, ...finding }
    }
    return null
  }

  test.each([2, WORLD])('of 256 KiB per step is found within 25 s among %i ranks', (world) => {
    const found = firstFinding(world, 25, (rank, second) => (rank === 1 ? 10 * second : 0))
    expect(found).toMatchObject({ kind: 'memory_leak', ranks: [1] })
    expect(found!.message).toMatch(/about 2\d\d KiB per step/)
  })

  test('of 3 MiB per minute is found within hours', () => {
    expect(firstFinding(3, 36_000, (rank, second) => (rank ? 0 : second / 20))).toMatchObject({ ranks: [0] })
  })

  const ramp = (second: number, from: number, to: number): number => Math.max(0, Math.min(second, to) - from)

  test.each<[string, Usage]>([
    ['a cache that all ranks fill', (rank, second) => (5 + rank) * second],
    ['a cache that one rank fills last', (rank, second) => Math.min(600, (rank ? 100 : 10) * second)],
    ['a checkpoint that rank 0 keeps', (rank, second) => (rank ? 0 : 200 * ramp(second, 30, 36))],
    ['memory that is freed again', (rank, second) => (rank ? 0 : 50 * (second % 10))],
  ])('is not %s', (_, mib) => {
    expect(firstFinding(4, 90, mib)).toBeNull()
  })

  test('is not a long evaluation on rank 0', () => {
    const stepsAt = (second: number): number => 40 * (second - ramp(second, 20, 60))
    expect(firstFinding(4, 90, (rank, second) => (rank ? 0 : 10 * ramp(second, 20, 60)), stepsAt)).toBeNull()
  })
})
