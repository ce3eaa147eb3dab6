/** Scores the matcher on jobs with known batches, against the steps that each rank counts for itself. */
import { describe, expect, test } from 'vitest'
import { problemsOf } from '../../lib/state/accounting/books.ts'
import { sized } from '../setup/tier.ts'
import { callsOf, FURTHER_JOBS, KNOWN_JOBS, scoreOf, type Call, type Job, type Score } from './jobs.ts'
import { play } from './play.ts'

const SEEDS = Array.from({ length: sized({ long: 2, full: 12 }) }, (_, seed) => seed)

/** Two calls precede the first tick, or `epoch` has two meanings. */
const WRONG_WITH_CLOCK = [
  'initial loss, log before backward',
  'last stage has loss, rank 0 only epoch',
  'last stage has loss, rank 0 many val',
  // With rankzero's numbering, a rank's first surplus call looks like one of a thread, and keeps its row.
  'tasks share no name',
]
/** The same calls could come from other batches. */
const WRONG_WITHOUT_CLOCK = [
  ...WRONG_WITH_CLOCK,
  'RL, many episodes per update',
  'RL, up to three episodes per update',
  'ranks take turns',
  'join(), rank 0 has more',
  'join(), rank 0 has fewer',
  'rank 0 logs more often',
  'initial loss',
  'a rank skips a NaN',
  'epoch alone and in every call',
]
/** Their surplus calls have no free row. */
const CROWDED = [
  'RL, many episodes per update',
  'ranks take turns',
  'join(), rank 0 has fewer',
  'tasks share no name',
  'RL, rewards with the epoch',
  'RL, up to three episodes per update',
]

const variants = (jobs: Record<string, Job>) =>
  Object.entries(jobs).flatMap(([name, job]) =>
    (['rankzero', 'wandb'] as const).map((numbering) => ({ name, numbering, job })),
  )

const ownScore = (ranks: Call[][]): Score =>
  scoreOf(
    ranks,
    ranks.map((calls) => calls.map(({ step }) => step)),
  )

/** The calls that replace or precede an earlier value of their process. A repeated `epoch` may. */
function outOfOrder(calls: Call[], steps: (number | null)[]): Call[] {
  const last = new Map<string, number>()
  return calls.filter(({ values }, i) =>
    Object.keys(values).some((name) => {
      const [step, before] = [steps[i] ?? null, last.get(name) ?? -1]
      if (step !== null) last.set(name, step)
      return name !== 'epoch' && step !== null && step <= before
    }),
  )
}

describe.for([true, false])('with a clock: %s', (hasClock) => {
  test.for(variants({ ...KNOWN_JOBS, ...FURTHER_JOBS }))('$name, $numbering', ({ name, numbering, job }) => {
    for (const seed of SEEDS) {
      const ranks = callsOf(job, numbering, seed)
      const cluster = play(ranks, { seed, hasClock, kills: seed % 2 === 0 ? 0 : 0.05 })
      const steps = cluster.workers.map((worker) => cluster.stepsOf(worker))
      const [before, score] = [ownScore(ranks), scoreOf(ranks, steps)]

      expect(steps.map(({ length }) => length)).toEqual(ranks.map(({ length }) => length))
      expect(cluster.state.books().flatMap(problemsOf)).toEqual([])
      expect(cluster.workers.every(({ isDone }) => isDone)).toBe(true)
      for (const [rank, calls] of ranks.entries()) {
        const isFixed = ({ placement }: Call): boolean => rank === 0 || placement !== 'counted'
        expect(steps[rank]!.filter((_, i) => isFixed(calls[i]!))).toEqual(
          calls.filter(isFixed).map(({ step }) => step),
        )
      }
      expect(ranks.flatMap((calls, rank) => outOfOrder(calls, steps[rank]!))).toEqual([])
      if (!(hasClock ? WRONG_WITH_CLOCK : WRONG_WITHOUT_CLOCK).includes(name)) expect(score.wrong).toBe(0)
      if (!CROWDED.includes(name)) expect(score.missing).toBe(0)
      // Without a clock, these calls cannot be told from those of 'RL, rare episodes'.
      if (before.wrong === 0 && (hasClock || name !== 'tasks share no name')) expect(score).toEqual(before)
    }
  })
})

test('own counts give wrong rows in 55 of the 90 known jobs, and at most 6 may keep one', () => {
  const jobs = variants(KNOWN_JOBS)
  const wrong = jobs.filter(({ job, numbering }) => ownScore(callsOf(job, numbering)).wrong > 0)
  expect([jobs.length, wrong.length]).toEqual([90, 55])
  expect(wrong.filter(({ name }) => WRONG_WITH_CLOCK.includes(name))).toHaveLength(6)
})

test.for([
  ['initial loss', [49, 48]],
  ['a rank skips a NaN', [48, 47]],
  ['ranks take turns', null],
  ['join(), rank 0 has fewer', [40, 48]],
  ['one evaluation', null],
  ['RL, rare episodes', null],
  ['unequal evaluation shards', null],
  ['step on loss, none on rewards', null],
] as const)('only without a clock, the end of "%s" reports the counts %j', ([name, calls]) => {
  const ranks = callsOf(KNOWN_JOBS[name]!, 'rankzero')
  const report = { kind: 'unequal-calls', ranks: [0, 1], calls, metrics: ['loss'] }
  expect(play(ranks, { seed: 0, hasClock: false }).queues.reports(0)).toMatchObject(calls ? [report] : [])
  expect(play(ranks, { seed: 0, hasClock: true }).queues.reports(0)).toEqual([])
})

test('without a clock, the end of a wandb job whose tasks share no name reports the counts', () => {
  const ranks = callsOf(FURTHER_JOBS['tasks share no name']!, 'wandb')
  expect(play(ranks, { seed: 0, hasClock: false }).queues.reports(0)).toMatchObject([
    { kind: 'unequal-calls' },
  ])
})
