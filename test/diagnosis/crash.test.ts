/** The crash detector on synthetic jobs, through the aggregator's engine. */
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { CrashDetector } from '../../lib/diagnosis/crash/detector.ts'
import { ORIGIN_WAIT_MS, SETTLE_MS } from '../../lib/diagnosis/crash/limits.ts'
import { Engine } from '../../lib/diagnosis/engine/engine.ts'
import type { RunEnding } from '../../lib/diagnosis/types.ts'
import type { Finding, ProcessFacts } from '../../lib/record/diagnosis.ts'
import { DEFAULT_ROLE } from '../../lib/record/index.ts'
import type { Failure } from '../../lib/record/run-status.ts'
import { Findings } from '../../lib/state/metadata/findings.ts'
import { rounds } from '../setup/tier.ts'

const T = 1_000_000
const SHAPE = { type: 'RuntimeError', message: 'mat1 and mat2 shapes cannot be multiplied (32x15 and 16x64)' }
const GLOO = { type: 'RuntimeError', message: '[gloo/transport/tcp/pair.cc:547] Connection closed by peer' }
const RESET = { type: 'ConnectionResetError', message: '[Errno 104] Connection reset by peer' }
const frame = { file: '/src/train.py', line: 47, function: 'forward' }

/** How one rank ends. `os` makes it dead. */
interface End {
  records?: object[]
  os?: ProcessFacts
  /** 1 if it has called `init()`. */
  logging?: number
}

const raises = (error: object, at: number, more: object = {}): object => ({
  type: 'crash',
  at,
  step: 35,
  exit: 1,
  errors: [error],
  uncaught: true,
  signaled: false,
  frame,
  traceback: `Traceback of ${JSON.stringify(error)}`,
  ...more,
})
const fails = (error: object, at: number, more: object = {}): End => ({
  records: [raises(error, at, more)],
  os: { exit: 1 },
})
const killed = (signal: string): End => ({ os: { signal } })
const VANISHED: End = { os: {} }
const CLEAN: End = { os: { exit: 0 } }

class Job {
  readonly stored = new Findings()
  /** Every version of every finding. */
  readonly history: Finding[] = []
  readonly failures: Failure[] = []
  readonly ending: RunEnding
  readonly ranksPerNode: number
  #engine!: Engine
  #ends = new Map<number, End>()
  #start = { name: 'a', at: T - 50_000 }
  #known = new Set<number>()
  readonly #size: number
  readonly #hasProbes: boolean

  constructor(size: number, { hasProbes = true, ranksPerNode = 8 } = {}) {
    this.ranksPerNode = ranksPerNode
    this.#size = size
    this.#hasProbes = hasProbes
    this.ending = { stopped: null, hasFailed: false, worldSize: size, since: -Infinity }
    this.restartAggregator(0)
    this.check(T - 1000)
  }

  /** Its agents report no process again whose end the previous aggregator has acknowledged. */
  restartAggregator(openedAt: number): void {
    this.#known = new Set([...this.#ends].filter(([, { os }]) => os !== undefined).map(([rank]) => rank))
    this.#engine = new Engine({
      detectors: [new CrashDetector()],
      stored: this.stored,
      openedAt,
      failures: () => this.failures,
      ending: () => this.ending,
      onHang: 'report',
    })
  }

  restartRanks(at: number): void {
    this.#start = { name: 'b', at }
    this.#ends = new Map()
  }

  end(at: number, ends: Record<number, End>): Finding[] {
    for (const [rank, end] of Object.entries(ends)) this.#ends.set(Number(rank), end)
    return this.check(at)
  }

  check(now: number, final = false): Finding[] {
    const { name, at } = this.#start
    for (let rank = 0; this.#hasProbes && rank < this.#size; rank++) {
      if (this.#known.has(rank)) continue
      const { records = [], os, logging = 0 } = this.#ends.get(rank) ?? {}
      const place = {
        host: `node${Math.floor(rank / this.ranksPerNode)}`,
        pid: 100 + rank,
        rank,
        worldSize: this.#size,
      }
      const identity = { ...place, id: name + rank, role: DEFAULT_ROLE, start: name, startedAt: at }
      const lines = records.map((record, i): [number, string] => [i, JSON.stringify(record)])
      const counters = { steps: 35, group: 2, logging }
      this.#engine.processes.observe({ identity, alive: !os, counters, os: os ?? {}, records: lines }, now)
    }
    const { findings, totals, problems } = this.#engine.check(now, final)
    expect(problems).toEqual([])
    for (const one of totals) this.stored.totals.set(one.detector, one.totals)
    for (const finding of findings) this.stored.take(finding)
    this.history.push(...findings)
    return this.stored.list().filter(({ kind }) => kind === 'crash')
  }

  finish(hasFailed = true): Finding[] {
    this.ending.hasFailed = hasFailed
    return this.check(T + 100_000, true)
  }
}

/** All ends arrive together. */
function verdict(ends: End[], hasFailed = true): Finding[] {
  const job = new Job(ends.length)
  job.end(T + 300, Object.fromEntries(ends.entries()))
  return job.finish(hasFailed)
}

const culprits = (findings: Finding[]): number[][] => findings.map(({ ranks }) => ranks)

describe('the culprit', () => {
  const inFlight = raises(SHAPE, T, { uncaught: false })
  const CAUSES: Record<string, End> = {
    'an exception': fails(SHAPE, T),
    'an exception in flight, then SIGTERM': { records: [inFlight], os: { signal: 'SIGTERM' } },
    'an exception in flight, still alive': { records: [inFlight] },
    'an exit status': { records: [{ type: 'exit', at: T, exit: null }], os: { exit: 3 } },
    SIGKILL: killed('SIGKILL'),
    'a segfault': killed('SIGSEGV'),
    'an unknown status': VANISHED,
    'a network error of its own': fails(RESET, T),
  }

  it.each(Object.keys(CAUSES))('is the only rank ever named after %s, in every order of arrival', (cause) => {
    const ends = [fails(GLOO, T + 5), killed('SIGTERM'), CAUSES[cause]!, killed('SIGABRT')]
    const orders = (rest: number[]): number[][] =>
      rest.length === 0
        ? [[]]
        : rest.flatMap((one) => orders(rest.filter((other) => other !== one)).map((tail) => [one, ...tail]))
    for (const order of orders([0, 1, 2, 3])) {
      const job = new Job(4, { ranksPerNode: 1 })
      order.forEach((rank, i) => job.end(T + 300 + 250 * i, { [rank]: ends[rank]! }))
      expect(culprits(job.finish()), `order ${order.join()}`).toEqual([[2]])
      expect(new Set(job.history.map(({ ranks }) => ranks.join()))).toEqual(new Set(['2']))
    }
  })

  it('is found among 1,024 ranks, whatever its rank and delay', async () => {
    const property = fc.property(fc.nat(1023), fc.nat(20), (bad, delay) => {
      const job = new Job(1024)
      const victims = Array.from({ length: 1024 }, (_, rank) =>
        rank % 3 === 0 ? killed('SIGTERM') : fails(GLOO, T + 5 + rank),
      )
      job.end(T + 1500, Object.fromEntries([...victims.entries()].filter(([rank]) => rank !== bad)))
      job.end(T + 1500 + 1000 * delay, { [bad]: fails(SHAPE, T) })
      expect(culprits(job.history)).toEqual([[bad]])
    })
    await fc.assert(property, { numRuns: rounds(4) })
  })

  it('comes with its step, line, exception and traceback, without secrets', () => {
    const error = { type: 'OSError', message: 'cannot read https://ada:hunter2secret@host/shard\nmore' }
    const [finding] = verdict([fails(GLOO, T + 5), fails(error, T)])
    expect(finding).toMatchObject({ ranks: [1], step: 35, level: 'error', failure: { pid: 101, exit: 1 } })
    expect(finding!.message).toMatch(
      /^Rank 1 failed in forward \(train\.py:47\) at optimizer step 35: OSError: .*shard$/,
    )
    expect(finding!.traceback).toContain('Traceback of')
    expect(JSON.stringify(finding)).not.toContain('hunter2secret')
  })

  it('is reported without the color codes of its exception', () => {
    const error = { type: 'ValueError', message: '\u001B[1mbad\u001B[0m shard' }
    expect(verdict([fails(GLOO, T + 5), fails(error, T)])[0]!.message).toMatch(/ValueError: bad shard$/)
  })

  it('is every rank with the same exception, but none with a later, different one', () => {
    const own = (rank: number): End => fails({ type: 'KeyError', message: `shard ${rank}` }, T + rank)
    const [finding] = verdict([own(0), own(1), fails(SHAPE, T + 50), own(3)])
    expect(finding).toMatchObject({
      ranks: [0, 1, 3],
      message: expect.stringMatching(/^Ranks 0–1, 3 failed/),
    })
  })

  it('is not a rank that wraps a connection error in its own exception', () => {
    const wrapped = fails(SHAPE, T - 5, { errors: [{ type: 'TrainingError', message: 'step failed' }, GLOO] })
    expect(culprits(verdict([wrapped, killed('SIGKILL')]))).toEqual([[1]])
  })

  it('is not a rank that the launcher kills with SIGKILL', () => {
    expect(culprits(verdict([killed('SIGKILL'), fails(SHAPE, T), killed('SIGKILL')]))).toEqual([[1]])
    expect(culprits(verdict([killed('SIGKILL'), killed('SIGSEGV')]))).toEqual([[1]])
  })

  it('is a killed rank that was dead before another raised something unfamiliar', () => {
    const job = new Job(2)
    job.end(T + 200, { 1: killed('SIGKILL') })
    expect(culprits(job.end(T + 900, { 0: fails(SHAPE, T + 5) }))).toEqual([[1]])
  })

  it('is not a rank that was handling an exception while another really failed', () => {
    const handling = { records: [raises(RESET, T - 9000, { uncaught: false })], os: { signal: 'SIGTERM' } }
    const stopping = {
      ...handling,
      records: [raises({ type: 'Done', message: '' }, T - 9000, { uncaught: false })],
    }
    expect(culprits(verdict([handling, stopping, fails(SHAPE, T)]))).toEqual([[2]])
  })

  it('is reported while the other ranks still run', () => {
    const job = new Job(3)
    expect(job.end(T + 300, { 2: fails(SHAPE, T) })).toEqual([])
    expect(culprits(job.check(T + 300 + SETTLE_MS))).toEqual([[2]])
  })
})

describe('the origin is unknown', () => {
  it.each<[string, End[]]>([
    ['with connection errors only', [fails(GLOO, T), fails(GLOO, T + 1), CLEAN]],
    ['with a network error after a clean exit', [fails(RESET, T), CLEAN]],
    ['with the abort of the NCCL watchdog', [killed('SIGABRT'), killed('SIGABRT')]],
    ['with several SIGKILLs at once', [killed('SIGKILL'), killed('SIGKILL')]],
    ['with several unknown statuses', [fails(GLOO, T), VANISHED, VANISHED]],
  ])('%s', (_, ends) => {
    expect(verdict(ends)).toMatchObject([{ ranks: [], message: expect.stringContaining('origin unknown') }])
  })

  it('if the launcher kills a stuck rank long after the others have failed', () => {
    const job = new Job(2)
    expect(job.end(T + 300, { 0: fails(GLOO, T) })).toEqual([])
    expect(culprits(job.end(T + 30_000, { 1: killed('SIGKILL') }))).toEqual([[]])
  })

  it('if a SIGKILL follows the SIGTERM of another rank', () => {
    const job = new Job(3)
    job.end(T, { 0: CLEAN })
    job.end(T + 300, { 1: killed('SIGTERM') })
    job.end(T + 1300, { 2: killed('SIGKILL') })
    expect(job.finish().flatMap(({ ranks }) => ranks)).toEqual([])
  })

  it('only after a wait, while a rank is still running', () => {
    const job = new Job(2)
    job.end(T, { 0: fails(GLOO, T) })
    expect(job.check(T + ORIGIN_WAIT_MS - 1)).toEqual([])
    expect(culprits(job.check(T + ORIGIN_WAIT_MS))).toEqual([[]])
  })
})

describe('no crash', () => {
  const interrupt = { type: 'KeyboardInterrupt', message: '' }
  const caught = [raises(SHAPE, T, { uncaught: false }), { type: 'exit', at: T + 9, exit: null }]

  it.each<[string, End[]]>([
    ['clean exits', [CLEAN, CLEAN]],
    ['os._exit(0), status unknown', [{ records: [{ type: 'exit', at: T, exit: 0 }], os: {} }, CLEAN]],
    ['processes that vanish from a job that ends well', [VANISHED, VANISHED]],
    ['an exception that was caught after destroy_process_group', [{ records: caught, os: {} }, CLEAN]],
    ['SIGTERM', [killed('SIGTERM'), fails(GLOO, T + 400)]],
    ['Ctrl-C', [fails(interrupt, T), fails(GLOO, T + 5)]],
    ['an exit in a signal handler', [fails(SHAPE, T, { signaled: true }), fails(GLOO, T + 5)]],
    ['Ctrl-C, with an unknown status', [fails(interrupt, T), VANISHED, fails(GLOO, T + 5)]],
    ['a malformed record', [{ records: [{ type: 'crash', at: 'now', errors: [null] }] }, CLEAN]],
  ])('%s', (_, ends) => {
    expect(verdict(ends, false)).toEqual([])
  })

  it('when a rank vanishes among ranks that were stopped', () => {
    expect(verdict([VANISHED, killed('SIGTERM')])).toEqual([])
  })

  it('after preemption, though an earlier failure counts', () => {
    const preempted = (at: number): Finding[] => {
      const job = new Job(2)
      job.ending.stopped = { signal: 'SIGTERM', host: 'node0', at }
      job.end(T + 300, { 0: killed('SIGKILL'), 1: fails(SHAPE, T) })
      return job.finish()
    }
    expect(preempted(T - 100)).toEqual([])
    expect(culprits(preempted(T + 100))).toEqual([[1]])
  })

  it('when a hung job is aborted, or times out', () => {
    for (const aborted of [true, undefined] as const) {
      const job = new Job(2)
      job.stored.take({
        id: 'h',
        kind: 'hang',
        level: 'error',
        ranks: [1],
        step: 35,
        message: '',
        at: T - 500,
        aborted,
      })
      job.end(T + 300, { 0: fails(GLOO, T), 1: aborted ? killed('SIGKILL') : {} })
      expect(job.finish()).toEqual([])
    }
  })
})

it.each([
  ['its kill is no crash', T, []],
  ['a much later kill is one', T - 40_000, [[0]]],
])('after the abort of a NaN, %s', (_, abortedAt, expected) => {
  const job = new Job(1)
  const nan = { id: 'n', kind: 'nonfinite', level: 'error', step: 5, message: '', aborted: true } as const
  job.stored.take({ ...nan, ranks: [0], at: T - 45_000, abortedAt })
  job.end(T + 300, { 0: killed('SIGKILL') })
  expect(culprits(job.finish())).toEqual(expected)
})

describe.each([{ exit: 1 }, { signal: 'SIGKILL' }])('a logging rank that is ended with %o', (os) => {
  const ended: End = { os, logging: 1 }

  it('after run.end(), as Ray does it, has not crashed', () => {
    expect(verdict([ended, CLEAN], false)).toEqual([])
    expect(verdict([ended], false)).toEqual([])
  })

  it('after run.end() is named if the job fails', () => {
    expect(culprits(verdict([ended, fails(GLOO, T + 400)]))).toEqual([[0]])
  })

  it('with an open run is named, although the job recovers', () => {
    const job = new Job(1)
    const place = { rank: 0, host: 'node0', pid: 100, lastStep: 34, at: T }
    job.failures.push({ ...place, exit: null, signal: null, ...os, cause: 'pidfd', recovered: true })
    job.end(T + 300, { 0: ended })
    expect(culprits(job.finish(false))).toEqual([[0]])
  })
})

describe.each([{ exit: 1 }, { signal: 'SIGKILL' }])(
  'a Ray Train worker without a run, ended with %o',
  (os) => {
    const released = { type: 'released', at: T + 200 }
    const shutDown: End = { os, records: [released] }
    const logger: End = { ...shutDown, logging: 1 }

    it("has not crashed after Ray's shutdown", () => {
      expect(verdict([logger, shutDown], false)).toEqual([])
      expect(verdict([shutDown, shutDown], false)).toEqual([])
      expect(verdict([shutDown], false)).toEqual([])
    })

    it.each([true, false])('is named if it dies or raises during training (job fails: %s)', (hasFailed) => {
      const raised: End = { os, records: [raises(SHAPE, T), released] }
      const peer: End = { os: { exit: 1 }, records: [raises(GLOO, T + 400), released] }
      expect(culprits(verdict([peer, { os }], hasFailed))).toEqual([[1]])
      expect(culprits(verdict([logger, raised], hasFailed))).toEqual([[1]])
    })
  },
)

describe('each failed attempt has one finding', () => {
  const failure = (rank: number, at: number, more: Partial<Failure>): Failure => ({
    rank,
    host: 'node0',
    pid: 100 + rank,
    exit: 1,
    signal: null,
    cause: 'end-record',
    lastStep: 9,
    at,
    recovered: false,
    ...more,
  })

  it('across restarts of the ranks', () => {
    const job = new Job(2)
    job.end(T + 300, { 0: killed('SIGTERM'), 1: killed('SIGKILL') })
    job.restartRanks(T + 1000)
    job.end(T + 9000, { 0: fails(SHAPE, T + 8800), 1: fails(GLOO, T + 8900) })
    expect(culprits(job.finish())).toEqual([[1], [0]])
  })

  it('across a restart of the aggregator, which then sees only the victims die', () => {
    const job = new Job(2)
    job.failures.push(failure(1, T, { error: SHAPE }))
    job.end(T + 300, { 1: fails(SHAPE, T) })
    const before = job.check(T + 4000)
    job.restartAggregator(T + 5000)
    job.end(T + 6000, { 0: fails({ type: 'ValueError', message: 'late' }, T + 5900) })
    expect(job.finish()).toEqual(before)
    job.restartAggregator(T + 200_000)
    expect(job.finish()).toEqual(before)
  })

  it('for ranks without probes', () => {
    const job = new Job(2, { hasProbes: false })
    job.failures.push(failure(1, T + 9, { error: SHAPE }), failure(0, T, { exit: null, signal: 'SIGTERM' }))
    job.failures.push(failure(0, T + 5000, { exit: null, signal: 'SIGKILL', pid: 200, lastStep: 20 }))
    job.failures.push(failure(7, T + 6000, { role: 'actor', tolerated: true }))
    expect(job.finish()).toMatchObject([
      { ranks: [1], step: 9, message: expect.stringContaining(SHAPE.message) },
      { ranks: [0], step: 20, message: expect.stringContaining('killed by SIGKILL') },
    ])
  })
})
