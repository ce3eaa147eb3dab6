/** The latest merged value of a metric at given steps. It keeps only the records just before each step. */
import type { Ledger } from '../../ledger/index.ts'
import type { Metric } from '../../state/model.ts'
import { countedIn, orderOf, winnersOf } from '../core-order.ts'
import { lastAtMost, union, type StepRange } from '../core-ranges.ts'
import { Collector } from '../core-records.ts'
import { withMerged } from '../core-repeats.ts'
import type { History } from '../history.ts'
import { OVERVIEW_BYTES_MAX } from '../limits.ts'
import { collect } from '../reading.ts'
import { AT, STRIDE } from './core-buckets.ts'
import { rowBuckets } from './core-row-buckets.ts'

/** A lookup that finds no row searches this many times as far back. */
const WIDENING = 16

export interface Lookup {
  metric: Metric
  step: number
  /** The latest row is known not to precede this step. */
  floor: number
  /** How many earlier steps to read at first. */
  reach: number
}

/** Lookups without a row have no entry. All share their reads. It yields so that the caller can pause. */
export function* readValuesAt(
  ledger: Ledger,
  history: History,
  lookups: readonly Lookup[],
): Generator<void, Map<Lookup, number>> {
  const found = new Map<Lookup, number>()
  for (let [left, factor] = [lookups, 1]; left.length > 0; factor *= WIDENING) {
    const startOf = ({ step, floor, reach }: Lookup): number => Math.max(floor, step - reach * factor)
    const ranges = union(left.map((one): StepRange => [startOf(one), one.step]))
    const byMetric = Map.groupBy(left, ({ metric }) => metric)
    for (let from = 0; from < Infinity;) {
      const options = { from, ranges, bytesMax: OVERVIEW_BYTES_MAX }
      const collector = new Collector([...byMetric.keys()], history.members, options)
      yield* collect(ledger, history, collector)
      for (const [metric, own] of byMetric) {
        const { steps, values } = rowsOf(history, metric, collector)
        for (const one of own) {
          const row = lastAtMost(steps, one.step)
          if ((steps[row] ?? -1) >= startOf(one)) found.set(one, values[row] ?? NaN)
        }
        yield
      }
      from = collector.upTo
    }
    left = left.filter((one) => !found.has(one) && startOf(one) > one.floor)
  }
  return found
}

function rowsOf(
  history: History,
  metric: Metric,
  collector: Collector,
): { steps: Float64Array; values: Float64Array } {
  const all = orderOf(collector.of(metric.family))
  const order = withMerged(winnersOf(all, countedIn(all, metric.family, history.timeline)), metric, history)
  const { steps } = order
  const view = history.metrics.viewOf(metric)
  const buckets = rowBuckets(metric, view, order, new Int32Array(steps.length), [...steps.keys()])
  const values = steps.map((_, row) => buckets[row * STRIDE + AT.last] ?? NaN)
  // With `reduce='rank0'`, a row that rank 0 did not log has no value.
  const hasValue = (_: number, row: number): boolean =>
    !Number.isNaN(values[row]) || buckets[row * STRIDE + AT.odd] !== 0
  return { steps: steps.filter(hasValue), values: values.filter(hasValue) }
}
