/**
 * The status and end time of a run, and the state of each of its roles. Pure.
 *
 * Invariant: a job with another role changes neither the status nor the end time of the main role, while it
 * runs or afterwards.
 */
import { withoutAborted } from '../record/aborted.ts'
import { DEFAULT_ROLE, type Origin } from '../record/index.ts'
import type { RoleStatus } from '../record/run-status.ts'
import { runVerdict, withoutExitsOf, type RoleFacts, type RunVerdict } from '../session/core-roles.ts'
import type { FinalStatus } from '../session/core-status.ts'
import type { State } from './index.ts'
import { largestWorldSizeOf } from './membership/launch-views.ts'
import { isInherited } from './membership/members.ts'
import type { Member } from './model.ts'
import { compareRoles, roleOf, worldSizeOf } from './membership/roles.ts'
import { withdrawnIn } from './membership/withdrawn.ts'
import { endFacts } from './session-facts.ts'
import { requestedStopOf } from './stops.ts'

export interface Outcome extends RunVerdict {
  /** How the main role ended, if other roles have outlasted it or joined afterwards; else null. */
  settled: { status: FinalStatus; endedAt: number } | null
}

export function outcomeOf(state: State): Outcome {
  const isMain = mainTest(state)
  const verdict = runVerdict(roleFacts(state, isMain))
  const failed = withoutAborted(verdict.failed, state.findings.list())
  return { ...verdict, failed, settled: settledOf(state, verdict.status, isMain) }
}

type MainTest = (origin: Origin) => boolean

/** A supervisor without `--role` is of another role if all workers of its job are. */
export function mainTest(state: State): MainTest {
  const { roster } = state
  const main = roster.mainRoles()
  const jobs = new Map<string, boolean>()
  for (const member of roster.roles.size > main.length ? roster.own() : []) {
    const { origin } = member.unpack()
    if (origin.role !== 'worker') continue
    jobs.set(origin.meeting, jobs.get(origin.meeting) === true || roster.isMain(origin, main))
  }
  const withdrawn = new Set(withdrawnIn(state).map(({ instance }) => instance))
  return (origin) =>
    roster.isMain(origin, main) &&
    !withdrawn.has(origin.instance) &&
    (origin.role === 'worker' || origin.meeting === roster.creator || jobs.get(origin.meeting) !== false)
}

function roleFacts(state: State, isMain: MainTest): RoleFacts[] {
  const { roles, recent } = state.roster
  const main = state.roster.mainRoles().map(({ name }) => name)
  const supervisors = recent.map((one) => one.unpack().origin).filter(({ role }) => role === 'supervisor')
  // The main role may have failed before any of its ranks could log.
  if (main.length === 0) main.push(roleOf(supervisors.find(isMain) ?? {}))
  const visitors = supervisors.filter((one) => !isMain(one)).map(roleOf)
  const names = [...new Set([...main, ...state.roster.ownRoles().map(({ name }) => name), ...visitors])]
  const pooled = new Set(recent.filter(({ rank }) => rank?.isPool).map(({ instance }) => instance))
  const isPool = ({ instance }: { instance: string }): boolean => pooled.has(instance)
  const crashes = state.findings.list().flatMap(({ failure }) => failure ?? [])
  const all = names.map((role): RoleFacts => {
    const isOwn = (origin: Origin): boolean =>
      origin.role === 'worker'
        ? roleOf(origin) === role
        : isMain(origin)
          ? main.includes(role)
          : roleOf(origin) === role && !main.includes(role)
    const facts = endFacts(state, isOwn)
    const known = roles.get(role)
    return {
      ...facts,
      role,
      crashes: crashes.filter((one) => (one.role ?? DEFAULT_ROLE) === role),
      isMain: main.includes(role),
      requestedStop: requestedStopOf(state, isOwn),
      worldSize: known === undefined ? 0 : worldSizeOf(known),
      members: facts.members.filter((one) => !isPool(one)),
      pool: facts.members.filter(isPool),
    }
  })
  if (all.length === 1) return all
  const everyone = all.flatMap(({ members, pool }) => [...members, ...pool])
  return all.map((facts, place) => {
    const own = new Set([...facts.members, ...facts.pool])
    const seen = withoutExitsOf(
      facts.seen,
      everyone.filter((one) => !own.has(one)),
    )
    // A worker that died before it could log has no known role, and is listed once.
    const strays = new Set(facts.isMain && place > 0 ? withoutExitsOf(seen, everyone) : [])
    return { ...facts, seen: seen.filter((one) => one.event.type !== 'worker-exit' || !strays.has(one)) }
  })
}

/** By the aggregator's clock; infinite while the process lives. */
export const endTimeOf = (one: Member): number => (one.unpack().ended?.at ?? Infinity) + one.clock.offset

function settledOf(state: State, status: FinalStatus, isMain: MainTest): Outcome['settled'] {
  const owners = state.roster.own().filter((one) => one.unpack().origin.role !== 'agent')
  const main = owners.filter((one) => isMain(one.unpack().origin))
  const newest = main.at(-1)?.index ?? -1
  const { ends } = state.roster
  const first = ends.find(({ members }) => members > newest)
  const end = ends.findLast(({ members }) => members === first?.members)
  const isVisited = end !== undefined && (owners.at(-1)?.index ?? -1) >= end.members
  // Between the start of an aggregator and the first join, nobody knows which role has come.
  if (end !== undefined && (isVisited || state.session['state'] !== 'ended')) {
    return { status, endedAt: end.at }
  }
  if (main.length === 0 || main.length === owners.length) return null
  if (main.some((one) => one.unpack().ended === null)) return null
  const endedAt = Math.round(main.reduce((last, member) => Math.max(last, endTimeOf(member)), 0))
  const isOutlasted = owners.some((one) => !isMain(one.unpack().origin) && endTimeOf(one) > endedAt + 1)
  // Ranks that are missing may still join.
  const isOpen = state.session['state'] === 'live' && (status === 'partial' || status === 'lost')
  return isOutlasted && !isOpen ? { status, endedAt } : null
}

/** `roles` of the status; empty for a run that has only fixed ranks of the default role. */
export function roleViews(state: State, { statuses }: RunVerdict): RoleStatus[] {
  const main = state.roster.mainRoles()
  const views = state.roster
    .ownRoles()
    .map((role): RoleStatus => {
      const ranks = [...role.ranks.values()].filter(({ lives }) => !lives.every(isInherited))
      const live = ranks.filter(({ current }) => current !== null).length
      const pool = ranks.filter(({ isPool }) => isPool).length
      const size = largestWorldSizeOf(role, state.timeline)
      const joined = ranks.filter(({ isPool, rank }) => !isPool && rank < size).length
      return {
        role: role.name,
        main: main.includes(role),
        ranks: size,
        joined,
        pool,
        live,
        status: live > 0 ? null : (statuses.get(role.name) ?? null),
      }
    })
    .sort((a, b) => Number(b.main) - Number(a.main) || compareRoles(a.role, b.role))
  return views.every(({ role, pool }) => role === DEFAULT_ROLE && pool === 0) ? [] : views
}
