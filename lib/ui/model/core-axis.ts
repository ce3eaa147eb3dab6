/** Which x axis a chart uses. Pure. */
import type { RunLine } from '../types.ts'

/**
 * `step`, `time`, or the name of a metric.
 *
 * @param selected The choice in the x selector; '' leaves it to the chart.
 * @param runs The runs in the chart. Unless all that log the metric declare the same axis, it uses the step.
 */
export function axisOf(selected: string, metric: string, runs: readonly Pick<RunLine, 'metrics'>[]): string {
  if (selected !== '') return selected
  // Samples go on while no step does, and a rewind would stack them at one step.
  if (metric.startsWith('sys/')) return 'time'
  const declared = runs.flatMap(({ metrics }) =>
    metrics.filter((one) => one.metric === metric).map(({ stepMetric }) => stepMetric),
  )
  const [first] = declared
  return first === undefined || declared.some((one) => one !== first) ? 'step' : AS_METRIC + first
}

/** Prefix of a declared axis, since its metric may be named `step` or `time`. */
const AS_METRIC = '\0'

export const isDeclared = (axis: string): boolean => axis.startsWith(AS_METRIC)

/** The metric behind an axis; null for the step and the time. */
export const metricOfAxis = (axis: string): string | null =>
  isDeclared(axis) ? axis.slice(1) : axis === 'step' || axis === 'time' ? null : axis
