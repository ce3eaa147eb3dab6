import { expect, it } from 'vitest'
import { readOverviews } from '../../lib/query/charts/overview.ts'
import { historyOf } from '../../lib/query/history.ts'
import { finish } from '../state/desk.ts'
import { deliver, launchOf, newDesk } from '../state/resume-desk.ts'

it.each([
  ['waits for all ranks at the steps that it trains again', 0, 6],
  ['shows these steps once a new row would have closed', 60_000, 8],
])('the chart of a live resumed run %s', (_, ageMs, last) => {
  const startedAt = Date.now() - ageMs
  const first = launchOf(2, startedAt - 3_600_000).map((one) => one.train(0, 20, () => ({ loss: 1 })))
  const desk = deliver(newDesk(), first)
  const second = launchOf(2, startedAt).map((one, rank) =>
    one.resume(4).train(5, 8 - 2 * rank, () => ({ loss: 2 })),
  )
  for (const one of second) desk.join(one)
  for (const one of second) desk.take(one)
  desk.resolve().decide()
  const history = historyOf(desk.ledger)
  const options = { buckets: 100, sealedOnly: true }
  const [chart] = finish(readOverviews(desk.ledger, history, history.metrics.list, options))
  expect(chart!.lastStep.at(-1)).toBe(last)
})
