/**
 * The ranks of an elastic launch, whose workers come and go while the others keep running. Pure.
 *
 * Horovod renumbers the running workers, and tells only a new one its current rank. So that number may
 * belong to another worker already. Each worker keeps one rank for its life, which no other one ever gets.
 */
import { greatest } from '../../base/extremes.ts'
import type { Origin } from '../../record/index.ts'
import { areOfOtherJobs, type Launch, type Member, type Track } from '../model.ts'
import { roleOf } from './roles.ts'

/**
 * The origin with the rank that the process has in the run. Its world size counts all ranks so far.
 *
 * @param members The processes that have joined before it.
 */
export function withElasticRank(
  origin: Origin,
  members: readonly Member[],
  parent: Member | undefined,
): Origin {
  if (origin.shared === true && parent?.unpack().origin.elastic !== undefined) {
    const { rank, worldSize } = parent.unpack().origin
    return { ...origin, rank, worldSize }
  }
  if (origin.elastic === undefined || origin.inherited !== undefined) return origin
  const isPeer = (one: Origin): boolean =>
    one.elastic === origin.elastic &&
    roleOf(one) === roleOf(origin) &&
    one.follows?.jobs === origin.follows?.jobs
  const peers = members.flatMap((one) => (one.isInherited ? [] : one.unpack().origin)).filter(isPeer)
  const size = greatest(
    peers.map(({ worldSize }) => worldSize),
    origin.worldSize,
  )
  const isTaken = peers.some(({ rank }) => rank === origin.rank)
  return isTaken ? { ...origin, rank: size, worldSize: size + 1 } : { ...origin, worldSize: size }
}

/** Whether the process is a worker of this elastic launch. */
export const isWorkerOf = (launch: Launch, member: Member): boolean =>
  launch.isElastic === true &&
  launch.members[0]?.isInherited === false &&
  launch.members[0].unpack().origin.elastic === member.unpack().origin.elastic &&
  !areOfOtherJobs(launch, member)

/** It has joined an elastic launch after its start, so it has not made the others' first calls. */
export const isLatecomer = ({ launch, rank }: Member): boolean =>
  launch?.isElastic === true && rank !== null && rank.rank >= launch.worldSize

/** No row expects a value of such a process, because it may have joined later or left before. */
export const isTransient = ({ launch, rank }: Member): boolean =>
  rank?.isPool === true || launch?.isElastic === true

/** An elastic worker that has failed or was removed, and whose job has trained on. */
export function wasLeftBehind(member: Member): boolean {
  const { launch, lastTime, clock } = member
  if (launch?.isElastic !== true || !member.hasEnded || member.isChild) return false
  const { tracks, ended } = member.unpack()
  const hasFailed = ended?.departure.exit !== 0
  return launch.members.some((other) => {
    const { tracks: theirs, loggedAt } = other.unpack()
    if (loggedAt + other.clock.offset <= (lastTime ?? -Infinity) + clock.offset) return false
    // Rank 0 may only be evaluating after the others have finished.
    const isAhead = ({ shape, steps }: Track): boolean => (theirs.get(shape)?.steps.top ?? -1) > steps.top
    return hasFailed || tracks.values().some(isAhead)
  })
}
