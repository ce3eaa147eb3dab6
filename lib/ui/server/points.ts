/** The points of single ranks, for rank curves and the heatmap. They are read a window of steps at a time. */
import { least } from '../../base/extremes.ts'
import type { Ledger } from '../../ledger/index.ts'
import { AT, NO_BUCKETS, STRIDE, type Buckets } from '../../query/charts/core-buckets.ts'
import { countedIn, orderOf, winnersOf, type Order } from '../../query/core-order.ts'
import type { StepRange } from '../../query/core-ranges.ts'
import { Collector, RECORD_BYTES, VALUE_BYTES, type Records } from '../../query/core-records.ts'
import { withMerged } from '../../query/core-repeats.ts'
import { rowBuckets } from '../../query/charts/core-row-buckets.ts'
import { columnsOf } from '../../query/core-rows.ts'
import type { History } from '../../query/history.ts'
import { collect } from '../../query/reading.ts'
import type { Metric } from '../../state/model.ts'
import type { RankMapBuilder } from '../model/core-rank-map.ts'
import { WINDOW_BYTES } from '../limits.ts'

export interface Extent {
  /** The lowest and highest logged step. `last` is Infinity if the state does not track the steps. */
  first: number
  last: number
  /** Of all ranks together. */
  records: number
}

export function extentOf({ totals }: History, { family: { shapes } }: Metric): Extent {
  const extent = { first: Infinity, last: -1, records: 0 }
  for (const shape of shapes) {
    extent.records += totals.get(shape) ?? 0
    for (const { extent: [first, last] } of shape.launches.values()) {
      extent.first = Math.min(extent.first, first)
      extent.last = Math.max(extent.last, last)
    }
  }
  return extent.last < 0 ? { ...extent, first: 0, last: Infinity } : extent
}

export interface Window {
  /** The step after the window, or Infinity if it reached the end of the range. */
  next: number
  /** The points that count: one per rank and step, with `merge=` applied. */
  orderOf(metric: Metric): Order
  /** All records, including those that were superseded. */
  recordsOf(metric: Metric): Records[]
}

/** Reads as many of the first `steps` as fit into WINDOW_BYTES. */
export function* readWindow(
  ledger: Ledger, history: History, metrics: readonly Metric[], [from, last]: StepRange,
): Generator<void, Window> {
  const extents = metrics.map((metric) => extentOf(history, metric)).filter((one) => one.last >= from)
  const start = Math.max(from, least(extents.map(({ first }) => first)))
  const bytes = VALUE_BYTES + RECORD_BYTES / metrics.length
  const bytesPerStep = extents.filter(({ first }) => first <= start)
    .reduce((sum, one) => sum + bytes * one.records / (one.last - one.first + 1), 0)
  const end = start + Math.ceil(WINDOW_BYTES / bytesPerStep)
  const to = Math.min(last + 1, extents.some((one) => one.last >= end) ? end : Infinity)
  // The estimate assumes evenly spaced steps. The collector's own limit covers the other runs.
  const collector = new Collector(metrics, history.members, { from, to, bytesMax: 4 * WINDOW_BYTES })
  yield* collect(ledger, history, collector)
  const next = Math.min(to, collector.upTo)
  const winners = new Map<Metric['family'], Order>()
  return {
    next: next > last ? Infinity : next,
    recordsOf: ({ family }) => collector.of(family),
    orderOf(metric) {
      const { family } = metric
      if (!winners.has(family)) {
        const all = orderOf(collector.of(family))
        winners.set(family, winnersOf(all, countedIn(all, family, history.timeline)))
      }
      return withMerged(winners.get(family)!, metric, history)
    },
  }
}

/** One bucket for each step at which the rank has a point. */
export function rankBuckets(history: History, metric: Metric, order: Order, rank: number): Buckets {
  const isOwn = order.records.map(({ member }) => member.unpack().origin.rank === rank)
  if (!isOwn.includes(true)) return NO_BUCKETS
  const { length } = order.steps
  const own: Order = {
    // A weight has no effect on a single point.
    records: order.records.map((one) => ({ ...one, weights: null })),
    steps: new Float64Array(length), starts: Uint32Array.from({ length: length + 1 }, (_, row) => row),
    of: new Int32Array(length), at: new Int32Array(length),
  }
  const rows: number[] = []
  for (let row = 0; row < length; row++) {
    for (let entry = order.starts[row]!; entry < order.starts[row + 1]!; entry++) {
      if (!isOwn[order.of[entry]!]!) continue
      own.steps[row] = order.steps[row]!
      own.of[row] = order.of[entry]!
      own.at[row] = order.at[entry]!
      rows.push(row)
      break
    }
  }
  return onAggregatorClock(rowBuckets(metric, 'mean', own, new Int32Array(length).fill(1), rows), history)
}

/** Changes the times of buckets that are one row each. */
export function onAggregatorClock(buckets: Buckets, { members }: History): Buckets {
  for (let at = 0; at < buckets.length; at += STRIDE) {
    const { offset } = members.list[buckets[at + AT.firstMember]!]!.clock
    buckets[at + AT.firstTime]! += offset
    buckets[at + AT.lastTime]! += offset
  }
  return buckets
}

export function addToMap(builder: RankMapBuilder, metric: Metric, order: Order): void {
  const { records, steps, starts, of, at } = order
  const isLate = builder.basis === 'late'
  const columns = isLate ? records.map(({ times }) => times) : columnsOf(records, metric)
  for (let row = 0; row < steps.length; row++) {
    for (let entry = starts[row]!; entry < starts[row + 1]!; entry++) {
      const { member } = records[of[entry]!]!
      const [{ origin }, { clock }] = [member.unpack(), member]
      builder.add(steps[row]!, origin.rank, columns[of[entry]!]![at[entry]!]! + (isLate ? clock.offset : 0))
    }
  }
}
