/** Under the Comet drop-in, a tracker gets what comet_ml would send: each value once, with its time. */
import { expect, it } from 'vitest'
import { Kind } from '../../lib/record/index.ts'
import { TrackedJob } from './tracked-job.ts'

type Call = [step: number, value: number, time: number]

/** Each update logs `repeats` values. Returns the merged calls. */
function train(job: TrackedJob, [from, to]: [number, number], repeats: number, pace: number): Call[] {
  const ranks = job.launch(2)
  const label = { cometLabel: { metrics: ['loss'], context: null }, isTimed: true }
  for (const rank of ranks) rank.say(Kind.facts, { cometParams: {} }).say(Kind.facts, label)
  const calls: Call[] = []
  for (let i = from * repeats; i < to * repeats; i++) {
    const [step, time] = [Math.floor(i / repeats), job.desk.now + 1 + 2 * (i % pace)]
    for (const rank of ranks) rank.log({ loss: time + 2 * rank.origin.rank }, step, { time })
    calls.push([step, time + 1, time])
    if (i % pace === pace - 1) job.wait(3)
  }
  job.exit().wait(60)
  return calls
}

it.each([
  [1, 1],
  [2, 1],
  [2, 7],
  [3, 100],
])('with %i values per step, delivered every %i calls, also after a resume', (repeats, pace) => {
  const job = new TrackedJob()
  const calls = [...train(job, [0, 10], repeats, pace), ...train(job, [5, 15], repeats, pace)]
  const sent = job
    .finish()
    .sent()
    .filter(({ label }) => label?.isLocal !== true)
    .map(({ row, at }) => [row.step, row.value, at])
  expect(sent.sort((a, b) => Number(a[2]) - Number(b[2]))).toEqual(calls)
})
