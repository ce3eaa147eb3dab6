/** What the aggregator does under `--on-nan abort`. nan-abort.long.test.ts has the records of real jobs. */
import { describe, expect, it } from 'vitest'
import { withoutAborted } from '../../lib/record/aborted.ts'
import type { ProbeRecord } from '../../lib/record/diagnosis.ts'
import { NanJob, type Rank } from './nan-abort-kit.ts'

const TRAINING = { steps: 500, watched: 1 }

/** The record of `rank` for a NaN that arose on `origin`. */
const nan = (type: string, rank: number, origin: number, step: number): ProbeRecord => ({
  type,
  step,
  localStep: rank === origin ? step : null,
  finiteStep: rank === origin ? step - 1 : step,
})

/** Three ranks, of which rank 1 had a NaN at step 20. */
const damaged = (): Rank[] =>
  [0, 1, 2].map((rank) => ({
    counters: { ...TRAINING, finiteStep: rank === 1 ? 19 : 20 },
    records: [nan('nonfinite', rank, 1, 20)],
  }))

function diverge(job: NanJob, origin = 1, step = 20): NanJob {
  for (const [rank, one] of job.ranks.entries()) one.records?.push(nan('diverged', rank, origin, step))
  return job
}

it('kills every rank long after the first NaN, and reports one finding and no failure', () => {
  const job = new NanJob(damaged()).run(3, { ms: 600_000 })
  expect(job.killed.size).toBe(0)
  diverge(job).run(5).run(1, { final: true })
  expect(job.killed.size).toBe(3)
  expect(job.findings).toMatchObject([{ kind: 'nonfinite', ranks: [1], step: 20, aborted: true }])
  expect(job.findings[0]?.message).toMatch(
    /on rank 1 at optimizer step 20.* Aborting the job \(--on-nan abort\)$/,
  )
  const kill = { rank: 0, host: 'h', pid: 0, exit: null, signal: 'SIGKILL', cause: 'pidfd', lastStep: 1 }
  const failed = [-60_000, 0, 60_000].map((ms, rank) => ({
    ...kill,
    rank,
    at: job.now + ms,
    recovered: false,
  }))
  expect(withoutAborted(failed, job.findings).map(({ rank }) => rank)).toEqual([0, 2])
})

it('names the origin of the NaN that stayed, not of one that the script repaired', () => {
  const job = diverge(new NanJob(damaged()).run(3), 2, 300).run(5)
  expect(job.findings.map(({ ranks, step, aborted }) => [ranks, step, aborted])).toEqual([
    [[1], 20, undefined],
    [[2], 300, true],
  ])
})

it('needs the report of only one rank, as under FSDP', () => {
  const job = new NanJob(damaged())
  job.ranks[0]?.records?.push(nan('diverged', 0, 1, 20))
  expect(job.run(15).killed.size).toBe(3)
  expect(job.findings).toMatchObject([{ ranks: [1], step: 20, aborted: true }])
})

it('completes an abort after a restart of the aggregator', () => {
  const job = diverge(new NanJob(damaged())).run(2)
  const stored = job.findings
  expect([stored[0]?.aborted, job.killed.size]).toEqual([true, 0])
  job.restartAggregator()
  expect(job.run(3).killed.size).toBe(3)
  expect(job.findings).toEqual(stored)
})

it.each([
  ['without the option', () => diverge(new NanJob(damaged(), 'report')).run(20)],
  ['in a pool', () => diverge(new NanJob(damaged().map((one) => ({ ...one, pool: true })))).run(20)],
  ['when the run is ending', () => diverge(new NanJob(damaged())).run(2, { final: true })],
])('only reports a divergence %s', (_, run) => {
  const { killed, findings, reasonsOff } = run()
  expect([killed.size, reasonsOff]).toEqual([0, []])
  expect(findings.map(({ ranks, aborted }) => [ranks, aborted])).toEqual([[[1], undefined]])
})

describe('a checkpoint', () => {
  const save = { file: '/site-packages/torch/serialization.py', line: 1, function: 'save' }
  const loader = { file: '/site-packages/torch/utils/data/dataloader.py', line: 1, function: '__next__' }

  it.each([
    ['of the main thread', { frames: [save] }],
    ['of another thread', { frames: [], longCall: [save] }],
    ['in fsync', { frames: [], isInLongCall: true }],
    ['that a silent rank may be writing', null],
  ])('%s delays the abort', (_, stack) => {
    const ranks = damaged()
    const saving: Rank = { ...ranks[2], stack }
    const job = diverge(new NanJob(ranks.with(2, saving))).run(20)
    expect([job.killed.size, job.reasonsOff]).toEqual([0, []])
    expect(job.run(12, { ms: 30_000 }).reasonsOff).toEqual([expect.stringContaining('waits for rank 2,')])
    saving.stack = undefined
    expect([job.run(15).killed.size, job.reasonsOff]).toEqual([3, []])
  })

  it('is not a sample that a DataLoader reads', () => {
    const ranks = damaged().map((one) => ({ ...one, stack: { frames: [loader, save] } }))
    expect(diverge(new NanJob(ranks)).run(3).killed.size).toBe(3)
  })
})

describe('the option is listed as off', () => {
  const NO_STEP = ['no step of a PyTorch optimizer has been seen']
  const off = (check: string): ProbeRecord => ({ type: 'disabled', check, reason: 'it is compiled' })

  it.each<[string, Rank[], RegExp | null]>([
    ['a compiled step', [{ counters: TRAINING, records: [off('values'), off('timing')] }], /compiled/],
    ['no readable parameter', [{ counters: { steps: 1, watched: 0 } }], /no parameter/],
    ['a freed parameter', [{ counters: TRAINING, records: [{ type: 'freed' }] }], /frees/],
    ['another check that is off', [{ counters: TRAINING, records: [off('timing')] }], null],
    ['one rank without a shard', [{ counters: { steps: 1, watched: 0 } }, { counters: TRAINING }], null],
    ['a job that is starting', [{ counters: { steps: 0, watched: 0 } }], null],
  ])('or not, for %s', (_, ranks, reason) => {
    const expected = reason === null ? [] : [expect.stringMatching(reason)]
    expect(new NanJob(ranks).run(3, { ms: 60_000 }).reasonsOff).toEqual(expected)
  })

  it('while a job logs without an optimizer', () => {
    const rank: Rank = { counters: { steps: 0, watched: 0 } }
    const job = new NanJob([rank])
    job.hasMetrics = true
    expect(job.run(2, { ms: 10_000 }).reasonsOff).toEqual([])
    expect(job.run(3, { ms: 10_000 }).reasonsOff).toEqual(NO_STEP)
    rank.counters = TRAINING
    expect(job.run(1).reasonsOff).toEqual([])
  })

  it('for a job without probes, after minutes or at its end, unless it has failed', () => {
    expect(new NanJob([]).run(2, { ms: 600_000 }).reasonsOff).toEqual(NO_STEP)
    expect(new NanJob([]).run(1, { final: true }).reasonsOff).toEqual(NO_STEP)
    const failed = new NanJob([])
    failed.hasFailed = true
    expect(failed.run(1, { final: true }).reasonsOff).toEqual([])
  })

  it('not by a restarted aggregator that hears of no probe', () => {
    const job = new NanJob([{ counters: TRAINING }]).run(1)
    job.ranks.length = 0
    job.restartAggregator()
    expect(job.run(1, { final: true }).reasonsOff).toEqual([])
  })
})
