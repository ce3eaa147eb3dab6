/**
 * Tells metrics that count steps differently apart, such as epochs and batches. Pure.
 *
 * A process that logs `val/acc` at step 9 after `loss` at step 5,000 shows that the two are on different step
 * axes. The ratio of the two steps is the scale of `val/acc`; the fastest axis has the scale 1.
 */
import { AXIS_RATIO } from './limits.ts'

/** Of a metric logged at `step` when its process had reached `highest` on any metric. */
export const scaleOf = (step: number, highest: number): number => (Math.max(step, highest) + 1) / (step + 1)

/** An upper estimate of the step that an axis has come to, when the fastest axis is at `highest`. */
export const reachOf = (scale: number, highest: number): number => (AXIS_RATIO * (highest + 1)) / scale

/**
 * The scale of the axis that `step` is meant on: the slowest one that has come that far. A wrong guess then
 * keeps points that were abandoned, and never discards thousands of good ones. Null for step 0, which is the
 * start of every axis.
 */
export function axisOf(step: number, scales: Iterable<number>, highest: number): number | null {
  if (step === 0) return null
  let axis = 1
  for (const scale of scales) if (scale > axis && step <= reachOf(scale, highest)) axis = scale
  return axis
}

export const isOnAxis = (scale: number, axis: number | null): boolean =>
  axis === null || Math.max(scale / axis, axis / scale) < AXIS_RATIO

/** Whether a metric that is next logged at `next` counts on the same axis as `step`. */
export const continuesFrom = (step: number, next: number): boolean => next >= step && next < AXIS_RATIO * step
