/**
 * Histograms that add up: how often values lie in bins that are the same on every rank. Pure.
 *
 * In: numbers, or histograms. Out: one histogram. Invariant: merging the histograms of parts gives the bins
 * of the whole, to the last count, whatever the parts and their order are. That is why the width of a bin is
 * a power of two, and the smallest that fits: two bins of one width are exactly one of the next.
 * lib/python/rankzero/_media/histogram.py does the same in Python.
 */
import { HISTOGRAM_BINS_MAX } from './limits.ts'

export interface Histogram {
  /** Bins are 2^e wide: bin i has the values from i·2^e up to, and without, (i + 1)·2^e. */
  e: number
  /** Number of the first bin that has a value; 0 where there is none. */
  first: number
  /** From the first bin with a value to the last one; empty: no value was finite. */
  counts: number[]
  nan: number
  /** Of both signs. */
  inf: number
  /** Of the finite values; null where there are none. */
  min: number | null
  max: number | null
  sum: number
  /** Sum of the squares. */
  squares: number
}

/** Width of the narrowest bins: the smallest number that is as exact as others. */
const E_MIN = -1022
/** … of those that hold all doubles. */
const E_MAX = 1018
const MAX = Number.MAX_VALUE

const clamped = (sum: number): number => Math.min(MAX, Math.max(-MAX, sum))

/** Number of the bin; what is below zero stays there, though the quotient may be too small for a double. */
const binOf = (value: number, width: number): number => Math.floor(value / width) || (value < 0 ? -1 : 0)

/** The smallest exponent whose bins are numbered exactly. */
function finestFor(min: number, max: number): number {
  const largest = Math.max(-min, max)
  let e = Math.max(E_MIN, Math.floor(Math.log2(largest)) - 53)
  // The logarithm may be off by one.
  while (largest / 2 ** e >= 2 ** 53) e++
  return e
}

/** Exponent and ends of the narrowest bins that are not too many. */
function fit(e: number, low: number, high: number): [e: number, low: number, high: number] {
  while (high - low >= HISTOGRAM_BINS_MAX) {
    e++
    low = Math.floor(low / 2)
    high = Math.floor(high / 2)
  }
  return [e, low, high]
}

export function histogramOf(values: ArrayLike<number>): Histogram {
  let [nan, inf, min, max, sum, squares] = [0, 0, Infinity, -Infinity, 0, 0]
  for (let i = 0; i < values.length; i++) {
    const value = values[i]!
    if (Number.isNaN(value)) nan++
    else if (!Number.isFinite(value)) inf++
    else {
      if (value < min) min = value
      if (value > max) max = value
      sum += value
      squares += value * value
    }
  }
  if (min > max) return { ...NONE, nan, inf }
  const [e, first, last] = binsFor(min, max)
  const width = 2 ** e
  const counts = zeros(last - first + 1)
  for (let i = 0; i < values.length; i++) {
    if (Number.isFinite(values[i])) counts[binOf(values[i]!, width) - first]!++
  }
  return { e, first, counts, nan, inf, ...figures(min, max, sum, squares) }
}

const NONE: Histogram =
  { e: 0, first: 0, counts: [], nan: 0, inf: 0, min: null, max: null, sum: 0, squares: 0 }

const zeros = (length: number): number[] => Array.from({ length }, () => 0)

/** Exponent and ends of the narrowest bins from `min` to `max` that are not too many. */
function binsFor(min: number, max: number): [e: number, low: number, high: number] {
  const finest = finestFor(min, max)
  return fit(finest, binOf(min, 2 ** finest), binOf(max, 2 ** finest))
}

/** -0 is no other number here, and JSON has none. */
const figures = (
  min: number, max: number, sum: number, squares: number,
): Pick<Histogram, 'min' | 'max' | 'sum' | 'squares'> =>
  ({ min: min + 0, max: max + 0, sum: clamped(sum), squares: clamped(squares) })

/**
 * Of a histogram that has been made: as if the values of a bin were spread evenly over it. Bins are no finer
 * than its narrowest ones are. `edges` ascend, one more than there are counts.
 */
export function histogramOfBins(given: ArrayLike<number>, edges: ArrayLike<number>): Histogram {
  const bins = Array.from(given, (count, i) => ({ count, begin: edges[i]!, end: edges[i + 1]! }))
    .filter(({ count }) => count > 0)
  if (bins.length === 0) return NONE
  const [min, max] = [bins[0]!.begin, bins.at(-1)!.end]
  let [e, first, last] = binsFor(min, max)
  const narrowest = bins.reduce((least, { begin, end }) => Math.min(least, end - begin), Infinity)
  for (; 2 ** (e + 1) <= narrowest; e++) [first, last] = [Math.floor(first / 2), Math.floor(last / 2)]
  const counts = zeros(last - first + 1)
  let [sum, squares] = [0, 0]
  for (const { count, begin, end } of bins) {
    for (let place = binOf(begin, 2 ** e), told = 0; told < count; place++) {
      const part = end > begin ? Math.min(1, ((place + 1) * 2 ** e - begin) / (end - begin)) : 1
      const upTo = place === last ? count : Math.floor(count * part + 0.5)
      counts[place - first]! += upTo - told
      told = upTo
    }
    const middle = (begin + end) / 2
    sum += count * middle
    squares += count * middle * middle
  }
  // The last edge is at the end of a bin, and a few values leave much of a wide one empty.
  while (counts.at(-1) === 0) counts.pop()
  const empty = counts.findIndex((count) => count > 0)
  first += empty
  return { e, first, counts: counts.slice(empty), nan: 0, inf: 0, ...figures(min, max, sum, squares) }
}

/** In the order of their ranks, which the last bits of the sums depend on. */
export function mergeHistograms(parts: readonly Histogram[]): Histogram {
  const filled = parts.filter(({ counts }) => counts.length > 0)
  const widest = filled.reduce((most, { e }) => Math.max(most, e), filled[0]?.e ?? 0)
  const placeOf = (bin: number, from: number, to: number): number => binOf(bin, 2 ** (to - from))
  let [low, high] = [Infinity, -Infinity]
  for (const { e, first, counts } of filled) {
    low = Math.min(low, placeOf(first, e, widest))
    high = Math.max(high, placeOf(first + counts.length - 1, e, widest))
  }
  const [e, first, last] = filled.length === 0 ? [0, 0, -1] : fit(widest, low, high)
  const counts = zeros(last - first + 1)
  for (const part of filled) {
    part.counts.forEach((count, i) => {
      counts[placeOf(part.first + i, part.e, e) - first]! += count
    })
  }
  const total = (of: 'nan' | 'inf' | 'sum' | 'squares'): number =>
    clamped(parts.reduce((sum, part) => sum + part[of], 0))
  const extreme = (of: 'min' | 'max'): number | null =>
    filled.reduce<number | null>((most, part) => Math[of](most ?? part[of]!, part[of]!), null)
  return {
    e, first, counts, nan: total('nan'), inf: total('inf'), min: extreme('min'), max: extreme('max'),
    sum: total('sum'), squares: total('squares'),
  }
}

/** Where bins begin, and where the last one ends: one more than there are bins. */
export function edgesOf({ e, first, counts }: Histogram): number[] {
  if (counts.length === 0) return []
  return Array.from({ length: counts.length + 1 }, (_, i) => clamped((first + i) * 2 ** e))
}

/** Null: what no logger of ours writes. */
export function asHistogram(body: unknown): Histogram | null {
  if (typeof body !== 'object' || body === null) return null
  const { e, first, counts, nan, inf, min, max, sum, squares } = body as Histogram
  const isCount = (value: unknown): boolean => Number.isSafeInteger(value) && (value as number) >= 0
  const isPart = Number.isInteger(e) && e >= E_MIN && e <= E_MAX && Number.isSafeInteger(first)
    && Array.isArray(counts) && counts.length <= HISTOGRAM_BINS_MAX && [...counts, nan, inf].every(isCount)
  const ends = counts?.length === 0 ? [] : [min, max]
  if (!isPart || ![...ends, sum, squares].every(Number.isFinite)) return null
  return { e, first, counts, nan, inf, min: ends[0] ?? null, max: ends[1] ?? null, sum, squares }
}
