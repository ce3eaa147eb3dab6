/** The straggler detector on synthetic timing records. */
import { describe, expect, test } from 'vitest'
import { Engine } from '../../lib/diagnosis/engine/engine.ts'
import { TimedStragglers } from '../../lib/diagnosis/straggler/timed.ts'
import type { Finding, GpuHealth, ProbeIdentity } from '../../lib/record/diagnosis.ts'
import { DEFAULT_ROLE } from '../../lib/record/index.ts'

/** Milliseconds that a rank spends in one step on top of the usual 1 for data and 20 for compute. */
type Extra = { data?: number; gc?: number; compute?: number; compile?: number; delay?: number }
type Fault = (rank: number, step: number, random: () => number) => Extra | false

/** A synchronous job, in which every step takes as long as its slowest rank. Checked once a second. */
class Job {
  readonly history: Finding[] = []
  readonly stored = new Map<string, Finding>()
  now = 0
  step = 0
  gpuOf: ((rank: number) => Partial<GpuHealth>) | null = null
  #engine = this.#newEngine()
  #checkedAt = 0
  #number = 0
  #seed = 1
  readonly #ranks: { identity: ProbeIdentity; samples: number[][]; runDelayMs: number }[]

  constructor(worldSize: number, more: (rank: number) => Partial<ProbeIdentity> = () => ({})) {
    this.#ranks = Array.from({ length: worldSize }, (_, rank) => {
      const identity = { id: `p${rank}`, host: `node${rank >> 3}`, pid: rank, rank, worldSize, startedAt: 0 }
      return { identity: { ...identity, role: DEFAULT_ROLE, ...more(rank) }, samples: [], runDelayMs: 0 }
    })
  }

  get findings(): Finding[] {
    return [...this.stored.values()]
  }

  train(seconds: number, fault: Fault): this {
    const random = (): number => (this.#seed = (this.#seed * 48_271) % 2_147_483_647) / 2_147_483_647
    for (const end = this.now + 1000 * seconds; this.now < end; this.step++) {
      const times = this.#ranks.map((one, rank) => {
        const { data = 0, gc = 0, compute = 0, compile = 0, delay = 0 } = fault(rank, this.step, random) || {}
        one.runDelayMs += delay
        const own = [data + 2 * random(), gc, compute + delay + 16 + 8 * random()]
        return { own, compile, sum: own[0]! + own[1]! + own[2]! + compile }
      })
      const wall = 2 + Math.max(...times.map(({ sum }) => sum))
      this.now += wall
      for (const [rank, { own, compile, sum }] of times.entries()) {
        if (this.step > 0) this.#ranks[rank]!.samples.push([this.step, 1, wall, ...own, wall - sum, compile])
      }
      if (this.now - this.#checkedAt >= 1000) this.check(false)
    }
    return this
  }

  check(final: boolean): this {
    this.#checkedAt = this.now
    for (const { identity, samples, runDelayMs } of this.#ranks) {
      const record = JSON.stringify({ type: 'timing', clock: 'host', samples: samples.splice(0) })
      const records: [number, string][] = [[this.#number, record]]
      if (this.gpuOf !== null) {
        const gpu = { index: identity.rank, smMHz: 1410, throttles: ['power'], eccUncorrected: 0 }
        records.push([
          this.#number + 1,
          JSON.stringify({ type: 'gpu', ...gpu, ...this.gpuOf(identity.rank) }),
        ])
      }
      const observation = { identity, alive: !final, counters: {}, os: { runDelayMs }, records }
      this.#engine.processes.observe(observation, this.now)
    }
    this.#number += 2
    const { findings, problems } = this.#engine.check(this.now, final)
    expect(problems).toEqual([])
    for (const finding of findings) this.stored.set(finding.id, finding)
    this.history.push(...findings)
    return this
  }

  restartJob(): this {
    this.check(true)
    this.step = 0
    for (const one of this.#ranks) {
      one.identity = { ...one.identity, id: `${one.identity.id}b`, startedAt: this.now }
    }
    return this
  }

  restartAggregator(): this {
    this.#engine = this.#newEngine()
    return this
  }

  #newEngine(): Engine {
    return new Engine({
      detectors: [new TimedStragglers()],
      stored: { list: () => this.findings, totals: new Map() },
      openedAt: 0,
      failures: () => [],
      onHang: 'report',
    })
  }
}

/** Every version of every finding must be right, not only the last. */
function expectOnly(job: Job, rank: number, step: number, phase: Finding['phase']): void {
  expect(job.findings).toHaveLength(1)
  for (const finding of job.history) {
    expect(finding).toMatchObject({ kind: 'straggler', ranks: [rank], phase })
    expect(finding.resolvedAt).toBeUndefined()
    expect(Math.abs((finding.step ?? NaN) - step)).toBeLessThanOrEqual(5)
  }
}

describe.each([0, 1])('rank %i', (bad) => {
  test.each<[string, number, Finding['phase'], (step: number) => Extra | false]>([
    ['slow compute', 35, 'compute', () => ({ compute: 100 })],
    ['slow compute from the start', 0, 'compute', () => ({ compute: 100 })],
    ['slow storage, late in the run', 600, 'data', () => ({ data: 100 })],
    ['GC in every fifth step', 35, 'gc', (step) => step % 5 === 0 && { gc: 400 }],
    ['CPU-bound loading on a busy machine', 35, 'data', () => ({ data: 100, delay: 10 })],
  ])('%s is found within 15 s', (_, from, phase, extra) => {
    for (const worldSize of [2, 3]) {
      const job = new Job(worldSize)
      job.train(from * 0.025 + 15, (rank, step) => rank === bad && step >= from && extra(step))
      expectOnly(job, bad, from, phase)
    }
  })
})

test('one of 1,024 noisy ranks is found, with what it costs', () => {
  const job = new Job(1024).train(13, (rank, step, random) => ({
    gc: random() < 0.0002 ? 60 : 0,
    data: random() < 0.01 ? 30 : 0,
    compute: rank === 700 && step >= 40 ? 100 : 0,
  }))
  expectOnly(job.check(true), 700, 40, 'compute')
  const [{ message, costMs, share, lostMs }] = job.findings as [Finding]
  expect(message).toMatch(
    /^Rank 700 on node87 is slow in compute since optimizer step 40: 12\d ms of own work per step/,
  )
  expect(costMs).toBeCloseTo(100, -1)
  expect(share).toBeCloseTo(0.81, 1)
  expect(lostMs! / (100 * (job.step - 40))).toBeCloseTo(1, 1)
})

test('a slow node is reported rank by rank, and its loss is counted once', () => {
  const job = new Job(16).train(12, (rank) => rank >= 8 && { compute: 100 }).check(true)
  expect(job.findings.flatMap(({ ranks }) => ranks).sort((a, b) => a - b)).toEqual([
    8, 9, 10, 11, 12, 13, 14, 15,
  ])
  const lostMs = job.findings.reduce((sum, finding) => sum + finding.lostMs!, 0)
  expect(lostMs / (100 * job.step)).toBeCloseTo(1, 0)
})

test('an evaluation shortly before does not move the first slow step or the phase', () => {
  const job = new Job(3).train(
    50,
    (rank, step) => rank === 0 && { compute: step === 50 ? 35_000 : 0, data: step >= 90 ? 100 : 0 },
  )
  expectOnly(job, 0, 90, 'data')
})

test.each([2, 3, 4])('%i slow loader workers are reported from their first pause', (workers) => {
  // Workers deliver in bursts. As they drift apart, the steps between the pauses wait a little too.
  const waitMs = (step: number): number => (step % workers === 0 ? 130 * workers : step >= 60 ? 15 : 0)
  const job = new Job(4).train(20, (rank, step) => rank === 3 && step >= 36 && { data: waitMs(step) })
  expectOnly(job, 3, 36, 'data')
})

test('rare pauses before a slowdown do not move its first step', () => {
  const job = new Job(4).train(70, (rank, step) => ({
    compute: 200,
    data: rank === 3 ? (step % 20 === 10 ? 300 : 0) + (step >= 100 ? 150 : 0) : 0,
  }))
  expectOnly(job, 3, 100, 'data')
})

test('a rank that is 25% slower in steps of seconds is found', () => {
  const job = new Job(4).train(120, (rank, step) => ({ compute: rank === 3 && step >= 10 ? 3750 : 3000 }))
  expectOnly(job, 3, 10, 'compute')
})

test('a short run keeps its straggler', () => {
  const job = new Job(3).train(2, (rank) => rank === 1 && { compute: 63 })
  expect(job.findings).toEqual([])
  expectOnly(job.check(true), 1, 0, 'compute')
})

test('a finding survives a restart of the aggregator, and is resolved when the rank has recovered', () => {
  const slow: Fault = (rank, step) => rank === 2 && step >= 35 && { data: 100 }
  const job = new Job(3).train(12, slow).restartAggregator().train(12, slow)
  expectOnly(job, 2, 35, 'data')
  job.train(20, () => false)
  expect(job.findings).toMatchObject([{ step: 35, resolvedAt: expect.any(Number) }])
})

test('a restart of the job resolves the finding', () => {
  const job = new Job(3).train(12, (rank) => rank === 2 && { data: 100 }).restartJob()
  expect(job.train(2, () => false).findings).toMatchObject([{ ranks: [2], resolvedAt: expect.any(Number) }])
})

test('ranks are compared within their role and pipeline stage', () => {
  const heavy: Fault = (rank) => rank >= 2 && { compute: rank === 3 ? 400 : 100 }
  const staged = new Job(4, () => ({
    mesh: [
      ['pp', 2],
      ['dp', 2],
    ],
  }))
  expectOnly(staged.train(15, heavy), 3, 0, 'compute')
  const roles = new Job(4, (rank) => ({ role: rank < 2 ? 'actor' : 'learner', rank: rank % 2, worldSize: 2 }))
  expect(roles.train(15, heavy).findings).toMatchObject([{ role: 'learner', ranks: [1] }])
})

test.each<[string, Fault]>([
  ['one evaluation on rank 0', (rank, step) => rank === 0 && step === 50 && { compute: 30_000, data: 5000 }],
  [
    'regular evaluation on rank 0',
    (rank, step) => rank === 0 && step % 20 === 0 && { data: 900, compute: 90 },
  ],
  ['regular checkpoints', (rank, step) => rank < 2 && step % 10 === 0 && { compute: 2000 }],
  ['logging on rank 0 in every step', (rank) => rank === 0 && { compute: 15 }],
  ['a cold cache at the start', (rank, step) => rank === 1 && step < 30 && { data: 150 }],
  ['compilation', (rank, step) => rank === 1 && step < 30 && { compile: 2000, compute: 100 }],
  ['all ranks slowing down together', (_, step) => step > 100 && { data: 200 }],
  ['garbage collection on all ranks in turn', (rank, step) => step % 12 === 4 * rank && { gc: 300 }],
  ['uneven batches', (_, __, random) => ({ compute: 200 * random() ** 3 })],
  ['an unfair scheduler', (rank, _, random) => ({ delay: (rank === 1 ? 80 : 20) * random() })],
])('%s is no straggler', (_, fault) => {
  for (const worldSize of [2, 3]) expect(new Job(worldSize).train(70, fault).check(true).history).toEqual([])
})

test("adds how the slow rank's GPU differs from the others, once that is known", () => {
  const job = new Job(4)
  const slow: Fault = (rank) => rank === 2 && { compute: 100 }
  job.gpuOf = (rank) => ({ smMHz: 1410 - 15 * rank })
  expect(job.train(15, slow).findings[0]!.message).not.toContain('GPU')
  job.gpuOf = (rank) => (rank === 2 ? { smMHz: 705, throttles: ['power', 'thermal'], eccUncorrected: 3 } : {})
  expect(job.train(15, slow).findings[0]!.message).toMatch(
    /GPU 2 runs at 705 MHz instead of 1410 MHz and is throttled \(thermal\) and has 3 uncorrected ECC/,
  )
})
