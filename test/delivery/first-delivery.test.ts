/** A backend that is added to a stored run gets the rows of `export`, and nothing that was abandoned. */
import { expect, it } from 'vitest'
import { pointsOf } from '../../lib/backend/core-series.ts'
import { staleMetricsOf } from '../../lib/backend/mlflow/core-stale-metrics.ts'
import { rows } from '../../lib/query/tables/export-rows.ts'
import type { RunStatus } from '../../lib/record/run-status.ts'
import { KEEPS_ALL, TrackedJob } from './tracked-job.ts'

/** Each launch: its world size, its first and last step, and whether it calls `resume()`. */
type Launches = [size: number, from: number, to: number, resumes?: true][]

function play(launches: Launches, job = new TrackedJob()): TrackedJob {
  for (const [size, from, to, resumes] of launches) {
    const value = job.desk.now
    for (const rank of job.launch(size)) {
      if (resumes) rank.resume(from - 1)
      rank.train(from, to, () => ({ loss: value }))
    }
    job.wait(40).exit().wait(40)
  }
  return job
}

const FIRST: Launches[number] = [2, 0, 9]

it.each<{ launches: Launches }>([
  { launches: [FIRST, [2, 4, 5, true]] },
  { launches: [FIRST, [1, 4, 6]] },
  { launches: [FIRST, [2, 9, 12]] },
  { launches: [FIRST, [3, 6, 12, true], [1, 3, 7, true]] },
])('after $launches', ({ launches }) => {
  const job = play(launches).finish()
  const can = { ...KEEPS_ALL, addedAt: job.desk.state.pos }
  const sent = job.sent(can)
  const points = sent.flatMap((one) =>
    pointsOf(one, 'none')
      .slice(0, 1)
      .map(([, value]) => [one.row.step, value]),
  )
  expect(points.sort((a, b) => Number(a[0]) - Number(b[0]))).toEqual(
    [...rows(job.desk.ledger)].map(({ step, value }) => [step, value]),
  )
  // A backend that takes no corrections would skip them.
  expect(sent.filter(({ amends }) => amends)).toEqual([])
  // A restart must find the same rows, also when the run has been rewound since.
  play([[2, 2, 3, true]], job).finish()
  const briefs = (all: typeof sent) => all.map(({ n, row }) => [n, row.value])
  expect(briefs(job.sent(can, 3).slice(0, sent.length - 2))).toEqual(briefs(sent.slice(2)))
})

it('MLflow gets a tag for a metric whose highest step is abandoned, which stays true', () => {
  const metrics = ['loss', 'acc'].map((metric) => ({ metric, step: 5, value: 0.2 }))
  const status = { status: 'finished', rewinds: [{}], metrics } as RunStatus
  const tags = [{ key: 'rankzero.last_value/loss', value: '0.2' }]
  const highest = new Map(Object.entries({ loss: 9, acc: 5 }))
  expect(staleMetricsOf(status, highest, new Map(), true)).toEqual({ keys: ['loss'], tags })
  const known = new Map([['rankzero.last_value/loss', '7']])
  expect(staleMetricsOf(status, new Map(), known, true)).toEqual({ keys: [], tags })
})
