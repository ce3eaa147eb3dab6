/** How long a run's jobs have worked. A resumed run also spends time in the queue, between its jobs. */
import type { RunStatus } from './run-status.ts'

/** From the start of a process to its last sign of life, in ms since the epoch. */
export type Lifetime = readonly [from: number, to: number]

/** The time before `until` in which no process ran, although one had run and another would. */
export function gapsBetween(lifetimes: readonly Lifetime[], until: number): number {
  let gaps = 0
  let reached: number | undefined
  for (const [from, to] of lifetimes.toSorted((a, b) => a[0] - b[0])) {
    if (from > until) break
    gaps += Math.max(0, from - (reached ?? from))
    reached = Math.max(reached ?? from, from, to)
  }
  return gaps
}

/** The run's duration in ms at the time `until`. */
export const durationAt = (status: Pick<RunStatus, 'startedAt' | 'queuedMs'>, until: number): number =>
  Math.max(0, until - status.startedAt - (status.queuedMs ?? 0))
