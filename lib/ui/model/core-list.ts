/** The order in which metrics are shown. Pure. */
import type { RunLine } from '../types.ts'
import { sortNaturally } from './core-search.ts'

export const METRIC = 'metric:'
const HIGHER = /acc|reward|return|f1|auc|score|bleu|rouge|iou|recall|precision|r2/i

/** What people look at first comes first: losses, then scores, then the rest, and times and rates last. */
export const inSight = (names: Iterable<string>): string[] => sortNaturally(names, (name) => -weightOf(name))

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
  sortNaturally(counts.keys(), (name) => WEIGHTS * counts.get(name)! - weightOf(name))
