import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { goodputFields } from '../../lib/cli/status/text.ts'
import { Engine } from '../../lib/diagnosis/engine/engine.ts'
import { goodputOf, type RunFacts } from '../../lib/diagnosis/goodput/account.ts'
import { SPANS_MAX } from '../../lib/diagnosis/goodput/limits.ts'
import { GOODPUT, GoodputTracker } from '../../lib/diagnosis/goodput/spans.ts'
import type { Finding, Goodput, Observation } from '../../lib/record/diagnosis.ts'
import { Findings } from '../../lib/state/metadata/findings.ts'
import { rounds } from '../setup/tier.ts'

const T0 = 1_700_000_000_000
const STEP_MS = 100

/** A synchronous job on a simulated clock, with an aggregator that checks once a second. */
class Job {
  now = T0
  writes = 0
  readonly ledger = new Findings()
  #engine = this.#open()
  #ranks: Observation[] = []
  #launches = 0
  #offset = 0

  #open(): Engine {
    const options = { stored: this.ledger, openedAt: this.now, failures: () => [], onHang: 'report' as const }
    return new Engine({ detectors: [new GoodputTracker()], ...options })
  }

  restartAggregator(): this {
    this.#engine = this.#open()
    return this
  }

  /** @param firstStep Null: the script logs no steps. */
  launch(firstStep: number | null, { worldSize = 2, role = 'default', clockOffsetMs = 0 } = {}): this {
    const start = String(this.#launches++)
    this.#offset = clockOffsetMs
    this.#ranks = Array.from({ length: worldSize }, (_, rank) => ({
      identity: {
        id: `${start}-${rank}`,
        host: 'h',
        pid: 1,
        rank,
        worldSize,
        role,
        start,
        startedAt: this.now - clockOffsetMs,
      },
      alive: true,
      counters: { steps: 0, ...(firstStep !== null && rank === 0 && { stepOffset: firstStep }) },
      os: {},
      records: [],
    }))
    return this
  }

  wait(ms: number): this {
    const until = this.now + ms
    while (this.now < until) {
      this.now = Math.min(until, Math.floor(this.now / 1000 + 1) * 1000)
      if (this.now % 1000 === 0) this.#check()
    }
    return this
  }

  steps(count: number, ms = STEP_MS): this {
    for (let step = 0; step < count; step++) {
      this.wait(ms)
      for (const { counters } of this.#ranks) {
        counters['steps']!++
        counters['firstStepAt'] ??= this.now - this.#offset
        counters['stepAt'] = this.now - this.#offset
      }
    }
    return this
  }

  stop(how: 'exit' | 'kill'): this {
    for (const rank of this.#ranks) {
      rank.alive = false
      rank.counters['exited'] = Number(how === 'exit')
    }
    this.#check()
    this.#ranks = []
    return this
  }

  find(kind: Finding['kind'], more: Partial<Finding> = {}): this {
    const id = `${kind} ${this.now}`
    this.ledger.take({ id, kind, level: 'error', ranks: [1], step: null, message: '', at: this.now, ...more })
    return this
  }

  #check(final = false): void {
    for (const rank of this.#ranks) {
      this.#engine.processes.observe({ ...rank, counters: { ...rank.counters } }, this.now, this.#offset)
    }
    const { totals, problems } = this.#engine.check(this.now, final)
    expect(problems).toEqual([])
    for (const one of totals) this.ledger.totals.set(one.detector, one.totals)
    this.writes += totals.filter(({ detector }) => detector === GOODPUT).length
  }

  live(more: Partial<RunFacts> = {}): Goodput | null {
    return goodputOf({
      totals: this.ledger.totals.get(GOODPUT),
      findings: this.ledger.list(),
      startedAt: T0,
      endedAt: null,
      isMain: () => true,
      loggers: () => [],
      ...more,
    })
  }

  end(more: Partial<RunFacts> = {}): Goodput | null {
    this.#check(true)
    return this.live({ endedAt: this.now, ...more })
  }
}

const NOTHING = { startup: 0, stragglers: 0, hangs: 0, restarts: 0, repeatedSteps: 0, other: 0 }

const killedAt90 = (worldSize = 2): Job =>
  new Job()
    .wait(2000)
    .launch(0, { worldSize })
    .wait(3000)
    .steps(90)
    .stop('kill')
    .wait(1000)
    .launch(50, { worldSize, clockOffsetMs: 86_400_000 })
    .wait(3000)
    .steps(100)

test.each([2, 1024])(
  '%i ranks, killed at step 90 and restarted from step 50, repeat 40 steps',
  (worldSize) => {
    const goodput = killedAt90(worldSize).wait(500).stop('exit').end()!
    expect(goodput).toEqual({
      share: 14_800 / 28_500,
      wallMs: 28_500,
      usefulMs: 14_800,
      restarts: 1,
      repeatedSteps: 40,
      lostMs: { ...NOTHING, startup: 5100, restarts: 4100, repeatedSteps: 4000, other: 500 },
    })
    expect(goodputFields(goodput)).toEqual([
      ['goodput', '51.9%: 14.8 s of 28.5 s in useful steps'],
      ['', 'lost: start-up 5.1 s, 1 restart 4.1 s, 40 repeated steps 4.0 s, other 500 ms'],
    ])
  },
)

test('a rewind past several launches discards the steps of each', () => {
  const goodput = killedAt90().stop('kill').launch(20).steps(10).end()!
  expect(goodput).toMatchObject({ restarts: 2, repeatedSteps: 70 + 100 })
})

test('a restart without a checkpoint repeats everything, but a new phase after a clean exit does not', () => {
  const after = (job: Job) => job.launch(0).steps(30).end()!.repeatedSteps
  expect(after(new Job().launch(0).steps(50).stop('kill'))).toBe(50)
  expect(after(new Job().launch(0).steps(50).find('crash').stop('exit'))).toBe(50)
  expect(after(new Job().launch(0).steps(50).stop('exit'))).toBe(0)
})

test('without logged steps, repeated steps are unknown and the share is an upper bound', () => {
  const goodput = new Job().launch(null).steps(50).stop('kill').launch(null).steps(50).end()!
  expect(goodput.repeatedSteps).toBeNull()
  expect(goodputFields(goodput)[0]![1]).toMatch(/^at most /)
  expect(new Job().launch(null).steps(50).end()!.repeatedSteps).toBe(0)
})

test('a hang counts from the last step, whether the job recovers or is restarted', () => {
  const hung = () =>
    new Job()
      .launch(0)
      .steps(50)
      .wait(20_000)
      .find('hang', { since: T0 + 5000 })
      .wait(40_000)
  expect(hung().live()!.lostMs.hangs).toBeGreaterThan(55_000)
  const restarted = hung().stop('kill').wait(2000).launch(50).steps(50).end()!
  expect(restarted.lostMs).toEqual({ ...NOTHING, startup: 100, hangs: 60_000, restarts: 2100 })
  const recovered = new Job()
    .launch(0)
    .steps(50)
    .wait(20_000)
    .find('hang', { since: T0 + 5000, resolvedAt: T0 + 65_000 })
    .wait(40_000)
    .steps(50)
    .end()!
  expect(recovered).toMatchObject({ usefulMs: 9900, lostMs: { ...NOTHING, startup: 100, hangs: 60_000 } })
})

test('a hang before the first step is not start-up', () => {
  const job = new Job()
    .launch(0)
    .wait(40_000)
    .find('hang', { since: T0 + 20_000 })
    .wait(20_000)
    .stop('kill')
  expect(job.live()).toBeNull()
  expect(job.launch(0).steps(50).end()!.lostMs).toEqual({ ...NOTHING, startup: 20_100, hangs: 40_000 })
})

test('checkpoints and stragglers are lost time, but steps that stay slow are useful', () => {
  const start = () => new Job().launch(0).steps(55)
  expect(start().wait(35_000).steps(50).end()).toMatchObject({ usefulMs: 10_400, lostMs: { other: 35_000 } })
  const slowed = start().steps(50, 400).find('straggler', { lostMs: 15_000 }).end()
  expect(slowed).toMatchObject({ usefulMs: 10_400, lostMs: { stragglers: 15_000, other: 0 } })
  expect(start().steps(100, 5000).end()!.lostMs.other).toBeLessThan(5000)
})

test('it is absent where it cannot be known', () => {
  expect(new Job().launch(0).wait(5000).end()).toBeNull()
  expect(killedAt90().end({ isMain: () => false })).toBeNull()
  expect(killedAt90().end({ loggers: () => [{ role: 'default', startedAt: T0 - 3_600_000 }] })).toBeNull()
  const concurrent = new Job().launch(0).steps(100).stop('exit')
  concurrent.now -= 8000
  expect(concurrent.launch(0).steps(100).end()).toBeNull()
  const crashLoop = new Job()
  for (let launch = 0; launch <= SPANS_MAX; launch++) crashLoop.launch(0).steps(1).stop('kill')
  expect(crashLoop.restartAggregator().launch(0).steps(20).end()).toBeNull()
})

test('an hour of training costs few ledger entries, and none after the job has ended', () => {
  const job = new Job().launch(0).steps(3600, 1000).stop('exit')
  const writes = job.writes
  expect(writes).toBeLessThan(150)
  expect(job.wait(600_000).writes).toBe(writes)
})

const events = fc.array(
  fc.oneof(
    fc.tuple(fc.nat(60), fc.integer({ min: 1, max: 900 })).map(
      ([n, ms]) =>
        (job: Job) =>
          job.steps(n, ms),
    ),
    fc.nat(20_000).map((ms) => (job: Job) => job.wait(ms)),
    fc.option(fc.nat(200)).map((step) => (job: Job) => job.stop('kill').launch(step)),
    fc.constant((job: Job) => job.find('hang')),
    fc.nat(50_000).map((lostMs) => (job: Job) => job.find('straggler', { lostMs })),
    fc.constant((job: Job) => job.restartAggregator()),
  ),
  { maxLength: 20 },
)

test('the parts are whole, not negative, and add up to the wall time', async () => {
  await fc.assert(
    fc.property(events, (history) => {
      const job = history.reduce((one, event) => event(one), new Job().launch(0).steps(2))
      const { wallMs, usefulMs, lostMs } = job.end()!
      const parts = [usefulMs, ...Object.values(lostMs)]
      expect(parts.filter((ms) => !Number.isInteger(ms) || ms < 0)).toEqual([])
      expect([wallMs, parts.reduce((a, b) => a + b)]).toEqual([job.now - T0, job.now - T0])
    }),
  )
})

test('a restart of the aggregator changes nothing', async () => {
  await fc.assert(
    fc.property(fc.integer({ min: 1, max: 89 }), fc.integer({ min: 1, max: 99 }), (first, second) => {
      const job = new Job().wait(2000).launch(0).wait(3000)
      job
        .steps(first)
        .restartAggregator()
        .steps(90 - first)
        .stop('kill')
        .restartAggregator()
      job
        .wait(1000)
        .launch(50)
        .wait(3000)
        .steps(second)
        .restartAggregator()
        .steps(100 - second)
      expect(job.end()).toEqual(killedAt90().end())
    }),
    { numRuns: rounds(30) },
  )
})
