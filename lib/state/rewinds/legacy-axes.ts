/**
 * The step axes of `resume` records without a `rule`. Runs that have them must keep reading as they did,
 * so this never changes; axes.ts has the rule for all others. Pure.
 *
 * A process that logs `val/acc` at step 9 after `loss` at step 5,000 shows that the two are on different step
 * axes. The ratio of the two steps is the scale of `val/acc`; the fastest axis has the scale 1.
 */
import { globToRegExp } from '../../record/index.ts'
import { AXIS_RATIO } from '../limits.ts'
import type { Cuts, Family, Rewind } from '../model.ts'

/** Of a metric logged at `step` when its process had reached `highest` on any metric. */
export const scaleOf = (step: number, highest: number): number => (Math.max(step, highest) + 1) / (step + 1)

/** An upper estimate of the step that an axis has come to, when the fastest axis is at `highest`. */
const reachOf = (scale: number, highest: number): number => (AXIS_RATIO * (highest + 1)) / scale

/**
 * The scale of the axis that `step` is meant on: the slowest one that has come that far. A wrong guess then
 * keeps points that were abandoned, and never discards thousands of good ones. Null for step 0, which is the
 * start of every axis.
 */
function axisOf(step: number, scales: Iterable<number>, highest: number): number | null {
  if (step === 0) return null
  let axis = 1
  for (const scale of scales) if (scale > axis && step <= reachOf(scale, highest)) axis = scale
  return axis
}

const isOnAxis = (scale: number, axis: number | null): boolean =>
  axis === null || Math.max(scale / axis, axis / scale) < AXIS_RATIO

/** Whether a metric that is next logged at `next` counts on the same axis as `step`. */
const continuesFrom = (step: number, next: number): boolean => next >= step && next < AXIS_RATIO * step

export function cutByScale(
  rewind: Rewind,
  cuts: ReadonlyMap<Family, Cuts>,
  scales: ReadonlyMap<Family, number>,
  highest: number,
): void {
  const { step, metrics } = rewind
  const axis = axisOf(step, scales.values(), highest)
  rewind.reach = isOnAxis(1, axis) ? Infinity : reachOf(axis!, highest)
  const matches = metrics?.map(globToRegExp) ?? null
  const isFaster = (scale: number): boolean => axis !== null && scale < axis && !isOnAxis(scale, axis)
  // Early in training, a batch number can pass for an epoch. A faster metric that goes on from it shows that.
  const isMistaken =
    matches === null &&
    [...scales].some(([family, scale]) => isFaster(scale) && continuesFrom(step, resumedAt(family, rewind)))
  for (const [family, { byRewind }] of cuts) {
    const isMeant =
      matches?.some((glob) => glob.test(family.metrics[0]!.name)) ?? isOnAxis(scales.get(family) ?? 1, axis)
    const own = matches === null && (isMistaken || !isMeant) ? resumedAt(family, rewind) : Infinity
    byRewind.set(rewind, Math.min(own, isMeant ? step : Infinity))
  }
}

/**
 * A metric on another axis goes back to the step at which it is first logged after the rewind. Step 0 does
 * not count, because scripts log a baseline there at every start.
 */
function resumedAt({ shapes }: Family, { launch, pass }: Rewind): number {
  let found = { pass: Infinity, firstPositive: Infinity }
  for (const { launches } of shapes) {
    for (const one of launches.get(launch)?.stretches ?? []) {
      if (one.pass < pass || one.firstPositive === Infinity) continue
      if ((one.pass - found.pass || one.firstPositive - found.firstPositive) < 0) found = one
    }
  }
  return found.firstPositive
}
