/** Finds ranks that have stopped logging, in a job whose probes see no process group. Pure. */
import { greatest, least } from '../../base/extremes.ts'
import type { LoggedRank, LoggedStage } from '../logged-ranks.ts'
import { ALL_SILENT_MS, SILENT_MS, SILENT_PAUSES } from './limits.ts'

export interface Silence {
  /** In ascending order. Null: all ranks have stopped. */
  ranks: number[] | null
  sinceStep: number
  forMs: number
  /** The highest step of the other ranks. */
  others: number | null
}

/**
 * A rank is named only if another rank has logged a step that it lacks, since one that waits is silent too.
 * Otherwise this may as well be an evaluation, so it takes longer, and a probe that shows work rules it out.
 *
 * @param woke When the aggregator began to listen.
 * @param workedAt By rank, when its probe last showed work.
 */
export function silenceOf(
  stages: readonly LoggedStage[],
  { now, woke }: { now: number; woke: number },
  workedAt: ReadonlyMap<number, number> = new Map(),
): Silence | null {
  const heardStages = stages.map((stage) => stage.filter((one) => one.isLive && one.isHeard(now)))
  const heard = heardStages.flat()
  const silentMs = ({ loggedAt }: LoggedRank): number => now - Math.max(loggedAt, woke)
  const stopped = new Set(
    heard.filter(
      (one) => silentMs(one) > Math.max(SILENT_MS, SILENT_PAUSES * one.pauseMs) && !one.isOnItsWay,
    ),
  )
  if (stopped.size === 0) return null
  const isIdle = (rank: number): boolean => now - (workedAt.get(rank) ?? -Infinity) > SILENT_MS
  const behind = heardStages.flatMap(lackingSteps).filter((one) => stopped.has(one) && isIdle(one.rank))
  const named = behind.length > 0 ? behind : heard
  const sinceStep = least(named.map(({ pace }) => pace.top))
  const forMs = Math.round(greatest(named.map(silentMs)))
  if (behind.length > 0 && behind.length < heard.length) {
    const others = greatest(heard.map(({ pace }) => pace.top))
    return { ranks: behind.map(({ rank }) => rank).sort((a, b) => a - b), sinceStep, forMs, others }
  }
  if (stopped.size < heard.length || forMs < ALL_SILENT_MS || ![...workedAt.keys()].every(isIdle)) return null
  return { ranks: null, sinceStep, forMs, others: null }
}

/** Those whose next record was due at a step at which another rank has logged the same metrics. */
function lackingSteps(stage: LoggedStage): LoggedRank[] {
  return [stage.filter((one) => one.callsLog), stage.filter((one) => !one.callsLog)].flatMap((alike) => {
    const fronts = new Map<object, number>()
    for (const { tracks } of alike) {
      for (const [shape, { progress }] of tracks)
        fronts.set(shape, Math.max(progress, fronts.get(shape) ?? -1))
    }
    return alike.filter(({ tracks, pace, pauseMs, stepMs }) => {
      const due = pace.top + Math.max(1, Math.round(pauseMs / stepMs) || 1)
      return [...tracks.keys()].some((shape) => fronts.get(shape)! >= due)
    })
  })
}
