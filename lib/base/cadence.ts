/**
 * The intervals that grow with a job, since one aggregator pays for every frame and rank. Pure.
 *
 * Agents and the aggregator derive them from the world size, so they agree without a message.
 */
import { FLUSH_MS_MAX, FLUSH_MS_PER_RANK, LARGE_JOB_RANKS } from './limits.ts'

/** How often each rank's records are sent (ms). 0 in a small job, where every interval has its minimum. */
export const flushMsOf = (worldSize: number): number =>
  worldSize > LARGE_JOB_RANKS ? Math.min(FLUSH_MS_MAX, worldSize * FLUSH_MS_PER_RANK) : 0

/** The factor, from 1 to 2, by which heartbeats are rarer and every timeout that waits for them is longer. */
export const slackOf = (worldSize: number): number => Math.max(1, (2 * flushMsOf(worldSize)) / FLUSH_MS_MAX)

/** The least time (ms) between two of the aggregator's commits, ticks, and reports such as `status.json`. */
export function restsOf(worldSize: number): { commitMs: number; tickMs: number; reportMs: number } {
  const flushMs = flushMsOf(worldSize)
  return { commitMs: flushMs / 40, tickMs: flushMs / 4, reportMs: flushMs / 2 }
}
