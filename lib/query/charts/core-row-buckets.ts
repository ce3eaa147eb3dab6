/** Merged rows as buckets of one step each. Pure. */
import { valueOf } from '../../state/rows/mesh.ts'
import type { Metric } from '../../state/model.ts'
import { newSample, reduce, type Sample, type View } from '../../state/rows/reduce.ts'
import { AT, STRIDE, type Buckets } from './core-buckets.ts'
import type { Order } from '../core-order.ts'
import { columnsOf, ranksOf, sampleOf } from '../core-rows.ts'
import { Figures } from '../tables/core-figures.ts'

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
  const weights = records.some((one) => one.weights !== null) ? records.map((one) => one.weights) : null
  const figures = new Figures()
  const all = new Float64Array(rows.length * STRIDE)
  const facts: RowFacts = { step: 0, count: 0, expected: 0, time: 0, member: 0 }
  let sample = newSample(0)
  for (let i = 0, to = 0; i < rows.length; i++, to += STRIDE) {
    const row = rows[i]!
    let value: number
    if (view === 'mean' && figures.takeMean(order, row, columns, weights, ranks)) {
      value = figures.mean
      all[to + AT.min] = figures.min
      all[to + AT.max] = figures.max
      all[to + AT.minRank] = figures.minRank
      all[to + AT.maxRank] = figures.maxRank
    } else {
      sample = sampleOf(sample, order, columns, ranks, row)
      value = putSample(all, to, sample, view)
    }
    const first = starts[row]!
    const { times, member } = records[of[first]!]!
    facts.step = steps[row]!
    facts.count = starts[row + 1]! - first
    facts.expected = expected[row]!
    facts.time = times[at[first]!]!
    facts.member = member.index
    putRow(all, to, value, facts)
  }
  return all
}

/** Fills in the extremes of the bucket at `to`, and returns the value of the row. */
export function putSample(all: Buckets, to: number, sample: Sample, view: View): number {
  const stats = reduce(sample)
  all[to + AT.min] = stats.count > 0 ? stats.min : NaN
  all[to + AT.max] = stats.count > 0 ? stats.max : NaN
  all[to + AT.minRank] = stats.minRank
  all[to + AT.maxRank] = stats.maxRank
  all[to + AT.odd] = stats.nan + stats.inf
  return valueOf(sample, stats, view) ?? NaN
}

/** `time` and `member` are those of the row's lowest rank. */
type RowFacts = Record<'step' | 'count' | 'expected' | 'time' | 'member', number>

/** Fills in the rest of the bucket. */
export function putRow(all: Buckets, to: number, value: number, facts: RowFacts): void {
  const { step } = facts
  const isFinite = Number.isFinite(value)
  all[to + AT.firstStep] = all[to + AT.lastStep] = step
  all[to + AT.rows] = 1
  all[to + AT.finite] = isFinite ? 1 : 0
  all[to + AT.mean] = all[to + AT.low] = all[to + AT.high] = isFinite ? value : NaN
  all[to + AT.lowStep] = all[to + AT.highStep] = isFinite ? step : -1
  all[to + AT.last] = value
  all[to + AT.count] = facts.count
  all[to + AT.expected] = facts.expected
  all[to + AT.oddStep] = all[to + AT.odd]! > 0 || Math.abs(value) === Infinity ? step : -1
  all[to + AT.firstTime] = all[to + AT.lastTime] = facts.time
  all[to + AT.firstMember] = all[to + AT.lastMember] = facts.member
}
