/** What the state says to the session: may it drain, how did it end, what did init() ask for. Pure. */
import { greatest, least } from '../base/extremes.ts'
import { parseHost } from '../rank/index.ts'
import type { Bodies, Origin } from '../record/index.ts'
import type { EndFacts } from '../session/core-ends.ts'
import type { DrainFacts } from '../session/core-session.ts'
import { choicesIn, mergeChoices, optOutListsOf, type TrackerChoices } from '../record/destination.ts'
import { asksForName, openOf } from './membership/archive-summary.ts'
import { isInherited } from './membership/members.ts'
import type { State } from './index.ts'
import type { Member, Role } from './model.ts'
import { worldSizeOf } from './membership/roles.ts'
import type { MemberView } from './types.ts'
import { memberEnd, seenOf } from './views.ts'

type FromEntries =
  Omit<DrainFacts, 'now' | 'openedAt' | 'lastChangeAt' | 'wide' | 'closing' | 'helloAt'>

/**
 * The part of DrainFacts that the applied entries tell; null while somebody lives, and no run drains. Whose
 * node was last heard of before `silentBefore` counts as gone: what it still has comes by `sync`.
 */
export function drainFacts(state: State, silentBefore = -Infinity): FromEntries | null {
  if (state.roster.someoneLives(silentBefore)) return null
  const { awaitsSupervisor } = state.present
  const first = Math.max(state.present.first, firstOfResumedJob(state))
  // Whoever took part before the run was taken up again tells nothing of who is still to come.
  const { workers, supervisors } = byRole(
    state.members().filter(({ instance }) =>
    state.roster.get(instance)!.index >= first))
  const over = new Map(state.events.filter(({ event }) => event['type'] === 'command-exit')
    .map(({ instance, event }) => [instance, event['patienceMs']]))
  const patienceMs = supervisors.map((one) => over.get(one.instance)).find((ms) => typeof ms === 'number')
  const joins = [...workers, ...supervisors].map((view) => view.joinedAt)
  return {
    ...attendance(state, workers, supervisors),
    supervised: awaitsSupervisor,
    supervisors: supervisors.length,
    supervisorsExpected: expected(supervisors),
    supervisorsEndedAt: greatest(supervisors.map(({ ended }) => ended?.at ?? -Infinity)),
    commandsOver: supervisors.every(({ instance, end }) => end !== null || over.has(instance)),
    ...patienceMs !== undefined && { patienceMs },
    firstJoinAt: joins.length === 0 ? null : least(joins),
  }
}

/**
 * Where a job begins that has resumed the ended run, which no supervisor tells for an unwrapped one. 0 if
 * none has: late ranks of the ended job do not wait for those that have come and gone.
 */
function firstOfResumedJob({ roster }: State): number {
  const first = roster.ends.at(-1)?.members ?? 0
  const earlierJobs = new Map<Role | undefined, number>()
  for (const { index, rank, job } of roster.recent) {
    const earlier = earlierJobs.get(rank?.role) ?? 0
    if (job === null || job <= earlier) continue
    if (index >= first) return first
    earlierJobs.set(rank?.role, job)
  }
  return 0
}

/** Sums over the roles that take part now. A pool is complete with whoever has come. */
function attendance(
  { roster }: State, workers: readonly MemberView[], supervisors: readonly MemberView[],
): Pick<DrainFacts, 'worldSize' | 'joinedRanks'> {
  const ranks = new Set(workers.map(({ instance }) => roster.get(instance)!.rank!))
  if (ranks.size === 0) {
    const isVisit = supervisors.length > 0 && !supervisors.some(({ origin }) => roster.isMain(origin))
    return { worldSize: isVisit ? 0 : roster.worldSize(), joinedRanks: 0 }
  }
  const fixed = new Map<Role, number>()
  for (const { role, isPool } of ranks) if (!isPool) fixed.set(role, (fixed.get(role) ?? 0) + 1)
  let missing = 0
  for (const [role, joined] of fixed) missing += Math.max(0, worldSizeOf(role) - joined)
  return { worldSize: ranks.size + missing, joinedRanks: ranks.size }
}

/** How many this job has, as far as they know. */
const expected = (supervisors: readonly MemberView[]): number =>
  greatest(supervisors.map(({ origin }) => origin.supervisors ?? 1), 1)

/** Hosts that may lead other nodes to the head, as the members' own environments say. */
export function headNames(state: State): Set<string> {
  const names = new Set<string>()
  let head: string | undefined
  for (const member of state.roster.own()) {
    const { origin } = member.unpack()
    const named = origin.head === undefined || origin.head === head ? null : parseHost(head = origin.head)
    if (named !== null) names.add(named.host)
    for (const name of origin.candidates ?? []) names.add(name)
  }
  return names
}

/** `isOwn`: selects the workers and supervisors of one role. */
export function endFacts(state: State, isOwn: (origin: Origin) => boolean = () => true): EndFacts {
  const views = state.members().filter(({ origin }) => isOwn(origin))
  const { workers, supervisors } = byRole(views)
  const reporters = new Set(state.events.map(({ instance }) => instance))
  const origins = new Map(views.filter(({ instance }) => reporters.has(instance))
    .map((view) => [view.instance, view.origin]))
  const present = supervisors
    .filter(({ instance }) => state.roster.get(instance)!.index >= state.present.first)
  // A child says nothing of how its rank ended: pools are stopped, data loaders killed.
  const own = workers.filter(({ origin }) => origin.shared !== true)
  const archived = state.archives.summaries.flatMap(({ failures }) => failures)
    .filter(({ origin }) => isOwn(origin))
  return {
    worldSize: state.worldSize(), supervisors: expected(present.length > 0 ? present : supervisors.slice(-1)),
    members: archived.map(({ end }) => end).concat(own.map(memberEnd)), seen: seenOf(state.events, origins),
    companions: workers.flatMap(({ origin, rank }) => origin.companion === true ? rank : []),
  }
}

/** A rank of a peer that is in its node's own run. The key belongs to the run of the head that it missed. */
function isWithoutHead(member: Member): boolean {
  const { job, meeting } = member.unpack().origin
  return job === meeting
}

/** What the first worker asked for that asked for anything; null while none did. `seen`: opens looked at. */
export function askedByInit(state: State): { seen: number; asked: Bodies['open'] | null } {
  const { summaries } = state.archives
  const opened = state.roster.recent.filter((one) => one.rank !== null && one.unpack().open !== null)
  const asking = opened.filter((one) => asksForName(one.unpack().open))
  const asker = asking.find((one) => !isWithoutHead(one)) ?? asking[0]
  const { key, ...named } = asker === undefined ? {} : openOf(asker)
  const open = key === undefined || (asker && isWithoutHead(asker)) ? named : { ...named, key }
  const recent = asker && { index: asker.index, open }
  const askers = [recent, ...summaries.map(({ asked }) => asked)]
  const [first] = askers.flatMap((one) => one ?? []).sort((a, b) => a.index - b.index)
  const seen = summaries.reduce((sum, { opens }) => sum + opens, opened.length)
  return { seen, asked: (first?.open ?? null) as Bodies['open'] | null }
}

/** The IDs by which the drop-ins of the newest ranks know the run. */
export const aliasesOf = ({ roster }: State): string[] =>
  roster.recent.flatMap((member) => {
    const alias = member.unpack().open?.['alias']
    return typeof alias === 'string' && !isInherited(member) ? [alias] : []
  })

/** What the newest rank that logs through the wandb drop-in has said of it. */
export function dropInField({ roster }: State): Pick<Bodies['open'], 'dropIn'> {
  const saidBy = (member: Member): Bodies['open']['dropIn'] =>
    member.unpack().open?.['dropIn'] as Bodies['open']['dropIn']
  const newest = roster.recent.findLast((member) => saidBy(member)?.name === 'wandb' && !isInherited(member))
  if (newest === undefined) return {}
  const resumeFrom = saidBy(newest)?.resumeFrom
  return { dropIn: { name: 'wandb', ...typeof resumeFrom === 'number' && { resumeFrom } } }
}

/** What the drop-ins' scripts have chosen. A later job may turn more off, but does not move the run. */
export function choicesOf({ roster, archives, runMetadata }: State): TrackerChoices {
  const opened = roster.recent.filter((one) => !isInherited(one)).map((one) => one.unpack())
    .filter(({ origin, open }) => origin.role === 'worker' && open !== null)
  const firstJob = archives.all.length === 0 ? opened[0]?.origin.meeting : undefined
  return opened.filter(({ open }) => open?.['choices'] !== undefined).reduce((all, { origin, open }) => {
    const own = choicesIn(open?.['choices'])
    return mergeChoices(all, origin.meeting === firstJob ? own : optOutListsOf(own))
  }, runMetadata.optOuts as TrackerChoices)
}

/** What init() asked for, as far as no flag or variable has said it. */
export const unsaid = (
  { key, project, name }: Bodies['open'], said: Record<'key' | 'project' | 'name', string | null>,
): Pick<Bodies['open'], 'key' | 'project' | 'name'> => ({
  key: said.key === null ? key : undefined, project: said.project === null ? project : undefined,
  name: said.name === null ? name : undefined,
})

export function byRole(views: readonly MemberView[]): { workers: MemberView[]; supervisors: MemberView[] } {
  const of = (role: string): MemberView[] => views.filter((view) => view.origin.role === role)
  return { workers: of('worker'), supervisors: of('supervisor') }
}

/**
 * Whether a newcomer is of a later job that has the same meeting id (a job name, a port): nobody of this run
 * lives any more, and other launches of his node made all that did. Or its node has finished this job.
 */
export function isNextJob(state: State, { launch, bootId }: Origin): boolean {
  if (launch !== undefined && hasNodeFinished(state, launch, bootId)) return true
  // Asked of each newcomer: thousands come at once, and somebody lives then.
  if (launch === undefined || state.roster.someoneLives()) return false
  const { workers, supervisors } = byRole(state.members())
  const all = [...workers, ...supervisors]
  const launches = all.filter(({ origin }) => origin.bootId === bootId).map(({ origin }) => origin.launch)
  return launches.length > 0 && launches.every((other) => other !== undefined && other !== launch)
}

/** Other nodes may still be busy with their scripts. A node that failed or was stopped may come back. */
function hasNodeFinished(state: State, launch: string, bootId: string): boolean {
  const isPresent = ({ instance }: { instance: string }): boolean =>
    (state.roster.get(instance)?.index ?? -1) >= state.present.first
  const exits = state.events.filter(({ event }) => event['type'] === 'command-exit' && event['exit'] === 0)
  const finished = new Set(exits.filter(isPresent).map(({ instance }) => instance))
  if (finished.size === 0) return false
  const supervisors = byRole(state.members()).supervisors.filter(isPresent)
  const here = supervisors.filter(({ origin }) => origin.bootId === bootId)
  return supervisors.length >= expected(supervisors) && here.length > 0
    && here.every(({ instance, origin }) => finished.has(instance) && (origin.launch ?? launch) !== launch)
}
