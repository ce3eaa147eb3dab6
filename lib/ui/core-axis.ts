/** Which x axis a chart uses, and how curves with repeated x values share one. Pure. */
import type { RunLine } from './types.ts'

/**
 * `step`, `time`, or the name of a metric.
 *
 * @param selected The choice in the x selector; '' leaves it to the chart.
 * @param runs The runs in the chart. Unless all that log the metric declare the same axis, it uses the step.
 */
export function axisOf(selected: string, metric: string, runs: readonly Pick<RunLine, 'metrics'>[]): string {
  if (selected !== '') return selected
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

/** Ascending x values, and columns of y values for them. */
export type Plotted = readonly [xs: ArrayLike<number>, ...ys: ArrayLike<number | null | undefined>[]]

/** Puts curves on one x column. An x that occurs several times in a curve keeps a place for each value. */
export function aligned(curves: readonly Plotted[]): [number[], ...(number | null | undefined)[][]] {
  const all = Float64Array.from(new Set(curves.flatMap(([xs]) => Array.from(xs)))).sort()
  const next = curves.map(() => 0)
  const xs: number[] = []
  const columns = curves.map(([, ...ys]) => ys.map((): (number | null | undefined)[] => []))
  for (const x of all) {
    while (curves.some(([its], at) => its[next[at]!] === x)) {
      xs.push(x)
      for (const [at, curve] of curves.entries()) {
        const place = curve[0][next[at]!] === x ? next[at]!++ : -1
        columns[at]!.forEach((column, y) => column.push(place < 0 ? undefined : curve[y + 1]![place]))
      }
    }
  }
  return [xs, ...columns.flat()]
}
