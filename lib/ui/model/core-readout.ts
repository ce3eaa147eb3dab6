/** The numbers that a chart prints: exact values, or summaries with their range of steps. Pure. */
import { lastAtMost } from '../../query/core-ranges.ts'
import type { ExactX } from './core-exact-x.ts'
import type { Columns } from './core-series.ts'

export interface Readout {
  /** True: `value` is the exported value at `step`. False: it is the mean of `step` to `lastStep`. */
  isExact: boolean
  /** It may be NaN or infinite. A mean leaves out such rows, and is NaN if no others remain. */
  value: number
  step: number
  lastStep: number
  rows: number
  /** The lowest and highest finite exported value of these steps. */
  low: number
  high: number
}

/** The bucket at place `at`, as for a tooltip. */
export function readoutAt({ step, lastStep, rows, value, last, low, high }: Columns, at: number): Readout {
  const isExact = rows[at] === 1
  return {
    isExact,
    value: (isExact ? last : value)[at]!,
    step: step[at]!,
    lastStep: lastStep[at]!,
    rows: rows[at]!,
    low: low[at]!,
    high: high[at]!,
  }
}

export interface AxisValue {
  /** NaN before the axis's first value. */
  x: number
  /** False: `x` is estimated from a bucket of the axis that contains the step. */
  isExact: boolean
}

/**
 * The value of a custom x axis at a step, or at the last step before it.
 *
 * @param parts The axis's series, each ascending by step; later steps first.
 * @param exactX Takes precedence at its steps.
 */
export function axisValueAt(parts: readonly Columns[], step: number, exactX?: ExactX): AxisValue {
  const x = exactX?.get(step)
  if (x !== undefined) return { x, isExact: true }
  const part = parts.find((one) => one.step[0]! <= step)
  if (part === undefined) return { x: NaN, isExact: false }
  const at = lastAtMost(part.step, step)
  if (step >= part.lastStep[at]!) return { x: part.last[at]!, isExact: true }
  const [low, high, last] = [part.low[at], part.high[at], part.last[at]]
  // A bucket that ends at one of its extremes is taken to begin at the other.
  const start = step > part.step[at]! ? undefined : last === high ? low : last === low ? high : undefined
  return { x: start ?? part.value[at]!, isExact: low === high }
}

/** Like `axisValueAt`, but follows a rising or falling axis within a bucket. `step` may be fractional. */
export function axisValueNear(parts: readonly Columns[], step: number): number {
  const part = parts.find((one) => (one.step[0] ?? Infinity) <= step)
  if (part === undefined) return NaN
  const at = lastAtMost(part.step, step)
  const of = (field: keyof Columns): number => part[field][at] ?? NaN
  const [first, lastStep, low, high, last] = [of('step'), of('lastStep'), of('low'), of('high'), of('last')]
  if (step >= lastStep) return last
  const rise = last === high ? high - low : last === low ? low - high : 0
  return Math.max(low, Math.min(high, of('value') + rise * ((step - first) / (lastStep - first) - 0.5)))
}
