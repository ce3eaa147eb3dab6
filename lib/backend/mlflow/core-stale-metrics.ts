/** MLflow shows a metric's value at its highest step, which a rewind may have abandoned. Pure. */
import { uniqueNames } from '../../record/role-names.ts'
import type { RunStatus } from '../../record/run-status.ts'
import { tailsText } from '../core-abandoned-tails.ts'
import { nameOf } from './core-names.ts'
import type { Fact } from './core-requests.ts'

const PREFIX = 'rankzero.last_value/'

export interface StaleMetrics {
  /** The keys whose highest step in MLflow is abandoned. */
  keys: string[]
  /** With their true last values. A tag of an earlier job is kept true, too. */
  tags: Fact[]
}

/**
 * @param highest The highest step that MLflow has, by key.
 * @param known The tags that it has.
 */
export function staleMetricsOf(
  { status, rewinds = [], metrics }: RunStatus,
  highest: ReadonlyMap<string, number>,
  known: ReadonlyMap<string, string>,
  colons: boolean,
): StaleMetrics {
  const stale: StaleMetrics = { keys: [], tags: [] }
  if (status === null || rewinds.length === 0) return stale
  const names = uniqueNames(metrics)
  for (const [i, { metric, step, value, stepMetric }] of metrics.entries()) {
    const key = nameOf(names[i] ?? metric, colons)
    const tag = { key: nameOf(PREFIX + key, colons), value: String(value) }
    // MLflow's steps of a metric with an axis are not the run's.
    const isStale = stepMetric === undefined && (highest.get(key) ?? -1) > step
    if (isStale) stale.keys.push(key)
    if ((isStale || known.has(tag.key)) && known.get(tag.key) !== tag.value) stale.tags.push(tag)
  }
  return stale
}

/** '' if there are no keys. */
export const staleText = (keys: readonly string[], run: string): string =>
  tailsText(keys, run, { name: 'MLflow', backend: 'mlflow', truths: `The tags ${PREFIX}*` })
