/**
 * Smoothing by distance on a chart's x axis. Pure.
 *
 * A smoothed point is a weighted mean over the line that leads up to it. The weights depend only on x values
 * and row counts, and all lines of a chart share one scale. So a run's length cannot change its line, and of
 * two runs with the same points, the one that is always higher stays higher.
 *
 * The mean is an integral, so that neither the logging interval nor the size of buckets changes the lag.
 * Weights grow with the square of the rows so far, or a run's first values would outweigh the others.
 */
import { greatest, least } from '../../base/extremes.ts'
import { SMOOTHING_INTERVALS } from '../limits.ts'
import type { Sent } from './core-frame.ts'

export interface Smoothing {
  /** From 0 to below 1: the weight that remains after 1 / SMOOTHING_INTERVALS of `range`. */
  factor: number
  /** The visible x range of the chart, never that of one run. */
  range: readonly [number, number]
  /** Whether distances are measured on a logarithmic axis. All x values must then be positive. */
  isLogX: boolean
}

interface Total {
  sum: number
  weight: number
}

/**
 * The smoothed value of each point. It is NaN where the value is not finite, since an average that carried on
 * would look like a healthy plateau.
 *
 * @param xs Ascending. They may repeat.
 * @param steps The step of each point, if the axis can go back. By default, points are in logging order.
 * @param rows How many rows each point averages. The default is 1.
 */
export function smoothed(
  xs: Float64Array,
  values: Float64Array,
  smoothing: Smoothing,
  { steps, rows }: { steps?: Float64Array | undefined; rows?: Float64Array } = {},
): Float64Array {
  const logDecay = logDecayOf(smoothing)
  const decays = xs.map((x, at) => Math.exp(logDecay(xs[at - 1] ?? x, x)))
  const order = steps === undefined ? null : loggingOrder(steps)
  const { means, masses } = segmentsOf({ xs, values, rows }, order, logDecay)
  const result = new Float64Array(xs.length).fill(NaN)
  // `current` is a stretch of consecutive points with one x, such as the rows of an epoch, and `previous` the
  // stretch before it. `earlier` has all points before `current`, weighted by their distance.
  let current: Total = { sum: 0, weight: 0 }
  let [previous, earlier, fading] = [current, current, current]
  let [x, decay] = [NaN, 1]
  let [hasRisen, hasFallen] = [false, false]
  const passed = new Float64Array(xs.length)
  for (let index = 0; index < xs.length; index++) {
    const at = order?.[index] ?? index
    const value = means[at] ?? NaN
    decay *= decays[at] ?? 0
    if (Number.isNaN(value)) continue
    const mass = (passed[at] = masses[at] ?? 0)
    if (xs[at] !== x) {
      hasRisen ||= (xs[at] ?? NaN) > x
      hasFallen ||= (xs[at] ?? NaN) < x
      earlier =
        order === null
          ? { sum: (earlier.sum + current.sum) * decay, weight: (earlier.weight + current.weight) * decay }
          : totalAround(at, means, decays, passed, hasRisen && hasFallen)
      // A point that straddles two epochs has an x of its own, and must not end the fade.
      fading = replacing(current, previous)
      previous = current
      current = { sum: 0, weight: 0 }
      x = xs[at] ?? NaN
    }
    decay = 1
    current.sum += mass * value
    current.weight += mass
    const recent = replacing(current, fading)
    result[at] = mass === 0 ? value : (earlier.sum + recent.sum) / (earlier.weight + recent.weight)
  }
  return result
}

/** A new epoch replaces the old one point by point. Otherwise its first rows would stay raw. */
function replacing(current: Total, old: Total): Total {
  if (current.weight >= old.weight) return current
  return { sum: current.sum + (1 - current.weight / old.weight) * old.sum, weight: old.weight }
}

/** For scripts that ask `api/series` to smooth: fills `smooth` as one chart on the step axis would. */
export function withSmooth(series: readonly Sent[], factor: number): Sent[] {
  const ends = series.flatMap(({ columns: { step } }) => [...step.subarray(0, 1), ...step.subarray(-1)])
  const smoothing = { factor, range: [least(ends), greatest(ends)], isLogX: false } as const
  return series.map(({ columns, ...head }) => ({
    ...head,
    columns: { ...columns, smooth: smoothed(columns.step, columns.value, smoothing, { rows: columns.rows }) },
  }))
}

/** The logarithm of the share of a weight that remains between two x values. */
type LogDecay = (a: number, b: number) => number

function logDecayOf({ factor, range: [from, to], isLogX }: Smoothing): LogDecay {
  const distance = (a: number, b: number): number => Math.abs(isLogX ? Math.log(b / a) : b - a)
  const rate = (Math.log(factor) * SMOOTHING_INTERVALS) / distance(from, to)
  return (a, b) => (a === b ? 0 : rate * distance(a, b))
}

/** A weight is negligible once its logarithm has fallen by this much. */
const REACH = 8
const NODES_MAX = 24

/**
 * The weight and the weighted mean of the straight segment that ends at each finite point, seen from there.
 * The first point has no weight.
 */
function segmentsOf(
  { xs, values, rows }: { xs: Float64Array; values: Float64Array; rows: Float64Array | undefined },
  order: readonly number[] | null,
  logDecay: LogDecay,
): { means: Float64Array; masses: Float64Array } {
  const means = new Float64Array(xs.length).fill(NaN)
  const masses = new Float64Array(xs.length)
  // `age` counts the rows from the middle of the first point to that of the current one.
  let [before, age] = [-1, 0]
  for (let index = 0; index < xs.length; index++) {
    const at = order?.[index] ?? index
    const [x, value] = [xs[at] ?? NaN, values[at] ?? NaN]
    if (!Number.isFinite(value)) continue
    const [dx, rise] = [x - (xs[before] ?? x), value - (values[before] ?? value)]
    const length = before < 0 ? 0 : ((rows?.[before] || 1) + (rows?.[at] || 1)) / 2
    age += length
    before = at
    means[at] = value
    if (length === 0) continue
    // The midpoint rule, over the part of the segment that the weights reach.
    const steepness = -logDecay(x - dx / NODES_MAX, x) * NODES_MAX
    const share = Math.min(1, REACH / Math.max(steepness, 1))
    const nodes = Math.min(NODES_MAX, Math.ceil(2 * steepness * share + (8 * length) / age))
    let [weight, lag] = [0, 0]
    for (let node = 0.5; node < nodes; node++) {
      const back = (share * node) / nodes
      const one = (age - back * length) ** 2 * Math.exp(logDecay(x - back * dx, x))
      weight += one
      lag += one * back
    }
    if (!(weight > 0)) continue
    masses[at] = (weight * length * share) / nodes
    means[at] = value - (rise * lag) / weight
  }
  return { means, masses }
}

/** The indexes of the points by step; null if they are already in that order. */
function loggingOrder(steps: Float64Array): number[] | null {
  if (steps.every((step, at) => step >= (steps[at - 1] ?? step))) return null
  return [...steps.keys()].toSorted((a, b) => (steps[a] ?? 0) - (steps[b] ?? 0))
}

/** Where an axis goes back, earlier points lie on both sides. They are those that already have a mass. */
function totalAround(
  at: number,
  values: Float64Array,
  decays: Float64Array,
  masses: Float64Array,
  hasTurned: boolean,
): Total {
  const total = { sum: 0, weight: 0 }
  for (const side of [-1, 1]) {
    let weight = 1
    for (let other = at + side; other >= 0 && other < values.length; other += side) {
      weight *= decays[side < 0 ? other + 1 : other] ?? 0
      if (weight < Number.EPSILON) break
      if (masses[other] === 0) continue
      // An axis that has turned comes back to the run's first points, which would otherwise hardly count.
      const mass = masses[hasTurned ? at : other] ?? 0
      total.sum += weight * mass * (values[other] ?? 0)
      total.weight += weight * mass
    }
  }
  return total
}
