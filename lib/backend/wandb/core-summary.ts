/** The summary of a run in W&B, for both upload modes. Pure. */
import { greatest } from '../../base/extremes.ts'
import { SNAPSHOT_METRICS_MAX } from '../../record/limits.ts'
import { uniqueNames } from '../../record/role-names.ts'
import type { RunStatus } from '../../record/run-status.ts'
import { saidValuesOf } from './core-facts.ts'
import { TIMES, WITHDRAWN } from './core-records.ts'
import { seriesOf, STATISTIC } from './core-step.ts'

/** The value of a name at the highest step of the history. */
export interface Newest {
  step: number
  json: string
}

/**
 * JSON by name. The history keeps the steps that a rewind has abandoned, so the status takes precedence.
 * @param seconds The run's duration so far.
 */
export function summaryOf(
  newest: ReadonlyMap<string, Newest>,
  status: RunStatus,
  seconds: number,
): Map<string, string> {
  const { metrics, metricCount, rewinds = [], lastSteps = [] } = status
  const names = uniqueNames(metrics)
  const rows = new Map(metrics.map((row, at) => [seriesOf(names[at] ?? row.metric), row]))
  const lastStep = greatest(lastSteps.map(({ step }) => step))
  const isAbandoned = (name: string, { step, json }: Newest): boolean => {
    if (TIMES.includes(name)) return false
    if (json === WITHDRAWN) return true
    const row = rows.get(name) ?? rows.get(name.replace(STATISTIC, ''))
    if (row !== undefined) return step > row.step
    if (rewinds.length === 0) return false
    // The status lists every metric that still has a row, unless there are too many.
    return json.startsWith('{') || metricCount > SNAPSHOT_METRICS_MAX ? step > lastStep : true
  }
  const summary = new Map<string, string>()
  for (const [name, value] of newest) if (!isAbandoned(name, value)) summary.set(name, value.json)
  for (const [name, { value }] of rows) if (value !== null) summary.set(name, `${value}`)
  for (const [name, json] of saidValuesOf(status)) summary.set(name, json)
  // Runs of 0.1.0 have each rank's own minimum under the same key, which is the run's only if they agree.
  const said = new Set(status.summary?.filter((one) => one.reduce || !one.divergence).map(({ key }) => key))
  for (const [name, { best, goal }] of rows) {
    const key = `${name}.${goal}`
    if (best !== undefined && !said.has(key) && !rows.has(key)) summary.set(key, `${best.value}`)
  }
  return summary.set('_wandb', JSON.stringify({ runtime: seconds }))
}
