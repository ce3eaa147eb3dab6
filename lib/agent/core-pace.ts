/**
 * How long the agent waits between two rounds. Pure.
 *
 * In: ranks of the job, what the last round sent, how long after the one before. Out: ms.
 * Invariants: a round is due after DRAIN_BUSY_MS at the least; while little comes, after the interval of the
 * job, which bounds how many batches a second one head gets from all its agents together.
 */
import { flushMsOf, slackOf } from '../base/cadence.ts'
import { least } from '../base/extremes.ts'
import {
  BEAT_INTERVAL_MS, DRAIN_BUSY_MS, DRAIN_INTERVAL_MS, DRAIN_ROUND_BYTES, ROUND_MS_MAX,
} from './limits.ts'
import type { Origin } from '../record/index.ts'

/** Ranks of the job, as the largest of its instances here knows it; an elastic one may have grown. */
export function worldSizeOf(feeds: Iterable<{ origin: Pick<Origin, 'worldSize'> }>): number {
  let most = 0
  for (const { origin } of feeds) most = Math.max(most, origin.worldSize)
  return most
}

/** Each rank's records are one batch of each round: the more ranks, the rarer the rounds. */
export function drainIntervalMs(worldSize: number): number {
  return Math.max(DRAIN_INTERVAL_MS, flushMsOf(worldSize))
}

/** The aggregator waits for each rank as long as its own world size suggests, so the smallest one decides. */
export function heartbeatMs(feeds: readonly { origin: Pick<Origin, 'worldSize' | 'role'> }[]): number {
  const sizes = feeds.flatMap(({ origin }) => origin.role === 'worker' ? origin.worldSize : [])
  const usual = Math.min(ROUND_MS_MAX, Math.max(BEAT_INTERVAL_MS, flushMsOf(worldSizeOf(feeds))))
  return sizes.length === 0 ? usual : usual * slackOf(least(sizes))
}

/** So that the next round finds about DRAIN_ROUND_BYTES, if as much comes as came in the last one. */
export function pauseMs(bytes: number, sinceMs: number, worldSize: number): number {
  const most = drainIntervalMs(worldSize)
  return bytes <= 0 ? most : Math.min(most, Math.max(DRAIN_BUSY_MS, sinceMs * DRAIN_ROUND_BYTES / bytes))
}
