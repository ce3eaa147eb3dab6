import { expect, it } from 'vitest'
import { summaryMetricsOf } from '../../lib/backend/mlflow/core-facts.ts'
import type { RunStatus } from '../../lib/record/run-status.ts'

const ENDED = {
  status: 'finished',
  endedAt: 7,
  metrics: [{ metric: 'acc' }, { metric: 'summary/loss' }, { metric: 'loss' }],
  metricCount: 3,
  summary: Object.entries({ best: 1, acc: 2, 'acc/max': 3, loss: 4, note: 'text', isDone: true }).map(
    ([key, value]) => ({ key, value }),
  ),
} as Partial<RunStatus> as RunStatus

const sent = (status: RunStatus, known: Record<string, string> = {}) =>
  Object.fromEntries(
    summaryMetricsOf(status, new Map(Object.entries(known)), true).map(({ key, value }) => [key, value]),
  )

it('numeric summaries become metrics, and never join a curve', () => {
  expect(sent(ENDED)).toEqual({ best: 1, 'summary/acc': 2, 'summary/acc/max': 3, 'summary/loss_': 4 })
  expect(sent({ ...ENDED, metricCount: 5000 })).toHaveProperty(['summary/best'])
  expect(sent({ ...ENDED, metricCount: 4 })).toEqual(sent(ENDED))
})

it('they are sent at the end, and only if the server has another value', () => {
  expect(sent({ ...ENDED, status: null })).toEqual({})
  expect(Object.keys(sent(ENDED, { best: '1', 'summary/acc': '0' })).sort()).toEqual([
    'summary/acc',
    'summary/acc/max',
    'summary/loss_',
  ])
})
