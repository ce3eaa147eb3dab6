/**
 * Stores the fields of all metrics by runs. Pure.
 *
 * Consecutive metrics usually differ only in their names, and every reader has to restore all of them.
 */
import type { Metric } from '../model.ts'

export interface MetricTable {
  /** By ID. */
  names: string[]
  /** The other fields of the metrics before `end`, except their newest rows (newest-table.ts). */
  runs: { end: number; fields: Metric }[]
}

export function packMetrics(metrics: readonly Metric[]): MetricTable {
  const runs: MetricTable['runs'] = []
  const keys = Object.keys(metrics[0] ?? {}) as (keyof Metric)[]
  for (const metric of metrics) {
    const fields = { ...metric, id: 0, name: '', newest: null }
    const last = runs.at(-1)
    if (last !== undefined && keys.every((key) => Object.is(fields[key], last.fields[key]))) last.end++
    else runs.push({ end: metric.id + 1, fields })
  }
  return { names: metrics.map(({ name }) => name), runs }
}

/** For the decoder to refer to, until `unpackMetrics` fills it. The literal keeps its fields fast. */
export const blankMetric = (): Metric => ({
  id: 0,
  name: '',
  role: '',
  family: null!,
  newest: null,
  shown: false,
  fitsStatus: false,
  reduce: null,
  how: undefined,
  best: null,
  isBestKnown: false,
})

export function unpackMetrics({ names, runs }: MetricTable, metrics: readonly Metric[]): void {
  let id = 0
  for (const { end, fields } of runs) {
    for (; id < end; id++) {
      const metric = Object.assign(metrics[id]!, fields)
      metric.id = id
      metric.name = names[id]!
    }
  }
}
