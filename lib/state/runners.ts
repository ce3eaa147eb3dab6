/** Compares the ranks of a role by the times at which they log their steps. Pure. */
import type { LoggedPace } from '../record/diagnosis.ts'
import { indexAlong, PIPELINE_DIMENSION } from '../record/mesh.ts'
import { STRAGGLER_BEHIND_MS, STRAGGLER_RATIO } from './limits.ts'
import { isAccepted, type Members } from './members.ts'
import type { Member, Role } from './model.ts'
import { lower, type Pace } from './pace.ts'

/** Metrics that the PyTorch hooks log by themselves. */
const AUTOMATIC_PREFIX = 'torch/'

/** A rank that has logged enough steps to be judged. */
export interface Runner {
  rank: number
  member: Member
  pace: Pace
  /** The aggregator's clock minus the node's, ms. */
  offset: number
  /** Usual time of one step, and between two records, ms. */
  stepMs: number
  pauseMs: number
}

export const offsetOf = ({ started, origin }: Member): number => started - origin.startedAt

export const isLive = ({ member }: Runner): boolean => member.rank!.current === member

/** False if it has only automatic metrics, whose steps may be numbered differently from the script's. */
export const callsLog = ({ member }: Runner): boolean =>
  [...member.tracks.keys()].some(({ metrics }) =>
    metrics.some(({ name }) => !name.startsWith(AUTOMATIC_PREFIX)),
  )

/**
 * In order of rank: the live ones, and the ended ones of the newest launch, since fast ranks end first.
 * Pool processes work at their own pace and may idle, so they are left out.
 */
export function runnersOf(role: Role): Runner[] {
  const runners: Runner[] = []
  for (const { rank, current, lives, isPool } of role.ranks.values()) {
    const member =
      current ?? lives.findLast((life) => isAccepted(life) && life.launch === role.newest?.launch)
    if (isPool || member?.pace?.known !== true) continue
    runners.push({ rank, member, pace: member.pace, offset: offsetOf(member), ...member.pace.usual() })
  }
  return runners.sort((a, b) => a.rank - b.rank)
}

/** Pipeline stages do different work, and log a step at different times. Without a mesh, one group. */
export function stagesOf(runners: readonly Runner[]): Runner[][] {
  const stages = new Map<number | null, Runner[]>()
  for (const runner of runners) {
    const stage = indexAlong(runner.member.origin, [PIPELINE_DIMENSION])
    if (!stages.has(stage)) stages.set(stage, [])
    stages.get(stage)!.push(runner)
  }
  return [...stages.values()]
}

/** The pace of every rank that has a peer. */
export const loggedPacesOf = ({ roles }: Members): LoggedPace[] =>
  [...roles.values()].flatMap((role) => stagesOf(runnersOf(role)).flatMap(pacesOf))

/** For the runners of one stage, in their order. */
export function pacesOf(runners: readonly Runner[]): LoggedPace[] {
  if (runners.length < 2) return []
  const usualMs = lower(runners.map(({ stepMs }) => stepMs))
  const front = -lower(runners.map(({ pace }) => -pace.top))
  const lastAt = lower(runners.map(({ pace, offset }) => pace.topAt + offset))
  const usualCallMs = new Map<object, number>()
  const hasSlowCalls = (runner: Runner): boolean => {
    // Without `step=`, every call is a step, so a rank that makes extra calls only seems to be faster.
    const shape = runner.pace.commonestShape()
    if (shape === undefined) return false
    const callMs = ({ pace, stepMs }: Runner): number => stepMs * pace.stepsPerRecord(shape)
    if (!usualCallMs.has(shape)) {
      const alike = runners.map(callMs).filter(Number.isFinite)
      usualCallMs.set(shape, alike.length < 2 ? 0 : lower(alike))
    }
    return callMs(runner) > STRAGGLER_RATIO * usualCallMs.get(shape)!
  }
  return runners.map((runner) => {
    const { rank, member, pace, stepMs, offset } = runner
    const { slowSince, steps, ms } = pace.slowStretch(usualMs, stepMs)
    const lostMs = ms - steps * usualMs
    const laterMs = pace.topAt + offset - lastAt
    // One that ended early may have been in a part of training that is slower for all.
    const trails = pace.top < front && (isLive(runner) || laterMs > -STRAGGLER_BEHIND_MS)
    const endedLast = pace.top === front && Math.min(laterMs, lostMs) >= STRAGGLER_BEHIND_MS
    const isLate = endedLast || (trails && (front - pace.top) * stepMs >= STRAGGLER_BEHIND_MS)
    return {
      instance: member.instance,
      role: member.rank!.role.name,
      rank,
      host: member.origin.node,
      isLive: isLive(runner),
      isBehind: isLate && stepMs > STRAGGLER_RATIO * usualMs && hasSlowCalls(runner),
      stepMs,
      usualMs,
      slowSince,
      meanMs: ms / steps,
      lostMs: Math.max(0, lostMs),
    }
  })
}
