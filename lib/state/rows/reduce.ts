/**
 * Statistics of one row, exact and in rank order, so that a replay gives identical bits.
 *
 * In: the values of one (metric, step), one per rank, ascending by rank. Out: its statistics and its declared
 * view.
 * Only finite values enter the statistics; NaN and infinities are counted, and reach the view.
 */
import { valueAt } from '../../base/assert.ts'
import type { Origin, Reduce } from '../../record/index.ts'

/** What locates a process in its mesh and its launch; a `Member` is one. */
export interface Holder {
  unpack(): { origin: Origin }
  rank: { lives: readonly Holder[] } | null
  launch: { members: readonly { index: number }[] } | null
}

/** One value per rank, ascending by rank; reused from row to row, `n` entries are valid. */
export interface Sample {
  n: number
  ranks: Float64Array
  values: Float64Array
  /** NaN where none was given. */
  weights: Float64Array
  /** The process behind each value. Only a `MeshView` and a value that is not finite need them. */
  holders: (Holder | undefined)[]
  /** Scratch of `reduce`: the finite values and their weights, in rank order until `quantiles` sorts them. */
  finite: Float64Array
  factor: Float64Array
}

export interface Stats {
  count: number
  nan: number
  inf: number
  mean: number
  sum: number
  min: number
  max: number
  minRank: number
  maxRank: number
  std: number
  last: number
  /** Rank 0's value, finite or not; null without rank 0. */
  rank0: number | null
  /** What the row is when nothing is finite: NaN, or the one infinity. */
  odd: number
  /** Each reduction with NaN and infinities included. Null if the row has none that propagate. */
  propagated: Record<Exclude<Reduce, 'rank0'>, number> | null
}

export function newSample(size: number): Sample {
  const column = (): Float64Array => new Float64Array(size)
  return {
    n: 0, ranks: column(), values: column(), weights: column(), holders: [], finite: column(),
    factor: column(),
  }
}

/** Room for `size` ranks; the contents are lost. */
export function reserve(sample: Sample, size: number): Sample {
  return sample.ranks.length >= size ? sample : newSample(Math.max(size, 2 * sample.ranks.length))
}

/** A weight that cannot be used counts as 1 (and is reported by its instance). */
export const goodWeight = (weight: number): boolean => weight >= 0 && weight < Infinity

/** Whether the value at `index` is in its row's value. See `Origin.propagatesNonfinite`. */
export const isReduced = ({ values, holders }: Sample, index: number): boolean =>
  Number.isFinite(values[index]) || holders[index]?.unpack().origin.propagatesNonfinite === true

export function reduce(sample: Sample): Stats {
  const { n, ranks, values, weights, finite, factor } = sample
  const stats: Stats = {
    count: 0, nan: 0, inf: 0, mean: NaN, sum: -0, min: Infinity, max: -Infinity, minRank: -1, maxRank: -1,
    std: 0, last: NaN, rank0: null, odd: NaN, propagated: null,
  }
  let count = 0
  let weighted = false
  for (let i = 0; i < n; i++) {
    const value = values[i]!
    const rank = ranks[i]!
    if (rank === 0) stats.rank0 = value
    if (value - value !== 0) {
      countOdd(stats, value)
      continue
    }
    const weight = weights[i]!
    const usable = goodWeight(weight)
    if (usable && weight !== 1) weighted = true
    factor[count] = usable ? weight : 1
    finite[count++] = value
    if (value < stats.min) {
      stats.min = value
      stats.minRank = rank
    }
    if (value > stats.max) {
      stats.max = value
      stats.maxRank = rank
    }
    // Starts at -0, the neutral element: a sum of -0 stays -0.
    stats.sum += value
    stats.last = value
  }
  stats.count = count
  if (count > 0) moments(sample, stats, weighted)
  if (count < n) stats.propagated = propagate(sample, stats)
  return stats
}

/** Adds the non-finite values to the statistics of the finite ones, as an all-reduce would. */
function propagate(sample: Sample, { mean, sum, min, max }: Stats): Stats['propagated'] {
  const all = { mean, sum, min, max, last: NaN }
  const hasWeight = sample.weights.subarray(0, sample.n).some((weight) => weight !== 0)
  let isAffected = false
  // Any non-finite term decides a mean, whatever its weight is.
  let terms = 0
  for (const [i, value] of sample.values.subarray(0, sample.n).entries()) {
    if (!isReduced(sample, i)) continue
    all.last = value
    if (Number.isFinite(value)) continue
    isAffected = true
    all.sum += value
    all.min = Math.min(all.min, value)
    all.max = Math.max(all.max, value)
    if (sample.weights[i] !== 0 || !hasWeight) all.mean = terms += value
  }
  return isAffected ? all : null
}

function countOdd(stats: Stats, value: number): void {
  const first = stats.nan + stats.inf === 0
  if (value !== value) stats.nan++
  else stats.inf++
  stats.odd = first || Object.is(stats.odd, value) ? value : NaN
}

function moments(sample: Sample, stats: Stats, weighted: boolean): void {
  const { count, min, max, sum } = stats
  if (min === max) {
    // All equal: that value exactly. Of 0 and -0 the sum decides, which is -0 only if all are.
    stats.mean = min === 0 ? sum : min
    return
  }
  const plain = sum - sum === 0 ? sum / count : scaledMean(sample, count, false)
  stats.mean = (weighted ? weightedMean(sample, count) : null) ?? plain
  stats.std = deviation(sample.finite, count, plain, Math.max(Math.abs(min), Math.abs(max)))
}

/** Null if all weights are 0. */
function weightedMean(sample: Sample, count: number): number | null {
  const { finite, factor } = sample
  let top = -0
  let bottom = 0
  let first: number | null = null
  let areEqual = true
  for (let i = 0; i < count; i++) {
    const [value, weight] = [valueAt(finite, i), valueAt(factor, i)]
    if (weight === 0) continue
    areEqual &&= value === (first ??= value)
    top += weight * value
    bottom += weight
  }
  if (areEqual) return first
  const mean = top / bottom
  // Weights near the ends of the range overflow, or vanish, in their products.
  const safe = mean - mean === 0 && bottom > 1e-250 && bottom < 1e250
  return safe ? mean : scaledMean(sample, count, true)
}

/** A mean whose terms cannot overflow. */
function scaledMean(sample: Sample, count: number, weighted: boolean): number {
  const { finite, factor } = sample
  let heaviest = 1
  if (weighted) {
    heaviest = 0
    for (let i = 0; i < count; i++) heaviest = Math.max(heaviest, factor[i]!)
  }
  let bottom = 0
  for (let i = 0; i < count; i++) bottom += weighted ? factor[i]! / heaviest : 1
  let mean = -0
  for (let i = 0; i < count; i++) mean += finite[i]! * ((weighted ? factor[i]! / heaviest : 1) / bottom)
  return mean
}

/**
 * Population deviation, in two passes with the rounding of the mean corrected; scaled when squares would not
 * fit.
 */
function deviation(finite: Float64Array, count: number, mean: number, largest: number): number {
  const fits = largest < 1e150 && largest > 1e-130
  const scale = fits ? 1 : 2 ** Math.min(1000, -Math.floor(Math.log2(largest)))
  const centre = mean * scale
  let squares = 0
  let rest = 0
  for (let i = 0; i < count; i++) {
    const off = finite[i]! * scale - centre
    squares += off * off
    rest += off
  }
  return Math.sqrt(Math.max(0, squares - (rest * rest) / count) / count) / scale
}

/**
 * Of a sample that `reduce` just had; apart from it, because sorting costs most and status does not need it.
 */
export function quantiles(sample: Sample, stats: Stats): { median: number; p95: number } {
  const { count } = stats
  if (count === 0) return { median: NaN, p95: NaN }
  const sorted = sample.finite.subarray(0, count).sort()
  const middle = count >> 1
  const high = sorted[middle]!
  const median = count % 2 === 1 ? high : halfway(sorted[middle - 1]!, high)
  return { median, p95: linear(sorted, count, 0.95) }
}

function halfway(low: number, high: number): number {
  const sum = low + high
  return sum - sum === 0 ? sum / 2 : low / 2 + high / 2
}

/** NumPy's default: linear between the neighbours, from the nearer one. Of the first `count` values. */
export function linear(sorted: Float64Array, count: number, q: number): number {
  const place = q * (count - 1)
  const below = Math.floor(place)
  const low = sorted[below]!
  const high = sorted[Math.min(below + 1, count - 1)]!
  const part = place - below
  if (part === 0 || low === high) return low
  const span = high - low
  if (span === Infinity) return low * (1 - part) + high * part
  return part < 0.5 ? low + span * part : high - span * (1 - part)
}

/** The declared view of a row; null when it has none. */
export function viewOf(stats: Stats, view: Reduce): number | null {
  if (view === 'rank0') return stats.rank0
  if (stats.propagated !== null) return stats.propagated[view]
  if (stats.count === 0) return stats.nan + stats.inf === 0 ? null : stats.odd
  return stats[view]
}

/** How a row's value is computed. */
export type View = Reduce | MeshView

export interface MeshView {
  reduce: Reduce
  /** The `over` dimensions by `meshKeyOf` (mesh.ts), since meshes differ by launch. Empty: all ranks. */
  over: Record<string, string[]>
  /** For a mesh whose processes declared nothing. */
  otherwise: string[]
  /** Default reductions, by the index of a process. That of its lowest rank replaces `reduce` in a launch. */
  byLaunch?: Record<number, { rank: number; reduce: Reduce }>
}
