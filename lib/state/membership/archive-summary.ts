/** What `status` and the session still need to know of archived processes. Pure. */
import { mergedLifetimes, type Lifetime } from '../../record/duration.ts'
import type { Origin } from '../../record/index.ts'
import type { BooksStatus } from '../../record/run-status.ts'
import { Ends, type MemberEnd } from '../../session/core-ends.ts'
import { failedMembers, type FinalStatus } from '../../session/core-status.ts'
import { booksOf, totalOf } from '../accounting/books.ts'
import { ARCHIVED_FAILURES_MAX } from '../limits.ts'
import { rankOf, type Launch, type Member } from '../model.ts'
import { endingsOf } from './launch-endings.ts'
import { roleOf } from './roles.ts'
import type { EventView } from '../types.ts'
import { lifetimeOf, memberEnd, memberView, seenOf } from '../views.ts'

/** The first and last start of some workers, by their own clocks. */
export interface Starts {
  role: string
  meeting: string
  first: number
  last: number
}

export interface ArchiveSummary {
  /** Of each worker's role, without inherited ones. */
  workers: Map<string, number>
  books: BooksStatus
  lifetimes: Lifetime[]
  /** How often its processes went back to an earlier step. */
  turns: number
  /** One for each role and job. */
  jobs: Starts[]
  /** … of the run's own workers that have logged a step. */
  loggers: Starts[]
  /** How many workers have called `init()`, and the first that asked for a key, project or name. */
  opens: number
  asked: { index: number; open: Record<string, unknown> } | null
  /** The first failures of each launch, and how many others there were. */
  failures: { origin: Origin; end: MemberEnd }[]
  otherFailures: number
  /** See `freshLaunchesOf`. */
  freshLaunches: Launch[]
  endings: Map<Launch, FinalStatus>
}

/** What the supervisors have reported, and the members that it may be about. */
export interface Context {
  recent: readonly Member[]
  events: readonly EventView[]
  /** See `booksOf`. */
  hasAside: boolean
}

export const asksForName = (open: Record<string, unknown> | null): boolean =>
  (open?.['key'] ?? open?.['project'] ?? open?.['name']) !== undefined

/** The `open` record of a process, with the name that the lowest rank of its launch has passed. */
export function openOf(member: Member): Record<string, unknown> {
  const nameOf = (one: Member): unknown => one.unpack().open?.['name']
  const peers = member.hasOldMergeRules ? [] : (member.launch?.members ?? [])
  const named = peers.filter((one) => !one.isChild && nameOf(one) !== undefined)
  const lowest = named.reduce<Member | undefined>(
    (low, one) => (low === undefined || rankOf(one).rank < rankOf(low).rank ? one : low),
    undefined,
  )
  return { ...member.unpack().open, ...(lowest && { name: nameOf(lowest) }) }
}

/** `exits`: the events about these members, which would count as failures of others without them. */
export function summaryOf(
  members: readonly Member[],
  context: Context,
): { summary: ArchiveSummary; exits: Set<unknown> } {
  const workers = members.filter(({ rank }) => rank !== null)
  const own = workers.filter(({ isInherited }) => !isInherited)
  const supervisors = members.filter((one) => one.unpack().origin.role === 'supervisor')
  const asker = workers.find((one) => asksForName(one.unpack().open))
  const { exits, ...failures } = failuresOf(new Set(own), context)
  const summary = {
    workers: new Map(
      [...Map.groupBy(own, (one) => roleOf(one.unpack().origin))].map(([role, all]) => [role, all.length]),
    ),
    books: totalOf(workers.map((member) => booksOf(member, 0, context.hasAside))),
    lifetimes: mergedLifetimes([...own, ...supervisors].map((one) => lifetimeOf(memberView(one)))),
    turns: turnsOf(members),
    jobs: startsOf(workers),
    loggers: startsOf(own.filter((one) => one.unpack().lastStep !== null)),
    opens: workers.filter((one) => one.unpack().open !== null).length,
    asked: asker === undefined ? null : { index: asker.index, open: openOf(asker) },
    ...failures,
    freshLaunches: freshLaunchesOf(own),
  }
  return { summary, exits }
}

/** The launches known not to be restarts. A node that joins an elastic job is unaware of the restart. */
export function freshLaunchesOf(members: readonly Member[]): Launch[] {
  return [...new Set(members.map(({ launch }) => launch))].flatMap((launch) => {
    if (launch?.kind !== 'ranks') return []
    const ranks = launch.members.filter(({ isChild, isInherited }) => !isChild && !isInherited)
    if (ranks.some((one) => one.unpack().open?.['isOtherTraining'] === true)) return launch
    const restarted = ranks.map((one) => one.unpack().open?.['restarted'])
    return restarted.includes(false) && !restarted.includes(true) ? launch : []
  })
}

export const turnsOf = (members: readonly Member[]): number =>
  members.reduce((sum, { turns }) => sum + turns.length, 0)

export function startsOf(workers: readonly Member[]): Starts[] {
  const jobs = new Map<string, Starts>()
  for (const member of workers) {
    const { startedAt } = member
    const { origin } = member.unpack()
    const [role, { meeting }] = [roleOf(origin), origin]
    const known = jobs.get(meeting + role) ?? { role, meeting, first: startedAt, last: startedAt }
    known.first = Math.min(known.first, startedAt)
    known.last = Math.max(known.last, startedAt)
    jobs.set(meeting + role, known)
  }
  return [...jobs.values()]
}

function failuresOf(
  workers: ReadonlySet<Member>,
  { recent, events }: Context,
): Pick<ArchiveSummary, 'failures' | 'otherFailures' | 'endings'> & { exits: Set<unknown> } {
  const origins = new Map(recent.map((one) => [one.instance, one.unpack().origin]))
  // The later ones take part, because restarted containers repeat host names and PIDs.
  const ranks = recent.filter(({ rank, isChild, isInherited }) => rank !== null && !isChild && !isInherited)
  const memberOf = new Map(ranks.map((member) => [memberEnd(memberView(member)), member]))
  const ends = new Ends({ worldSize: 0, members: [...memberOf.keys()], seen: seenOf(events, origins) })
  const isLeaving = (end: MemberEnd): boolean => workers.has(memberOf.get(end)!)
  const failed = failedMembers(ends).filter(isLeaving)
  const failures = [...Map.groupBy(failed, (end) => memberOf.get(end)!.launch).values()]
    .flatMap((ofLaunch) => ofLaunch.slice(0, ARCHIVED_FAILURES_MAX))
    .map((end) => ({
      origin: memberOf.get(end)!.unpack().origin,
      end: { ...end, archived: ends.left(end)! },
    }))
  const exits = new Set([...memberOf.keys()].filter(isLeaving).map((end) => ends.parent(end)?.event))
  const endings = endingsOf([...new Set([...workers].flatMap(({ launch }) => launch ?? []))], ends.facts.seen)
  return { failures, otherFailures: failed.length - failures.length, endings, exits }
}
