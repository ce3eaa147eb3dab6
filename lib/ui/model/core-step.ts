/** What stands out at one step: among ranks, among the steps of a range, and among metrics. Pure. */
import { greatest, least } from '../../base/extremes.ts'
import type { RankValue } from '../types.ts'
import type { Sent } from './core-frame.ts'
import type { Columns } from './core-series.ts'

/** A metric has moved if it is this many times as far from its earlier median as any earlier value. */
const MOVED = 4
/** The least deviation, as a share of the median, so that rounding moves no constant. */
const DEVIATION_MIN = 0.01
const EARLIER_MIN = 12

/** Of the finite values; NaN if there is none. */
export function medianOf(values: Iterable<number>): number {
  const sorted = Float64Array.from(values).filter(Number.isFinite).sort()
  return (sorted[(sorted.length - 1) >> 1] ?? NaN) / 2 + (sorted[sorted.length >> 1] ?? NaN) / 2
}

/** NaN and infinities are farther than any number. */
const distance = (value: number, from: number): number =>
  Number.isFinite(value) ? Math.abs(value - from) || 0 : Number.MAX_VALUE

/** Sorts by the distance from the median. Two ranks are equally far from it, so `earlier` takes its place. */
export function outlierFirst(
  values: readonly RankValue[],
  earlier = NaN,
): { ranks: RankValue[]; median: number } {
  const median = medianOf(values.map(({ value }) => Number(value)))
  const far = ({ value }: RankValue): number => distance(Number(value), values.length > 2 ? median : earlier)
  return { ranks: values.toSorted((a, b) => far(b) - far(a) || a.rank - b.rank), median }
}

/** The merged and the single-rank extremes of a bucket. */
function extremesOf(columns: Columns, at: number): { value: number; rank: number }[] {
  const { low, high, min, max, minRank, maxRank, odd, expected } = columns
  if (odd[at] !== 0) return [{ value: NaN, rank: -1 }]
  const merged = [low, high].map((column) => ({ value: column[at] ?? NaN, rank: -1 }))
  const [lowest = NaN, highest = NaN] = [min[at], max[at]]
  // A sum over ranks lies outside their values.
  const isMean = merged.every(({ value }) => value >= lowest && value <= highest)
  if (expected[at] === 1 || !isMean || lowest === highest) return merged
  return [
    { value: lowest, rank: minRank[at] ?? -1 },
    { value: highest, rank: maxRank[at] ?? -1 },
  ]
}

const farthest = (columns: Columns, at: number, from: number): { value: number; rank: number } =>
  extremesOf(columns, at).reduce((a, b) => (distance(b.value, from) > distance(a.value, from) ? b : a))

/** The place of the bucket whose extreme is farthest from the usual value; -1 without buckets. */
export function mostExtreme({ columns }: Sent, usual = medianOf(columns.value)): number {
  const distances = Array.from(columns.step, (_, at) => distance(farthest(columns, at, usual).value, usual))
  return distances.indexOf(distances.reduce((a, b) => Math.max(a, b), 0))
}

/** The mean number of steps between two rows. */
export function gapOf({ rows, step, lastStep }: Columns): number {
  const count = rows.reduce((sum, one) => sum + one, 0)
  return count < 2 ? 1 : Math.max(1, Math.round((greatest(lastStep) - least(step)) / (count - 1)))
}

export interface Move {
  metric: string
  step: number
  /** The median of the earlier values in the range. */
  usual: number
  value: number
  /** -1: the merged value. */
  rank: number
  /** In multiples of the largest earlier deviation. */
  size: number
}

/** The metrics that are far from their earlier values in these steps or their next row, farthest first. */
export function movesOf(series: readonly Sent[], [from, to]: readonly [number, number]): Move[] {
  const moves = series.flatMap(({ metric, columns }): Move[] => {
    const places = [...columns.step.keys()]
    const earlier = places.filter((at) => (columns.lastStep[at] ?? from) < from)
    const usual = medianOf(earlier.map((at) => columns.value[at] ?? NaN))
    if (earlier.length < EARLIER_MIN || Number.isNaN(usual)) return []
    const deviation = greatest(earlier.map((at) => distance(farthest(columns, at, usual).value, usual)))
    const unit = Math.max(deviation, DEVIATION_MIN * Math.abs(usual), Number.MIN_VALUE)
    return places
      .filter(
        (at) =>
          at >= earlier.length &&
          ((columns.step[at] ?? to) <= to || (columns.lastStep[at - 1] ?? to) <= from),
      )
      .map((at) => {
        const { value, rank } = farthest(columns, at, usual)
        const size = Math.min(Number.MAX_VALUE, distance(value, usual) / unit)
        return { metric, step: columns.step[at] ?? from, usual, value, rank, size }
      })
      .sort((a, b) => b.size - a.size)
      .slice(0, 1)
  })
  return moves.filter(({ size }) => size >= MOVED).sort((a, b) => b.size - a.size)
}
