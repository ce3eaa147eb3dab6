/**
 * Smoothing by distance on a chart's x axis. Pure.
 *
 * A smoothed point is the weighted mean of itself and the points that were logged before it. The weights
 * depend only on x values, and all lines of a chart share one scale. So a run's length cannot change its
 * line, and of two runs with the same x values, the one that is always higher stays higher.
 *
 * Runs that log at different intervals must keep their order too, so the mean approximates an integral over
 * the line. The newest point counts half, as in the trapezoidal rule. And weights grow with the square of a
 * point's index, because a sparse run's first value would otherwise stand for its whole first interval.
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
 */
export function smoothed(
  xs: Float64Array,
  values: Float64Array,
  smoothing: Smoothing,
  steps?: Float64Array,
): Float64Array {
  const decays = decaysOf(xs, smoothing)
  const order = steps === undefined ? null : loggingOrder(steps)
  const result = new Float64Array(xs.length).fill(NaN)
  // `current` is a stretch of consecutive points with one x, such as the rows of an epoch, and `previous` the
  // stretch before it. `earlier` has all points before `current`, weighted by their distance.
  let current: Total = { sum: 0, weight: 0 }
  let [previous, earlier, fading] = [current, current, current]
  let [x, decay, count] = [NaN, 1, 0]
  let [hasRisen, hasFallen] = [false, false]
  const masses = new Float64Array(xs.length)
  for (let index = 0; index < xs.length; index++) {
    const at = order?.[index] ?? index
    const value = values[at] ?? NaN
    decay *= decays[at] ?? 0
    if (!Number.isFinite(value)) continue
    const mass = (masses[at] = (count++) ** 2)
    if (xs[at] !== x) {
      hasRisen ||= (xs[at] ?? NaN) > x
      hasFallen ||= (xs[at] ?? NaN) < x
      earlier =
        order === null
          ? { sum: (earlier.sum + current.sum) * decay, weight: (earlier.weight + current.weight) * decay }
          : totalAround(at, values, decays, masses, hasRisen && hasFallen)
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
    const weight = earlier.weight + recent.weight - mass / 2
    result[at] = count === 1 ? value : (earlier.sum + recent.sum - (mass * value) / 2) / weight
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
    columns: { ...columns, smooth: smoothed(columns.step, columns.value, smoothing) },
  }))
}

/** The share of a weight that remains between each point and its left neighbor. */
function decaysOf(xs: Float64Array, { factor, range: [from, to], isLogX }: Smoothing): Float64Array {
  const distance = (a: number, b: number): number => (isLogX ? Math.log(b / a) : b - a)
  const rate = (Math.log(factor) * SMOOTHING_INTERVALS) / distance(from, to)
  return xs.map((x, at) => {
    const left = xs[at - 1] ?? x
    return x > left ? Math.exp(rate * distance(left, x)) : 1
  })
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
