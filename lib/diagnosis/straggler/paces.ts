/** Compares the ranks of a stage by the times at which they log their steps. Pure. */
import type { LoggedPace } from '../../record/diagnosis.ts'
import type { LoggedRank, LoggedStage } from '../logged-ranks.ts'
import { lowerMedian } from './compare.ts'
import { BEHIND_MS, LOGGED_RATIO } from './limits.ts'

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
