/**
 * The best row of each metric of which define() said what is best. Pure.
 *
 * In: rows as they close. Out: step and value of the best one since define() asked.
 * Invariants: it follows from the ledger alone, so a restarted aggregator comes to the same. The values of
 * closed rows are not kept, so after one has changed, the best is unknown until it is recomputed
 * (summaries.ts).
 */
import type { Best } from '../../record/index.ts'
import type { MetricStatus } from '../../record/run-status.ts'
import type { Merge } from './merge.ts'
import { valueOf } from './mesh.ts'
import type { Metrics } from '../metrics.ts'
import type { Family, Metric } from '../model.ts'
import { reduce } from './reduce.ts'

/** Those of a family that have one; asked once for many steps. */
export const withBest = (metrics: Metrics, family: Family): Metric[] =>
  metrics.hasBests ? family.metrics.filter((metric) => metrics.bestOf(metric) !== null) : []

/** Before the row closes. What is not finite is no best. */
export function keepBest(wanted: readonly Metric[], step: number, metrics: Metrics, merge: Merge): void {
  for (const metric of wanted) {
    if (metric.family.sealed.has(step)) continue
    const sample = merge.column(metric, step)
    const value = sample.n === 0 ? null : valueOf(sample, reduce(sample), metrics.viewOf(metric))
    metric.best = betterOf(metric.best, step, value, metrics.bestOf(metric)!)
  }
}

/** Of equal values, the one at the lower step. */
export function betterOf(
  best: Metric['best'], step: number, value: number | null, how: Best,
): Metric['best'] {
  if (value === null || !Number.isFinite(value)) return best
  if (best === null) return { step, value }
  const isBetter = value === best.value ? step < best.step
    : how === 'max' ? value > best.value : value < best.value
  return isBetter ? { step, value } : best
}

export const bestView = ({ best, isBestKnown }: Metric): Pick<MetricStatus, 'best'> =>
  best === null || !isBestKnown ? {} : { best }
