/** Compares the ranks of a stage by the times at which they log their steps. Pure. */
import { greatest, least } from '../../base/extremes.ts'
import type { LoggedPace } from '../../record/diagnosis.ts'
import type { LoggedRank, LoggedStage } from '../logged-ranks.ts'
import { lowerMedian } from './compare.ts'
import { BEHIND_MS, LATE_MS_MIN, LATE_STEPS_MIN, LOCKSTEP_MIN, LOGGED_RATIO } from './limits.ts'

/** Without synchronization, a slow rank falls behind: its steps take longer than those of the others. */
export function pacesOf(stage: LoggedStage): LoggedPace[] {
  if (stage.length < 2) return []
  const usualMs = lowerMedian(stage.map(({ stepMs }) => stepMs))
  const front = -lowerMedian(stage.map(({ pace }) => -pace.top))
  const lastAt = lowerMedian(stage.map(({ pace, offset }) => pace.topAt + offset))
  const usualCallMs = new Map<object, number>()
  const hasSlowCalls = (one: LoggedRank): boolean => {
    // Without `step=`, every call is a step, so a rank that makes extra calls only seems to be faster.
    const shape = one.pace.commonestShape()
    if (shape === undefined) return false
    const callMs = ({ pace, stepMs }: LoggedRank): number => stepMs * pace.stepsPerRecord(shape)
    if (!usualCallMs.has(shape)) {
      const alike = stage.map(callMs).filter(Number.isFinite)
      usualCallMs.set(shape, alike.length < 2 ? 0 : lowerMedian(alike))
    }
    return callMs(one) > LOGGED_RATIO * usualCallMs.get(shape)!
  }
  return stage.map((one) => {
    const { instance, role, rank, host, isLive, pace, stepMs, offset } = one
    const { slowSince, steps, ms } = pace.slowStretch(usualMs, stepMs)
    const lostMs = ms - steps * usualMs
    const laterMs = pace.topAt + offset - lastAt
    // One that ended early may have been in a part of training that is slower for all.
    const trails = pace.top < front && (isLive || laterMs > -BEHIND_MS)
    const endedLast = pace.top === front && Math.min(laterMs, lostMs) >= BEHIND_MS
    const isLate = endedLast || (trails && (front - pace.top) * stepMs >= BEHIND_MS)
    const isBehind = isLate && stepMs > LOGGED_RATIO * usualMs && hasSlowCalls(one)
    const figures = { stepMs, usualMs, slowSince, meanMs: ms / steps, lostMs: Math.max(0, lostMs) }
    return { instance, role, rank, host, isLive, isBehind, ...figures }
  })
}

export interface LateRank {
  rank: number
  /** By how much it usually logs a step after the others. */
  lateMs: number
  ratio: number
}

/**
 * With synchronization, all steps take the same time, and a slow rank logs each of them later than others.
 * That means something only in lockstep: ranks that run freely differ by when they began.
 */
export function lateRanksOf(stage: LoggedStage): LateRank[] {
  const logging = stage.filter(({ isLive, callsLog }) => isLive && callsLog)
  if (logging.length < 2 || !inLockstep(logging)) return []
  const usualMs = lowerMedian(logging.map(({ stepMs }) => stepMs))
  return latenessOf(logging)
    .map((lateMs, i) => ({ rank: logging[i]!.rank, lateMs, ratio: usualMs / (usualMs - lateMs) }))
    .filter(({ lateMs, ratio }) => lateMs >= LATE_MS_MIN && lateMs < usualMs && ratio > LOGGED_RATIO)
}

/** For long enough, and still no rank is ahead. */
function inLockstep(ranks: LoggedStage): boolean {
  const tops = ranks.map(({ pace }) => pace.top)
  const together = greatest(tops) - least(tops) <= 2
  return together && ranks.every(({ pace }) => pace.length >= LOCKSTEP_MIN)
}

/** For each rank, and 0 where it cannot be told. */
function latenessOf(ranks: LoggedStage): number[] {
  const lates: number[][] = ranks.map(() => [])
  const typical = ranks.toSorted((a, b) => a.pace.top - b.pace.top)[(ranks.length - 1) >> 1]!
  for (const step of typical.pace.newest()) {
    const times = ranks.map(({ pace, offset }) => pace.timeOf(step) + offset)
    const known = times.filter((time) => !Number.isNaN(time))
    if (2 * known.length < ranks.length || known.length < 2) continue
    const middle = lowerMedian(known)
    for (const [i, time] of times.entries()) if (!Number.isNaN(time)) lates[i]!.push(time - middle)
  }
  return lates.map((list) => (list.length < LATE_STEPS_MIN ? 0 : lowerMedian(list)))
}
