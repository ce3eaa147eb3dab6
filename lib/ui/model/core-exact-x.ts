/** The x of the points that are one row, on an axis that is a metric. Pure. */
import { lastAtMost } from '../../query/core-ranges.ts'
import type { Columns } from './core-series.ts'

/** The value of an axis by step, as in `export --with-x`. NaN: the step has no x. */
export type ExactX = ReadonlyMap<number, number>

export const singleSteps = ({ step, rows }: Columns): number[] =>
  Array.from(step.filter((_, at) => rows[at] === 1))

export const finiteOrNaN = (x: number | undefined): number =>
  x !== undefined && Number.isFinite(x) ? x : NaN

/** The x at a step if the buckets of the axis determine it, or else undefined. NaN before the first one. */
export function xInBuckets(axis: Columns, step: number): number | undefined {
  const at = lastAtMost(axis.step, step)
  // NaN also stands for a row without a value, which leaves the earlier x in effect.
  if (Number.isNaN(axis.last[at])) return undefined
  const isConstant = axis.low[at] === axis.high[at] && axis.finite[at] === axis.rows[at]
  return isConstant || step >= (axis.lastStep[at] ?? 0) ? finiteOrNaN(axis.last[at]) : undefined
}

/** Leaves out the steps whose x is unknown. */
export function exactXOf(steps: readonly number[], xAt: (step: number) => number | undefined): ExactX {
  const found = new Map<number, number>()
  for (const step of steps) {
    const x = xAt(step)
    if (x !== undefined) found.set(step, x)
  }
  return found
}
