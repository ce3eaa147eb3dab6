/** How a value differs from that of the baseline run. Pure. */
import type { Goal } from './core-best.ts'

export interface Difference {
  delta: number
  /** As a share of the baseline's size; null if that is 0. */
  relative: number | null
  /** '' if they are equal, or if the metric has no known direction. */
  tone: 'better' | 'worse' | ''
}

/** Null unless both are finite numbers. */
export function differenceOf(value: unknown, baseline: unknown, goal: Goal | null): Difference | null {
  if (typeof value !== 'number' || typeof baseline !== 'number') return null
  const delta = value - baseline
  if (!Number.isFinite(delta)) return null
  const tone = goal === null || delta === 0 ? '' : delta > 0 === (goal === 'max') ? 'better' : 'worse'
  return { delta, relative: baseline === 0 ? null : delta / Math.abs(baseline), tone }
}
