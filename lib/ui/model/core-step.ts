/** What stands out at one step: among ranks and among metrics. Pure. */
import { greatest, least } from '../../base/extremes.ts'
import type { RankValue } from '../types.ts'
import type { StepValue } from './core-best-step.ts'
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

/**
 * The usual noise of one rank in the rows before `at`: the change from row to row. With only the lowest and
 * the highest rank, it is the distance between those two.
 */
export function noiseBefore({ min, max }: Columns, at: number, hasAllRanks: boolean): number {
  const changes = max.slice(0, at).map((one, row) => one - ((hasAllRanks ? max[row - 1] : min[row]) ?? NaN))
  return medianOf(changes.map(Math.abs))
}

export interface RankOrder {
  /** Those that are farthest from their own earlier values come first. */
  ranks: RankValue[]
  median: number
  /** The first rank, if it has departed from them and others have not, or clearly less. */
  differing: RankValue | undefined
}

/**
 * The median of the ranks cannot tell which have changed: most of them may have.
 *
 * @param earlier For ranks whose own earlier values are unknown: those of all ranks, or NaN.
 * @param noise See `noiseBefore`. It is the least noise of any rank.
 */
export function outlierFirst(values: readonly RankValue[], earlier = NaN, noise = NaN): RankOrder {
  const median = medianOf(values.map(({ value }) => Number(value)))
  const floor = Math.max(noise || 0, medianOf(values.map((one) => one.noise ?? NaN)) || 0)
  const scored = values
    .map((one) => {
      const usual = one.usual ?? (Number.isNaN(earlier) ? median : earlier)
      const far = distance(Number(one.value), usual)
      // Rounding must not move a constant.
      const unit = Math.max(floor, one.noise ?? 0, 1e-6 * Math.abs(median) || 1e-12)
      return { one, far, unit, score: Math.min(Number.MAX_VALUE, far / unit) }
    })
    .sort((a, b) => b.score - a.score || a.one.rank - b.one.rank)
  const [first, last] = [scored[0], scored.at(-1)]
  const ranks = scored.map(({ one }) => one)
  if (first === undefined || last === undefined) return { ranks, median, differing: undefined }
  // Among thousands of ranks, the noise of some is large, but it leaves no gap.
  const hasGap = scored.some(({ score }, at) => {
    const next = scored[at + 1]?.score ?? score
    return score - next > Math.max(MOVED, next - last.score)
  })
  const isKnown = !Number.isNaN(noise) || !Number.isFinite(Number(first.one.value))
  const differs = isKnown && hasGap && first.far - last.far > Math.max(MOVED * first.unit, last.far / MOVED)
  return { ranks, median, differing: differs ? first.one : undefined }
}

/** What is usual for a rank, from its earlier values in order. */
export function habitOf(earlier: readonly number[]): Pick<RankValue, 'usual' | 'noise'> {
  const usual = medianOf(earlier)
  const noise = medianOf(earlier.map((value, at) => Math.abs(value - (earlier[at - 1] ?? NaN))))
  return { ...(!Number.isNaN(usual) && { usual }), ...(!Number.isNaN(noise) && { noise }) }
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

/** The mean number of steps between two rows. */
export function gapOf({ rows, step, lastStep }: Columns): number {
  const count = rows.reduce((sum, one) => sum + one, 0)
  return count < 2 ? 1 : Math.max(1, Math.round((greatest(lastStep) - least(step)) / (count - 1)))
}

export interface Move {
  metric: string
  step: number
  /** Set if `value` is the extreme of the steps from `step` to this one. */
  lastStep?: number
  /** The median of the earlier values in the range, or the value at the chosen step. */
  usual: number
  value: number
  /** -1: the merged value. */
  rank: number
  /** In multiples of the largest earlier deviation, or of the smaller of the two values. */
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
    const sizeOf = (value: number): number => Math.min(Number.MAX_VALUE, distance(value, usual) / unit)
    const moved = places
      .filter(
        (at) =>
          at >= earlier.length &&
          ((columns.step[at] ?? to) <= to || (columns.lastStep[at - 1] ?? to) <= from),
      )
      .map((at) => {
        const [step = from, lastStep = step] = [columns.step[at], columns.lastStep[at]]
        const extreme = farthest(columns, at, usual)
        // A rank is named only if the others have not moved with it.
        const isOnAllRanks = extremesOf(columns, at).every(
          ({ value }) => sizeOf(value) >= MOVED && value > usual === extreme.value > usual,
        )
        const merged = (extreme.value > usual ? columns.high : columns.low)[at] ?? NaN
        const shown = isOnAllRanks && extreme.rank >= 0 ? { value: merged, rank: -1 } : extreme
        return {
          metric,
          step,
          ...(lastStep > step && { lastStep }),
          usual,
          ...shown,
          size: sizeOf(extreme.value),
        }
      })
      .filter(({ size }) => size >= MOVED)
    // The first of these steps is where it began.
    return moved.slice(0, 1).map((first) => ({ ...first, size: greatest(moved.map(({ size }) => size)) }))
  })
  return moves.sort((a, b) => b.size - a.size)
}

/** The metrics whose values differ between two steps, by the largest factor first. */
export function changesOf(
  before: ReadonlyMap<string, StepValue>,
  now: ReadonlyMap<string, StepValue>,
): Move[] {
  const changes = [...now].flatMap(([metric, { value, step }]): Move[] => {
    const usual = before.get(metric)?.value
    if (usual === undefined || usual === value || Object.is(usual, value)) return []
    const size = Math.abs(value - usual) / Math.min(Math.abs(value), Math.abs(usual))
    return [{ metric, step, usual, value, rank: -1, size: Number.isFinite(size) ? size : Number.MAX_VALUE }]
  })
  return changes.sort((a, b) => b.size - a.size)
}
