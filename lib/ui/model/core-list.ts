/** The order in which metrics are shown. Pure. */
import { scriptFirst } from '../../reader/core-metric-order.ts'
import type { RunLine } from '../types.ts'
import { sortNaturally } from './core-search.ts'

export const METRIC = 'metric:'
const HIGHER = /acc|reward|return|f1|auc|score|bleu|rouge|iou|recall|precision|r2/i

/** Losses, then scores, then the rest, then times and rates. Automatic metrics follow the script's. */
export const inSight = (names: Iterable<string>): string[] =>
  scriptFirst(sortNaturally(names, (name) => -weightOf(name)))

const WEIGHTS = 4

const weightOf = (name: string): number =>
  /loss/i.test(name)
    ? 0
    : HIGHER.test(name)
      ? 1
      : /(^|\W)(time|lr|learning_rate|epoch)(\W|$)|_m?s$/i.test(name)
        ? 3
        : 2

/** Metrics that most runs have: the columns of the list. */
export function commonMetrics(runs: readonly RunLine[], most: number): string[] {
  const counts = new Map<string, number>()
  for (const { metrics } of runs) {
    for (const { metric } of metrics) counts.set(metric, (counts.get(metric) ?? 0) + 1)
  }
  return mostCommonFirst(counts).slice(0, most)
}

/** `counts`: how many runs have each metric. */
export const mostCommonFirst = (counts: ReadonlyMap<string, number>): string[] =>
  scriptFirst(sortNaturally(counts.keys(), (name) => WEIGHTS * counts.get(name)! - weightOf(name)))
