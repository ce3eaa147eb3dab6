/** When a row reaches the backends, and that they end with the run's rows. */
import { describe, expect, it } from 'vitest'
import { FRONTIER_HOLD_MS } from '../../lib/delivery/limits.ts'
import { audit } from '../../lib/query/status/audit.ts'
import { rows } from '../../lib/query/tables/export-rows.ts'
import { Kind } from '../../lib/record/index.ts'
import { sized } from '../setup/tier.ts'
import { randomOf } from '../state/driver.ts'
import type { Trainer } from '../state/resume-desk.ts'
import { ASCENDS, KEEPS_ALL, TrackedJob } from './tracked-job.ts'

const valuesOf = (job: TrackedJob, metric: string): unknown[] =>
  job.sent().flatMap(({ row }) => (row.metric === metric ? [row.value] : []))

/** Two ranks that have trained up to step 100. */
function trained(): [TrackedJob, Trainer, Trainer] {
  const job = new TrackedJob()
  const [first, second] = job.launch(2) as [Trainer, Trainer]
  for (const rank of job.ranks) rank.train(99, 100, () => ({ loss: 1 }))
  return [job.wait(20), first, second]
}

describe('a row waits for a slow rank', () => {
  it.for([
    { counter: 'batch', step: 100 },
    { counter: 'epoch', step: 0 },
  ])('in two validations at the $counter, and only for backends', ({ step }) => {
    const [job, fast, slow] = trained()
    for (const at of [step, step + 1]) {
      const before = valuesOf(job, 'acc')
      fast.train(at, at, () => ({ acc: 9 }))
      job.wait(12)
      expect([...rows(job.desk.ledger)].findLast(({ metric }) => metric === 'acc')?.sealed).toBe(true)
      expect(valuesOf(job.wait(100), 'acc')).toEqual(before)
      slow.train(at, at, () => ({ acc: 5 }))
      expect(valuesOf(job.wait(1), 'acc')).toEqual([...before, 7])
    }
    expect(
      job
        .finish()
        .sent()
        .filter(({ amends }) => amends),
    ).toEqual([])
  })

  it.for<[string, (job: TrackedJob, slow: Trainer) => unknown]>([
    ['it logs a later step', (_, slow) => slow.train(101, 101, () => ({ loss: 1 }))],
    ['it exits', (job, slow) => job.desk.end(slow)],
    ['the time is over', (job) => (job.desk.now += FRONTIER_HOLD_MS)],
    ['the run ends', (job) => job.desk.drain()],
  ])('until %s, also across a restart of the aggregator', ([, act]) => {
    const [job, fast, slow] = trained()
    fast.train(100, 100, () => ({ acc: 9 }))
    job.wait(20).restartAggregator()
    expect(valuesOf(job.wait(20), 'acc')).toEqual([])
    act(job, slow)
    expect(valuesOf(job.wait(1), 'acc')).toEqual([9])
  })

  it('but not for one that is known not to log the metric, or that logs nothing', () => {
    const job = new TrackedJob()
    const [first, second] = job.launch(3) as [Trainer, Trainer]
    for (const step of [0, 1, 2]) {
      first.train(step, step, () => ({ loss: 1, acc: step }))
      second.train(step, step, () => ({ loss: 1 }))
      job.wait(step === 0 ? 15 : 1)
    }
    expect(valuesOf(job.wait(1), 'acc')).toEqual([0, 1, 2])
  })

  it('and a rare value of ranks that go on is not read from the ledger again', () => {
    const [job, first, second] = trained()
    for (let step = 101; step < 160; step++) {
      for (const rank of job.ranks) rank.train(step, step, () => ({ loss: 1 }))
      if (step % 20 === 2) (step === 122 ? second : first).train(step, step, () => ({ reward: step }))
      job.wait(1)
    }
    expect(valuesOf(job, 'reward')).toEqual([102, 122, 142])
    expect(job.desk.ledger.list.filter((entry) => 'kind' in entry && entry.kind === 'release')).toEqual([])
  })
})

it('a retrained value has the label of its call', () => {
  const job = new TrackedJob()
  for (const value of [1, 2]) {
    const [rank] = job.launch(1) as [Trainer]
    const label = { name: 'loss', context: 'train', step: 7, epoch: value }
    rank.say(Kind.facts, { cometParams: {} }).say(Kind.facts, { cometLabel: { ...label, metrics: ['x'] } })
    rank.train(0, 0, () => ({ x: value }))
    expect(job.finish().sent().at(-1)).toMatchObject({ label, row: { value } })
  }
})

it('the MLflow drop-in sends every value of a step, the last one as the newest', () => {
  const job = new TrackedJob()
  for (const rank of job.launch(2)) rank.say(Kind.facts, { keepsRepeats: true })
  for (const [i, step] of [0, 1, 1, 0, 1, 0].entries()) {
    for (const rank of job.ranks) rank.train(step, step, () => ({ loss: 10 - i + rank.origin.rank }))
    job.wait(i % 2)
  }
  expect(new Set(valuesOf(job.finish(), 'loss'))).toEqual(new Set([10.5, 9.5, 8.5, 7.5, 6.5, 5.5]))
  expect(job.newest()).toEqual(job.local())
})

it('a long series is written to TensorBoard again only at the end, unless much of it has changed', () => {
  const job = new TrackedJob()
  const [rank] = job.launch(1) as [Trainer]
  rank.train(0, 1999, () => ({ loss: 1 }))
  for (let step = 0; step < 5; step++) {
    job.wait(35)
    rank.train(step, step, () => ({ loss: 2 }))
  }
  expect(job.wait(35).sent(ASCENDS).length).toBe(2005)
  expect(job.finish().board()).toEqual(job.local())
})

/** Slow ranks, batch and epoch counters, declared axes, kills, resumes, rewinds and aggregator restarts. */
function play(seed: number): TrackedJob {
  const random = randomOf(seed)
  const below = (limit: number): number => Math.floor(random() * limit)
  const job = new TrackedJob()
  let [step, value] = [0, 0]
  for (let launches = 1 + below(3); launches > 0; launches--) {
    const ranks = job.launch(1 + below(3))
    if (seed % 3 === 0) for (const rank of ranks) rank.say(Kind.facts, { keepsRepeats: true })
    const hasAxis = seed % 3 === 1
    if (hasAxis) for (const rank of ranks) rank.say(Kind.define, { metric: 'loss', stepMetric: 'tokens' })
    const goBack = (isDeclared: boolean): void => {
      step = Math.max(0, step - below(6))
      for (const rank of isDeclared ? ranks : []) rank.resume(step)
    }
    goBack(random() < 0.6)
    for (let left = 2 + below(10); left > 0; left--, step++) {
      const isKilled = left === 1 && random() < 0.5
      const calls: [string, number][] = [
        ['loss', step],
        ['val', Math.floor(step / 3)],
      ]
      for (const [name, at] of calls.slice(0, step % 3 === 2 ? 2 : 1)) {
        for (const rank of ranks.slice(0, isKilled ? 1 : undefined)) {
          const axis = hasAxis && name === 'loss' && { tokens: 7 * at + 3 }
          rank.train(at, at, () => ({ [name]: 1000 - ++value, ...axis }))
          job.wait([0, 0, 0, 1, 12, 40][below(6)]!)
        }
      }
      if (random() < 0.1) job.restartAggregator()
      if (random() < 0.1 && !isKilled) goBack(true)
    }
    if (random() < 0.5) job.exit()
    else job.finish()
  }
  return job.finish()
}

it.for(Array.from({ length: sized({ quick: 6, long: 100, full: 1000 }) }, (_, seed) => seed))(
  'trackers end with the rows of job %i',
  (seed) => {
    const job = play(seed)
    const local = job.local()
    expect(job.newest()).toMatchObject(local)
    // A series without any surviving row cannot be cut off.
    const board = job.board()
    for (const metric of Object.keys(local)) expect(board[metric], metric).toEqual(local[metric])
    expect(audit(job.desk.ledger)).toMatchObject({ balanced: true })
    for (const can of [KEEPS_ALL, ASCENDS]) {
      const texts = (from: number): string[] =>
        job
          .sent(can, from)
          .map(({ n, at, row, replacement, x }) => JSON.stringify([n, at, row, replacement, x]))
      const later = texts(2 + (seed % 20))
      expect(texts(1).slice(texts(1).length - later.length)).toEqual(later)
    }
    const points = job.sent().reduce((sum, { of }) => sum + of.length, 0)
    expect(points).toBe(job.desk.state.books().reduce((sum, { local: own }) => sum + own.delivered, 0))
  },
)
