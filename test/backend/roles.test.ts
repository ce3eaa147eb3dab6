/** Trackers identify a metric by its name, so a later role's metric of the same name needs another. */
import { expect, it } from 'vitest'
import { metricsOf } from '../../lib/backend/comet/core-values.ts'
import { pointsOf, type SeriesRow } from '../../lib/backend/core-series.ts'
import { itemsOfRow } from '../../lib/backend/otlp/core-metrics.ts'
import { readRows } from '../../lib/query/streams/row-reader.ts'
import { deliver, launchOf, newDesk, Trainer } from '../state/resume-desk.ts'

function streamed(): SeriesRow[] {
  const desk = deliver(
    newDesk(),
    launchOf(1, 1000).map((one) => one.train(0, 0, () => ({ loss: 1 }))),
  )
  deliver(
    desk,
    [0, 1].map((rank) => new Trainer(rank, 2, 2000, { jobRole: 'eval' }).train(0, 0, () => ({ loss: rank }))),
  )
  const rows: SeriesRow[] = []
  for (const read of readRows(desk.drain().ledger, 1, true)) {
    if (read === 'idle') break
    if (read !== 'busy') rows.push(read)
  }
  return rows
}

const DERIVED = ['', '/min', '/max', '/std', '/coverage', '/rank/0', '/rank/1']
const NAMES = ['loss', 'loss/rank/0', ...DERIVED.map((suffix) => `loss/role/eval${suffix}`)]

it('names the series that MLflow, W&B and TensorBoard get', () => {
  expect(
    streamed()
      .flatMap((row) => pointsOf(row, 'all'))
      .map(([name]) => name),
  ).toEqual(NAMES)
})

it('names the metrics of Comet', () => {
  expect(streamed().flatMap((row) => metricsOf(row, 'all'))).toMatchObject(
    NAMES.map((metricName) => ({ metricName })),
  )
})

it('names the gauges of OTLP', () => {
  expect(streamed().flatMap((row) => itemsOfRow(row, 'all'))).toMatchObject(
    NAMES.map((name) => ({ name: name.replace(/\/\d$/, '') })),
  )
})
