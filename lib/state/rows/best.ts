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
import type { Metric } from '../model.ts'

/** Of equal values, the one at the lower step. What is not finite is no best. */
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
