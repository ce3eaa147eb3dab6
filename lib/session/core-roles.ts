/**
 * How a run with roles ended. Pure.
 *
 * In: the end facts of each role. Out: one verdict.
 * Invariant: only the main roles decide the status. Failures of other roles, and of pool processes that
 * others have outlasted, are listed as tolerated.
 */
import { DEFAULT_ROLE, type SupervisorEvent } from '../record/index.ts'
import type { Failure } from '../record/run-status.ts'
import { ON_REQUEST, type RequestedStop } from '../record/stop.ts'
import { Ends, isFailure, type EndFacts, type MemberEnd, type Seen } from './core-ends.ts'
import { finalStatus, type FinalStatus, type Verdict } from './core-status.ts'

/** `members` are those with a fixed rank. */
export interface RoleFacts extends EndFacts {
  role: string
  isMain: boolean
  pool: readonly MemberEnd[]
  requestedStop?: RequestedStop | undefined
}

export interface RunVerdict extends Verdict {
  requestedStop: RequestedStop | undefined
  /** By role. */
  statuses: Map<string, FinalStatus>
}

/** Of several main roles, the first of these that any has is the run's status. */
const SEVERITY: readonly FinalStatus[] = ['preempted', 'failed', 'killed', 'lost', 'partial', 'finished']
/** As a shell reports a child that a signal ended. */
const SIGNAL_EXITS: Readonly<Record<string, number>> = {
  SIGABRT: 134,
  SIGKILL: 137,
  SIGSEGV: 139,
  SIGTERM: 143,
}

export const worstStatus = (statuses: readonly (FinalStatus | undefined)[]): FinalStatus | undefined =>
  SEVERITY.find((status) => statuses.includes(status))

/** At least one role must be a main role. */
export function runVerdict(roles: readonly RoleFacts[]): RunVerdict {
  const parts = roles.map((facts) => {
    const { deciding, dropouts } = divided(facts)
    const own = finalStatus(deciding)
    const tolerated = [...(facts.isMain ? [] : own.failed), ...dropouts]
    return { facts, deciding, own, tolerated }
  })
  const tolerated = parts.flatMap((part) => part.tolerated)
  const statuses = new Map(
    parts.map(({ facts, deciding, own }) => {
      const seen = facts.isMain ? excused(deciding.seen, tolerated) : deciding.seen
      return [facts.role, seen === deciding.seen ? own.status : finalStatus({ ...deciding, seen }).status]
    }),
  )
  const main = parts.filter(({ facts }) => facts.isMain)
  const failed = parts.flatMap(({ facts: { role, isMain }, own, tolerated }) =>
    [...(isMain ? own.failed : []), ...tolerated.map((one) => ({ ...one, tolerated: true as const }))].map(
      (one) => (role === DEFAULT_ROLE ? one : { ...one, role }),
    ),
  )
  const isMixed = parts.length > 1 || tolerated.length > 0
  const worst = worstStatus(main.map(({ facts }) => statuses.get(facts.role)))!
  const [requestedStop] = main.flatMap(({ facts }) => facts.requestedStop ?? [])
  for (const [role, status] of statuses)
    statuses.set(role, afterStop(status, roles.find((one) => one.role === role)?.requestedStop))
  return {
    status: afterStop(worst, requestedStop),
    requestedStop,
    failed: isMixed ? failed.sort((a, b) => a.at - b.at) : failed,
    stopped: main[0]!.own.stopped,
    statuses,
  }
}

/** Ranks that stop on request exit with 0, although their work is not done. */
function afterStop(status: FinalStatus, stop: RequestedStop | undefined): FinalStatus {
  if (stop === undefined || status === 'failed' || status === 'preempted') return status
  return stop.reason === ON_REQUEST ? 'killed' : 'preempted'
}

/** Who decides how the role ended, and the failures of pool processes that do not. */
function divided(facts: RoleFacts): { deciding: EndFacts; dropouts: Failure[] } {
  const { members, pool } = facts
  if (pool.length === 0) return { deciding: facts, dropouts: [] }
  const seen = withoutExitsOf(facts.seen, members)
  const all: EndFacts = { ...facts, seen, members: pool, worldSize: Infinity, isPool: true }
  const ends = new Ends(all)
  const pids = new Set(pool.map(processOf))
  const dropouts = finalStatus(all).failed.filter((one) => pids.has(processOf(one)))
  if (members.length > 0) return { deciding: { ...facts, seen: withoutExitsOf(facts.seen, pool) }, dropouts }
  const well = pool.filter((member) => ends.well(member))
  if (well.length > 0) {
    return { deciding: asGroup({ ...facts, seen: withoutExitsOf(facts.seen, pool) }, well), dropouts }
  }
  // Until the last one has failed, another can still do the work.
  const live = pool.filter(({ state }) => state === 'live')
  if (live.length > 0) {
    return { deciding: asGroup({ ...facts, seen: withoutExitsOf(facts.seen, pool) }, live), dropouts }
  }
  const worldSize = pool.reduce((size, { rank }) => Math.max(size, rank + 1), 0)
  const deciding = { ...facts, members: pool, worldSize }
  // An unknown exit status does not fail the pool, but it shows in the run's status only for a main role.
  if (facts.isMain) return { deciding, dropouts: [] }
  const listed = new Set(finalStatus(deciding).failed.map(processOf))
  return { deciding, dropouts: dropouts.filter((one) => !listed.has(processOf(one))) }
}

const processOf = ({ host, pid }: { host: string; pid: number }): string => `${host} ${pid}`

const asGroup = (facts: EndFacts, members: readonly MemberEnd[]): EndFacts => ({
  ...facts,
  worldSize: members.length,
  members: members.map((member, rank) => ({ ...member, rank })),
})

/** Drops what a supervisor reported about the exits of these processes. */
export function withoutExitsOf(seen: readonly Seen[], members: readonly MemberEnd[]): readonly Seen[] {
  const pids = new Set(members.map(processOf))
  return seen.filter(({ host, event }) => event.type !== 'worker-exit' || !pids.has(`${host} ${event.pid}`))
}

/** A launch script that only passes on the exit status of a tolerated failure has not failed itself. */
function excused(seen: readonly Seen[], tolerated: readonly Failure[]): readonly Seen[] {
  const isCutShort = seen.some(
    ({ event }) => event.type === 'signal' || (event.type === 'worker-exit' && event.stopped),
  )
  if (tolerated.length === 0 || isCutShort) return seen
  const isPassedOn = (event: SupervisorEvent): boolean =>
    event.type === 'command-exit' &&
    isFailure(event) &&
    event.exit !== null &&
    event.reported !== true &&
    tolerated.some(({ exit, signal }) => event.exit === (exit ?? SIGNAL_EXITS[signal ?? '']))
  return seen.map((one) =>
    isPassedOn(one.event) ? { ...one, event: { type: 'command-exit', exit: 0, signal: null } } : one,
  )
}
