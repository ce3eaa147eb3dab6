/**
 * Stores the newest rows of all metrics in two arrays. Pure.
 *
 * As objects with three typed arrays each, they would be most of the cost of a snapshot with many metrics,
 * also for the readers that do not need them.
 */
import type { Launch, Metric } from '../model.ts'

export interface NewestTable {
  /** For each metric with a newest row: its ID, step, `n` and room, then its ranks, values and weights. */
  numbers: Float64Array
  launches: (Launch | null)[]
}

const [HEAD, COLUMNS] = [4, 3]

export function packNewest(metrics: readonly Metric[]): NewestTable {
  const kept = metrics.filter(({ newest }) => newest !== null)
  const length = kept.reduce((sum, { newest }) => sum + HEAD + COLUMNS * newest!.ranks.length, 0)
  const numbers = new Float64Array(length)
  let at = 0
  for (const { id, newest } of kept) {
    const { step, n, ranks, values, weights } = newest!
    numbers.set([id, step, n, ranks.length], at)
    at += HEAD
    for (const column of [ranks, values, weights]) {
      numbers.set(column, at)
      at += ranks.length
    }
  }
  return { numbers, launches: kept.map(({ newest }) => newest!.launch) }
}

/** Gives their newest rows back to the metrics with an ID below `count`. */
export function unpackNewest(
  { numbers, launches }: NewestTable,
  metrics: readonly Metric[],
  count: number,
): void {
  for (let i = 0, at = 0; i < launches.length && numbers[at]! < count; i++) {
    const [from, room] = [at + HEAD, numbers[at + 3]!]
    const column = (nth: number): Float64Array => numbers.subarray(from + nth * room, from + (nth + 1) * room)
    metrics[numbers[at]!]!.newest = {
      step: numbers[at + 1]!,
      n: numbers[at + 2]!,
      ranks: column(0),
      values: column(1),
      weights: column(2),
      launch: launches[i]!,
    }
    at = from + COLUMNS * room
  }
}
