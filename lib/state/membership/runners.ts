/** Describes the ranks of a role for the detectors that judge by log times. Pure. */
import { slackOf } from '../../base/cadence.ts'
import type { LoggedRank, LoggedStage } from '../../diagnosis/logged-ranks.ts'
import { pacesOf } from '../../diagnosis/straggler/paces.ts'
import type { LoggedPace } from '../../record/diagnosis.ts'
import { indexAlong, PIPELINE_DIMENSION } from '../../record/mesh.ts'
import { HEIR_AFTER_MS } from '../limits.ts'
import { isAccepted, type Members } from './members.ts'
import type { Member, Role } from '../model.ts'
import type { Pace } from './pace.ts'

/** Metrics that the PyTorch hooks log by themselves. */
export const AUTOMATIC_PREFIX = 'torch/'

export const offsetOf = ({ started, startedAt }: Member): number => started - startedAt

function loggedRankOf(member: Member, pace: Pace): LoggedRank {
  const { instance, soft, lastTime } = member
  const { origin, tracks, admitted } = member.unpack()
  const { rank, role, current } = member.rank!
  const offset = offsetOf(member)
  return {
    instance,
    role: role.name,
    rank,
    host: origin.node,
    isLive: current === member,
    callsLog: [...tracks.keys()].some(({ metrics }) =>
      metrics.some(({ name }) => !name.startsWith(AUTOMATIC_PREFIX)),
    ),
    pace,
    offset,
    ...pace.usual(),
    loggedAt: lastTime! + offset,
    tracks,
    isOnItsWay: soft !== null && soft.logged - soft.lost > admitted,
    isHeard: (now) => soft === null || now - soft.at < HEIR_AFTER_MS * slackOf(origin.worldSize),
  }
}

/**
 * The live ranks, and the ended ones of the newest launch, since fast ranks end first. Pool processes work at
 * their own pace and may idle, so they are left out. Without a mesh, there is one stage.
 */
export function stagesOf(role: Role): LoggedStage[] {
  const stages = new Map<number | null, LoggedRank[]>()
  for (const { current, lives, isPool } of [...role.ranks.values()].sort((a, b) => a.rank - b.rank)) {
    const member =
      current ?? lives.findLast((life) => isAccepted(life) && life.launch === role.newest?.launch)
    const pace = isPool ? null : member?.unpack().pace
    if (member === undefined || pace?.known !== true) continue
    const stage = indexAlong(member.unpack().origin, [PIPELINE_DIMENSION])
    if (!stages.has(stage)) stages.set(stage, [])
    stages.get(stage)!.push(loggedRankOf(member, pace))
  }
  return [...stages.values()]
}

/** The pace of every rank that has a peer. */
export const loggedPacesOf = ({ roles }: Members): LoggedPace[] =>
  [...roles.values()].flatMap((role) => stagesOf(role).flatMap(pacesOf))

/** When any rank last wrote a record, by the aggregator's clock. */
export function lastLoggedAt(members: Members): number {
  let at = 0
  for (const { current } of members.ranksInOrder()) {
    if (current !== null && current.lastTime !== null) at = Math.max(at, current.lastTime + offsetOf(current))
  }
  return at
}
