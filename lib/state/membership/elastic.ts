/**
 * The ranks of an elastic launch, whose workers come and go while the others keep running. Pure.
 *
 * Horovod renumbers the running workers, and tells only a new one its current rank. So that number may
 * belong to another worker already. Each worker keeps one rank for its life, which no other one ever gets.
 */
import { greatest } from '../../base/extremes.ts'
import type { Origin } from '../../record/index.ts'
import { areOfOtherJobs, type Launch, type Member } from '../model.ts'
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
