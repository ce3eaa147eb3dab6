/** Which values count for a y range that ignores outliers. Pure. */
import type { Goal } from './core-best.ts'
import type { Range } from './core-scale.ts'

/** Interquartile ranges beyond the quartiles. Tukey's 1.5 would cut off most of a loss curve's descent. */
const FENCE = 5
/** Quantiles that stand for a line, so that long and short runs have the same weight. */
const SAMPLES = 20

const quantile = (sorted: ArrayLike<number>, share: number): number =>
  sorted[Math.round(share * (sorted.length - 1))]!

/**
 * Values outside this range are outliers. It withstands a quarter of all values being far off, or fewer than
 * half of the lines being far off throughout.
 *
 * @param lines The values of each line. On a log scale, distances are ratios.
 */
export function fencesOf(lines: readonly Float64Array[], isLog: boolean): Range {
  const sorted = lines
    .map((ys) => (isLog ? ys.map(Math.log10) : ys).filter(Number.isFinite).sort())
    .filter(({ length }) => length > 0)
  if (sorted.length === 0) return [-Infinity, Infinity]
  const across = (share: number): Float64Array =>
    Float64Array.from(sorted, (ys) => quantile(ys, share)).sort()
  const shares = Array.from({ length: SAMPLES }, (_, at) => (at + 0.5) / SAMPLES)
  const pooled = Float64Array.from(sorted.flatMap((ys) => shares.map((share) => quantile(ys, share)))).sort()
  const low = Math.max(quantile(pooled, 0.25), across(0.25)[(sorted.length - 1) >> 1]!)
  const high = Math.min(quantile(pooled, 0.75), across(0.75)[sorted.length >> 1]!)
  const reach = FENCE * (high > low ? high - low : isLog ? 0.2 : Math.abs(high) || Infinity)
  return isLog ? [10 ** (low - reach), 10 ** (high + reach)] : [low - reach, high + reach]
}

/** A run is far off if it exceeds the others' range by this share of it, so they keep half the height. */
const OFF_SCALE_SHARE = 0.75

/**
 * The runs that would flatten the others. They are fewer than a third on each side, or a single run, and
 * never on the side on which the metric improves.
 *
 * @param extents The lowest and highest value of each run.
 */
export function farOff(extents: ReadonlyMap<string, Range>, isLog: boolean, goal: Goal | null): string[] {
  const scaled = [...extents].map(([id, [low, high]]) =>
    isLog ? { id, low: Math.log10(low), high: Math.log10(high) } : { id, low, high },
  )
  const most = Math.max(1, Math.ceil(scaled.length / 3) - 1)
  const low = scaled.map((one) => one.low).sort((a, b) => a - b)[goal === 'min' ? 0 : most] ?? NaN
  const high = scaled.map((one) => one.high).sort((a, b) => b - a)[goal === 'max' ? 0 : most] ?? NaN
  if (scaled.length < 3 || !(high > low)) return []
  const reach = OFF_SCALE_SHARE * (high - low)
  return scaled.filter((one) => one.high > high + reach || one.low < low - reach).map(({ id }) => id)
}
