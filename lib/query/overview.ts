/** A metric at the resolution of a chart: a bounded number of buckets that keep every extreme. */
import type { Ledger } from '../ledger/index.ts'
import { expectedOf } from '../state/expected.ts'
import type { Metric } from '../state/model.ts'
import { AT, concat, lengthOf, STRIDE, widen, widthFor, type Buckets } from './core-buckets.ts'
import { countedIn, orderOf, winnersOf } from './core-order.ts'
import { withMerged } from './core-repeats.ts'
import { rowBuckets } from './core-row-buckets.ts'
import { seriesOf } from './core-series-names.ts'
import { selections, type History } from './history.ts'

export interface OverviewOptions {
  /** The most buckets to return, at least 1. */
  buckets: number
  /** Only rows of these steps, inclusive. */
  steps?: readonly [first: number, last: number]
  /** Leaves out the rows that still wait for ranks. */
  sealedOnly?: boolean
}

/** One entry per bucket in each column, by step. A missing value is NaN, and a missing step or rank -1. */
export interface Overview {
  /**
   * Steps per bucket: the smallest power of two that gives few enough buckets. A bucket starts at a multiple
   * of it, and empty ones are left out. At 1, each bucket is one row.
   */
  width: number
  length: number
  /** Steps of the first and the last row. */
  firstStep: Float64Array
  lastStep: Float64Array
  /** The number of rows, and of those with a finite value. */
  rows: Float64Array
  finite: Float64Array
  /** Mean, lowest and highest of the finite row values, and the first steps with these extremes. */
  mean: Float64Array
  low: Float64Array
  lowStep: Float64Array
  high: Float64Array
  highStep: Float64Array
  /** The value of the last row, finite or not. */
  last: Float64Array
  /** The lowest and highest finite value of any rank, and these ranks. */
  min: Float64Array
  minRank: Float64Array
  max: Float64Array
  maxRank: Float64Array
  /** The fewest ranks that logged a row, NaN included, and the most that a row expected. */
  count: Float64Array
  expected: Float64Array
  /** The number of NaN and infinite points, and the first step with one or with an infinite row value. */
  odd: Float64Array
  oddStep: Float64Array
  /** When the lowest rank logged the first and the last row: ms since the epoch, by the aggregator's clock. */
  firstTime: Float64Array
  lastTime: Float64Array
}

/** The overview of one metric of `history`. */
export function overviewOf(
  ledger: Ledger, history: History, metric: Metric, options: OverviewOptions,
): Overview {
  const reading = readOverviews(ledger, history, [metric], options)
  for (;;) {
    const { done, value } = reading.next()
    if (done === true) return value[0]!
  }
}

/** The overviews of several metrics, which share their reads. It yields so that the caller can pause. */
export function* readOverviews(
  ledger: Ledger, history: History, metrics: readonly Metric[], options: OverviewOptions,
): Generator<void, Overview[]> {
  const [first, last] = options.steps ?? [0, Infinity]
  const parts = new Map(metrics.map((metric): [Metric, Buckets[]] => [metric, []]))
  const series = metrics.map((metric) => seriesOf(history.metrics, metric))
  for (const { metric, collector } of selections(ledger, history, { series })) {
    const all = orderOf(collector.of(metric.family))
    const winners = winnersOf(all, countedIn(all, metric.family, history.timeline))
    const { records, starts, of } = winners
    const expected = Int32Array.from(winners.steps, (_, row) => expectedOf(metric.family,
      Array.from(of.subarray(starts[row], starts[row + 1]), (one) => records[one]!.member)))
    const sealed = Uint8Array.from(winners.steps, (step) => Number(metric.family.sealed.has(step)))
    const rows = [...winners.steps.keys()].filter((row) =>
      winners.steps[row]! >= first && winners.steps[row]! <= last && (!options.sealedOnly || sealed[row] === 1))
    const order = withMerged(winners, metric, history)
    parts.get(metric)?.push(rowBuckets(metric, history.metrics.viewOf(metric), order, expected, rows))
    yield
  }
  return metrics.map((metric) => fitted(history, concat(parts.get(metric)!), 1, options.buckets))
}

function fitted({ members }: History, fine: Buckets, from: number, most: number): Overview {
  const width = widthFor(fine, from, Math.max(1, most))
  const buckets = widen(fine, from, width)
  const length = lengthOf(buckets)
  const columns = Object.entries(AT).map(([name, field]) => {
    const column = new Float64Array(length)
    for (let i = 0; i < length; i++) column[i] = buckets[i * STRIDE + field]!
    return [name, column]
  })
  const { firstMember, lastMember, ...rest } = Object.fromEntries(columns) as Record<keyof typeof AT, Buckets>
  for (let i = 0; i < length; i++) {
    rest.firstTime[i]! += members.list[firstMember[i]!]!.clock.offset
    rest.lastTime[i]! += members.list[lastMember[i]!]!.clock.offset
  }
  return { width, length, ...rest }
}
