/** The summary of a run: the assigned values, and the statistics that `define_metric()` selects. Pure. */
import type { ParamStatus } from '../../record/run-status.ts'
import type { Metrics } from '../metrics.ts'
import { statisticOf } from '../rows/aggregates.ts'
import type { Summaries } from '../rows/summaries.ts'
import type { Assignments } from './assignments.ts'

/** Sorted by key. A value assigned to the name of a metric or of a statistic takes precedence. */
export function summaryOf(assignments: Assignments, summaries: Summaries, metrics: Metrics): ParamStatus[] {
  const entries = new Map(assignments.view(metrics).map((entry) => [entry.key, entry]))
  const isAssigned = (key: string): boolean => entries.has(key) && !assignments.isOld(key)
  for (const [metric, aggregate] of summaries.aggregates) {
    const name = metrics.get(metric.name) === metric ? metric.name : `${metric.name}/role/${metric.role}`
    if (summaries.stale.has(metric) || isAssigned(name)) continue
    for (const kind of metrics.summaryKindsOf(metric)) {
      const key = `${name}.${kind}`
      if (!isAssigned(key)) entries.set(key, { key, value: statisticOf(aggregate, kind) })
    }
  }
  return [...entries.values()].sort((a, b) => (a.key < b.key ? -1 : 1))
}
