/** Merged rows as buckets of one step each. Pure. */
import { valueOf } from '../../state/rows/mesh.ts'
import type { Metric } from '../../state/model.ts'
import { newSample, reduce, type View } from '../../state/rows/reduce.ts'
import { AT, STRIDE, type Buckets } from './core-buckets.ts'
import type { Order } from '../core-order.ts'
import { columnsOf, ranksOf, sampleOf } from '../core-rows.ts'

/**
 * @param order One entry per rank and step.
 * @param expected By row.
 * @param rows The rows of `order` to take, ascending.
 */
export function rowBuckets(
  metric: Metric,
  view: View,
  order: Order,
  expected: Int32Array,
  rows: readonly number[],
): Buckets {
  const { records, steps, starts, of, at } = order
  const columns = columnsOf(records, metric)
  const ranks = ranksOf(records)
  const isPlainMean = view === 'mean' && records.every(({ weights }) => weights === null)
  const all = new Float64Array(rows.length * STRIDE)
  let sample = newSample(0)
  for (let i = 0, to = 0; i < rows.length; i++, to += STRIDE) {
    const row = rows[i]!
    const step = steps[row]!
    let value = isPlainMean ? putMean(all, to, order, row, columns, ranks) : NaN
    if (Number.isNaN(value)) {
      sample = sampleOf(sample, order, columns, ranks, row)
      const stats = reduce(sample)
      value = valueOf(sample, stats, view) ?? NaN
      all[to + AT.min] = stats.count > 0 ? stats.min : NaN
      all[to + AT.max] = stats.count > 0 ? stats.max : NaN
      all[to + AT.minRank] = stats.minRank
      all[to + AT.maxRank] = stats.maxRank
      all[to + AT.odd] = stats.nan + stats.inf
    }
    const isFinite = Number.isFinite(value)
    const first = starts[row]!
    const { times, member } = records[of[first]!]!
    all[to + AT.firstStep] = all[to + AT.lastStep] = step
    all[to + AT.rows] = 1
    all[to + AT.finite] = isFinite ? 1 : 0
    all[to + AT.mean] = all[to + AT.low] = all[to + AT.high] = isFinite ? value : NaN
    all[to + AT.lowStep] = all[to + AT.highStep] = isFinite ? step : -1
    all[to + AT.last] = value
    all[to + AT.count] = starts[row + 1]! - first
    all[to + AT.expected] = expected[row]!
    all[to + AT.oddStep] = all[to + AT.odd]! > 0 || Math.abs(value) === Infinity ? step : -1
    all[to + AT.firstTime] = all[to + AT.lastTime] = times[at[first]!]!
    all[to + AT.firstMember] = all[to + AT.lastMember] = member.index
  }
  return all
}

/**
 * The usual row, with the same bits as `reduce` at a fraction of its cost. Stores the extremes and returns
 * the mean, or NaN if the row needs `reduce`.
 */
function putMean(
  all: Buckets,
  to: number,
  { starts, of, at }: Order,
  row: number,
  columns: readonly Float64Array[],
  ranks: Float64Array,
): number {
  const from = starts[row]!
  const end = starts[row + 1]!
  let sum = -0
  let min = Infinity
  let max = -Infinity
  let minAt = from
  let maxAt = from
  for (let i = from; i < end; i++) {
    const value = columns[of[i]!]![at[i]!]!
    sum += value
    if (value < min) {
      min = value
      minAt = i
    }
    if (value > max) {
      max = value
      maxAt = i
    }
  }
  if (!Number.isFinite(sum)) return NaN
  all[to + AT.min] = min
  all[to + AT.max] = max
  all[to + AT.minRank] = ranks[of[minAt]!]!
  all[to + AT.maxRank] = ranks[of[maxAt]!]!
  if (min !== max) return sum / (end - from)
  return min === 0 ? sum : min
}
