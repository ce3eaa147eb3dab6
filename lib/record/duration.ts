/** How long a run's jobs have worked. A resumed run also spends time in the queue, between its jobs. */
import type { RunStatus } from './run-status.ts'

/** From the start of a process to its last sign of life, in ms since the epoch. */
export type Lifetime = readonly [from: number, to: number]

/** Ascending and disjoint. They cover the same time. */
export function mergedLifetimes(lifetimes: readonly Lifetime[]): Lifetime[] {
  const merged: [number, number][] = []
  for (const [from, to] of lifetimes.toSorted((a, b) => a[0] - b[0])) {
    const last = merged.at(-1)
    if (last === undefined || from > last[1]) merged.push([from, Math.max(from, to)])
    else last[1] = Math.max(last[1], to)
  }
  return merged
}

/** The time before `until` in which no process ran, although one had run and another would. */
export function gapsBetween(lifetimes: readonly Lifetime[], until: number): number {
  const merged = mergedLifetimes(lifetimes).filter(([from]) => from <= until)
  return merged.slice(1).reduce((gaps, [from], i) => gaps + (from - merged[i]![1]), 0)
}

/** The run's duration in ms at the time `until`. */
export const durationAt = (status: Pick<RunStatus, 'startedAt' | 'queuedMs'>, until: number): number =>
  Math.max(0, until - status.startedAt - (status.queuedMs ?? 0))
