/** Builds single rows from collected records. Pure. */
import { present, valueAt } from '../../base/assert.ts'
import type { State } from '../../state/index.ts'
import type { Family, Metric } from '../../state/model.ts'
import { expectedOf } from '../../state/rows/expected.ts'
import { newSample, type Sample } from '../../state/rows/reduce.ts'
import { rowOf } from '../../state/rows/row.ts'
import type { Row } from '../../state/types.ts'
import { countedIn, orderOf, sourcesAt, winnersOf, type Order } from '../core-order.ts'
import type { Collector } from '../core-records.ts'
import { withMerged } from '../core-repeats.ts'
import { columnsOf, ranksOf, sampleOf } from '../core-rows.ts'

const AMENDED = { sealed: true, amended: true } as const

interface Indexed {
  order: Order
  places: Map<number, number>
  ranks: Float64Array
}

const indexed = (order: Order): Indexed => ({
  order,
  places: new Map(Array.from(order.steps, (step, row) => [step, row])),
  ranks: ranksOf(order.records),
})

/**
 * Rows of what was collected, by metric and step. A row that a rewind has removed has its last values.
 * `loggedAt` is by the aggregator's clock, and NaN for a row without points.
 */
export function finder(
  collector: Collector,
  { metrics, timeline }: ReturnType<State['inside']>,
): (metric: Metric, step: number) => [row: Row, sample: Sample, survives: boolean, loggedAt: number] {
  const known = new Map<Family, Indexed[]>()
  const merged = new Map<Metric, Order>()
  let sample = newSample(64)
  return (metric, step) => {
    const { family } = metric
    if (!known.has(family)) {
      const all = orderOf(collector.of(family))
      const choices = new Set([countedIn(all, family, timeline), null])
      known.set(
        family,
        [...choices].map((counted) => indexed(winnersOf(all, counted))),
      )
    }
    const choices = present(known.get(family), 'the family is indexed')
    const found = choices.find(({ places }) => places.has(step))
    let [expected, loggedAt] = [0, NaN]
    if (found === undefined) sample.n = 0
    else {
      const { places, ranks } = found
      const { records } = merged.get(metric) ?? withMerged(found.order, metric, { metrics })
      const order = { ...found.order, records }
      merged.set(metric, order)
      const row = present(places.get(step), 'the step was found')
      sample = sampleOf(sample, order, columnsOf(order.records, metric), ranks, row)
      const lowest = valueAt(order.starts, row)
      const { member: first, times } = present(records[valueAt(order.of, lowest)], 'a row has records')
      loggedAt = Math.round(valueAt(times, valueAt(order.at, lowest)) + first.clock.offset)
      expected = expectedOf(
        family,
        sourcesAt(order, row).map(({ member }) => member),
      )
    }
    const row = rowOf(metric, step, sample, metrics.viewOf(metric), { ...AMENDED, expected })
    return [row, sample, found === choices[0], loggedAt]
  }
}
