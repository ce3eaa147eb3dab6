import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { least } from '../../base/extremes.ts'
import { ANY_START, hostName } from '../../base/platform.ts'
import { CHECKS_OFF, checksOffField, offWithoutProc } from '../../diagnosis/engine/checks-off.ts'
import { PHASE_TIMES, phasesField } from '../../diagnosis/phases/tracker.ts'
import { isOfEntries, isOfEvents, takesFilesOnly } from '../../backend/index.ts'
import { identityOf } from '../../ledger/run-directory.ts'
import { consolePath, ledgerPath } from '../../ledger/run-paths.ts'
import { procStart } from '../../journal/index.ts'
import { ownCometKey } from '../../record/comet-key.ts'
import { coordinatesOf } from '../../record/mesh.ts'
import { SNAPSHOT_METRICS_MAX } from '../../state/limits.ts'
import { DEFAULT_ROLE, type Origin } from '../../record/index.ts'
import {
  type BackendStatus, type BooksStatus, type CallsStatus, type ClockStatus, type Failure,
  type HealthStatus, type MemberStatus, type ProcessStatus, type RunStatus,
} from '../../record/run-status.ts'
import { withCulprits } from '../../session/core-culprits.ts'
import type { SessionNote } from '../../session/index.ts'
import { totalOf } from '../../state/accounting/books.ts'
import type { Standing } from '../../state/accounting/delivered.ts'
import { confirmedOf, sideStreamOf } from '../../state/accounting/delivered.ts'
import type { State } from '../../state/index.ts'
import { ownFindings } from '../../state/membership/withdrawn.ts'
import { largestWorldSize, rewindViews } from '../../state/membership/launch-views.ts'
import { continuationsOf } from '../../state/rewinds/continuations.ts'
import { isInherited } from '../../state/membership/members.ts'
import { mainTest, outcomeOf, roleViews, type Outcome } from '../../state/outcome.ts'
import { roleField, roleOf } from '../../state/membership/roles.ts'
import { byRole, dropInField } from '../../state/session-facts.ts'
import { stageOf } from '../../state/stage.ts'
import { trialOf } from '../../state/trial.ts'
import type { InstanceBooks, MemberView } from '../../state/types.ts'
import { lifetimeOf } from '../../state/views.ts'
import { damagesOf } from './damages.ts'
import { gapsOf } from './gaps.ts'
import { goodputField } from './goodput.ts'
import { omissionsAt, pendingPoints } from './omissions.ts'
import type { CountsOf } from '../../record/index.ts'
import { unsupportedBy } from './unsupported.ts'
import { launchFields } from './launch-history.ts'
import { replacementsOf } from './replacements.ts'
import { versionBooksOf } from '../streams/version-reader.ts'
import { gapsBetween, type Lifetime } from '../../record/duration.ts'

/** An agent, as its last HELLO named it. */
export interface Agent {
  host: string
  pid: number
  /** Our clock less its own (ms), null before it knows. */
  offsetMs: number | null
  /** Connections to its signpost without the run secret. */
  denied: number
  /** When it said so. */
  helloAt: number
}

/** What `status` says beside what the notes tell. */
export interface OutboxView {
  name: string
  fault: string
  /** Texts and samples are no points: how they stand only shows in whether everything is delivered. */
  sideStreamsEnded: boolean
  /** What it took and does not show. */
  missing: string | null
  /** Null: it has no place for any. */
  assets: Required<NonNullable<BackendStatus['assets']>> | null
  /** Bytes of versions that this process has sent. */
  versionBytes: number
  offline: boolean
  /** What it has not taken, as a file. */
  archive: string | null
  /** Of the oldest row that waits to be sent, ms. */
  ageMs: number | null
  use: { used: number; max: number; windowMs: number } | null
  warning: string
  calls: CallsStatus | null
  /** Where people see the run there. */
  link: string | null
  owner?: string | undefined
}

/** The part of `status --json` that the ledger's entries do not tell. */
export interface StatusContext {
  run: string
  dir: string
  term: number
  startedAt: number
  endedAt: number | null
  session: Readonly<SessionNote>
  agents: readonly Agent[]
  health: HealthStatus
  outboxes: readonly OutboxView[]
  /** Connections without the run secret. */
  denied: number
  /** Of who reads files of versions for the head; absent, and 0: nobody does. */
  signs?: number
  findingsAtExit?: string[]
  notices?: RunStatus['notices']
  /** Why the ledger takes nothing now, '' when it does. */
  fault: string
}

function checksOffOf(state: State, newest: Origin | undefined): Pick<RunStatus, 'checksOff'> {
  const lacksProc = newest?.bootId === '' && newest.procStart === ANY_START
  const events = lacksProc ? [...state.events, ...offWithoutProc(newest.startedAt)] : state.events
  return checksOffField(state.findings.totals.get(CHECKS_OFF), events)
}

/** The object behind `rankzero status --json`. Point counts are of worker instances. */
export function statusOf(state: State, context: StatusContext, now: number): RunStatus {
  const { run, dir, term, endedAt, fault, agents, session, signs = 0 } = context
  const beside = state.runMetadata.view(state.timeline)
  const { group, notes, tags, others, assets, counts, unlogged } = beside
  const summary = state.summary()
  const artifacts = state.artifacts.view()
  const artifactProblems = state.artifacts.problems()
  const damages = damagesOf(state, ledgerPath(dir))
  const provenance = state.runMetadata.provenance.view(commandOf(state))
  const { workers, supervisors } = byRole(state.members())
  const books = state.books(state.roster.recent)
  const { summaries } = state.archives
  const lifetimes = [...workers, ...supervisors].map(lifetimeOf)
    .concat(summaries.flatMap((summary) => summary.lifetimes))
  const nodes = state.nodes()
  const outcome = outcomeOf(state)
  const { stopped, requestedStop, settled } = outcome
  const failed = failuresOf(state, outcome, workers)
  const roles = roleViews(state, outcome)
  const total = totalOf(books, summaries.map((summary) => summary.books))
  const startedAt = least(lifetimes.map(([from]) => from), context.startedAt)
  const times = { startedAt, endedAt: settled?.endedAt ?? endedAt, ...trialOf(state, outcome) }
  return {
    run, key: session.key, project: session.project, name: beside.name ?? session.name,
    dir, host: hostName(), term, state: session.state, status: session.status ?? settled?.status ?? null,
    reason: session.reason, fault: fault || null, ...session.aliases?.[0] && { aliases: session.aliases },
    ...damages.length === 0 ? {} : { damages }, ranks: largestWorldSize(state.roster, state.timeline),
    ledger: { entries: state.pos, ...identityOf(ledgerPath(dir)) }, ...dropInField(state),
    ...launchFields(state), ...rewindViews(state.timeline), ...inPlaceField(state),
    ...continuationsOf(state), ...stageOf(state), ...historyFields(state),
    ...roles.length > 0 && { roles }, ...forkOf(state), ...session.choices && ownCometKey(run, session.key),
    ...times, ...queuedField(lifetimes, times.trial?.endedAt ?? times.endedAt), updatedAt: now,
    ...goodputField(state, workers, { startedAt, endedAt: times.trial?.endedAt ?? times.endedAt }),
    ...phasesField(state.findings.totals.get(PHASE_TIMES)),
    ...checksOffOf(state, (workers.at(-1) ?? supervisors.at(-1))?.origin),
    failed: withLogs(failed, dir), ...stopped && { stopped }, ...requestedStop && { requestedStop },
    processes: [
      ...supervisors.map(({ origin }) => processOf('supervisor', origin)),
      // Without its start time, a later container of this host name would find the agent's PID alive.
      ...agents.map(({ host, pid }) =>
        ({ role: 'agent', host, pid, procStart: host === hostName() ? procStart(pid) : 0 })),
      { role: 'aggregator', host: hostName(), pid: process.pid, procStart: procStart(process.pid) },
    ],
    members: memberRows(workers, books, now), ...omittedField(state),
    params: state.params(), ...group === null ? {} : { group }, ...notes === null ? {} : { notes },
    ...tags.length > 0 && { tags }, ...others.length > 0 && { others }, ...unlogged[0] && { unlogged },
    ...summary.length === 0 ? {} : { summary },
    ...assets.count === 0 ? {} : { assets },
    ...artifacts === null ? {} : { artifacts: { ...artifacts, ...signs > 0 && { signs } } },
    ...artifactProblems.length > 0 && { artifactProblems },
    ...counts.length === 0 ? {} : { counts },
    ...provenance === null ? {} : { provenance },
    metricCount: state.metricCount(), metrics: state.metrics(SNAPSHOT_METRICS_MAX),
    books: total, health: context.health, ...(nodes.length === 0 ? {} : { nodes }),
    findings: findingsOf(state), ...state.alerts.dropped > 0 && { alertsDropped: state.alerts.dropped },
    ...context.findingsAtExit?.length ? { findingsAtExit: context.findingsAtExit } : {},
    ...context.notices?.length ? { notices: context.notices } : {},
    clocks: clocksOf(agents),
    denied: context.denied,
    backends: [
      { name: 'local', state: session.state, pending: total.pending + total.open },
      ...context.outboxes.map((view) => backendStatus(view, state, total, counts, session.state)),
    ],
  }
}

function backendStatus(
  view: OutboxView, state: State, total: BooksStatus, counts: readonly CountsOf[], sessionState: string,
): BackendStatus {
  const [stream, all] = mainStreamOf(view.name, state, total)
  const versions = versionsOf(state, view)
  const sideStreamsEnded = view.sideStreamsEnded && (versions?.pending ?? 0) === 0
  const row = backendRow({ ...view, sideStreamsEnded }, state.standing(stream), all, sessionState)
  const omissions = omissionsAt(state.standings, view.name)
  return {
    ...row, ...versions !== undefined && { versions }, ...omissions.length > 0 && { omissions },
    ...unsupportedBy(view.name, state, counts),
  }
}

function historyFields(
  state: State,
): Pick<RunStatus, 'gaps' | 'rewound' | 'replacements' | 'overwritten' | 'rowWarnings' | 'unmatchedCounts'> {
  const { unmatchedCounts } = state.runMetadata
  const gaps = gapsOf(state)
  const rewound = [...state.timeline.inForce.values()].flat()
    .reduce((sum, { resolved }) => sum + (resolved?.cut.points ?? 0), 0)
  const replacements = replacementsOf(state)
  const rowWarnings = state.rowWarnings.list()
  return {
    ...gaps.length > 0 && { gaps }, ...rewound > 0 && { rewound },
    ...replacements.length > 0 && { replacements },
    ...state.overwrites.found && { overwritten: state.overwrites.found },
    ...unmatchedCounts > 0 && { unmatchedCounts },
    ...rowWarnings.length > 0 && { rowWarnings },
  }
}

function inPlaceField({ events }: State): Pick<RunStatus, 'inPlaceOf'> {
  const run = events.find(({ event }) => event['type'] === 'in-place-of')?.event['run']
  return typeof run === 'string' ? { inPlaceOf: run } : {}
}

function omittedField({ archives: { all } }: State): Pick<RunStatus, 'omitted'> {
  if (all.length === 0) return {}
  const members = new Map<string, number>()
  let [launches, failed] = [0, 0]
  for (const archive of all) {
    launches += archive.launches.length
    failed += archive.summary.otherFailures
    for (const [role, count] of archive.summary.workers) members.set(role, (members.get(role) ?? 0) + count)
  }
  return { omitted: { launches, members: Object.fromEntries(members), failed } }
}

function queuedField(lifetimes: readonly Lifetime[], endedAt: number | null): Pick<RunStatus, 'queuedMs'> {
  const queuedMs = Math.round(gapsBetween(lifetimes, endedAt ?? Infinity))
  return queuedMs > 0 ? { queuedMs } : {}
}

/** A relay's copy of a fork has the inherited processes, but no `fork` note. */
function forkOf({ fork, roster }: State): Pick<RunStatus, 'fork'> {
  const parent = fork ?? roster.list.find(isInherited)?.unpack().origin.inherited
  if (parent === undefined) return {}
  const { state = 'complete', error } = fork ?? {}
  return { fork: { run: parent.run, step: parent.step, state, ...error !== undefined && { error } } }
}

/** What the newest supervisor of the main role was given to start. */
function commandOf(state: State): unknown {
  const isMain = mainTest(state)
  return state.events.findLast(({ instance, event }) =>
    event['type'] === 'started' && isMain(state.roster.get(instance)!.unpack().origin))?.event['command']
}

/** The stream whose end is the end of the backend, and how many points or events belong into it. */
function mainStreamOf(backend: string, state: State, total: BooksStatus): [stream: string, all: number] {
  if (takesFilesOnly(backend)) return [sideStreamOf(backend, 'assets'), 0]
  if (isOfEvents(backend)) return [sideStreamOf(backend, 'events'), state.eventLog.events.length]
  if (isOfEntries(backend)) return [backend, total.admitted]
  const { derived } = state.roster
  const { merged, open } = derived.length === 0 ? total : totalOf(state.books(derived), [total])
  return [backend, merged + open + pendingPoints(state, backend)]
}

function versionsOf(state: State, { name, versionBytes: bytes }: OutboxView): BackendStatus['versions'] {
  const books = versionBooksOf(state, name)
  if (books === null) return undefined
  const { pending, rejected } = books
  const { refusal } = state.standing(sideStreamOf(name, 'versions'))
  return { pending, ...rejected > 0 && { rejected }, ...refusal !== null && { refusal }, bytes }
}

/** `points`: in rows that are closed or still open; or events. */
function backendRow(
  {
    name, fault, sideStreamsEnded, assets, missing, offline, archive, ageMs, use, warning, calls, link, owner,
  }: OutboxView,
  standing: Readonly<Standing>, points: number, state: string,
): BackendStatus {
  const { delivered, thinned, shortened, rejected, resent, refusal, ended } =
    confirmedOf(standing, standing.receipt)
  const why = fault || refusal
  const isOver = ended !== null && sideStreamsEnded && state === 'ended'
  return {
    name, state: isOver ? 'ended' : offline ? 'offline' : fault !== '' ? 'retrying' : state,
    pending: points - delivered - thinned - rejected, ...why === null ? {} : { fault: why },
    ...rejected === 0 ? {} : { rejected }, ...thinned === 0 ? {} : { thinned },
    ...shortened === 0 ? {} : { shortened },
    ...resent === 0 ? {} : { resent }, ...ageMs === null ? {} : { ageMs },
    ...assetsOf(assets),
    ...use === null ? {} : { use }, ...archive === null ? {} : { archive },
    ...missing === null ? {} : { missing }, ...warning === '' ? {} : { warning },
    ...calls === null ? {} : { calls }, ...link === null ? {} : { link }, ...owner && { owner },
  }
}

function assetsOf(assets: OutboxView['assets']): Pick<BackendStatus, 'assets'> {
  if (assets === null) return {}
  const { pending, rejected, bytes } = assets
  if (pending + rejected + bytes === 0) return {}
  return { assets: { pending, ...rejected === 0 ? {} : { rejected }, bytes } }
}

function failuresOf(state: State, { failed, status }: Outcome, workers: readonly MemberView[]): Failure[] {
  const main = state.roster.mainRoles().map(({ name }) => name)
  return withCulprits(failed, ownFindings(state), (found) => {
    // A probe does not know what its process has logged.
    const own = workers.findLast(({ rank, origin }) =>
      rank === found.rank && origin.pid === found.pid && origin.node === found.host)
    const culprit = { ...found, lastStep: found.lastStep ?? own?.lastStep ?? null }
    const isMain = main.length === 0 || main.includes(culprit.role ?? DEFAULT_ROLE)
    return isMain ? { ...culprit, recovered: status === 'finished' } : { ...culprit, tolerated: true }
  })
}

/** Under --nproc, the supervisor keeps what each rank printed. */
function withLogs(failed: Failure[], dir: string): Failure[] {
  if (failed.length === 0 || !existsSync(consolePath(dir))) return failed
  return failed.map((one) => {
    const log = join(consolePath(dir, one.role), `rank-${one.rank}.log`)
    const isKept = one.log === undefined && one.rank >= 0 && one.tolerated !== true && existsSync(log)
    return isKept ? { ...one, log } : one
  })
}

/** One per node: a restarted agent replaces the one before. */
function clocksOf(agents: readonly Agent[]): ClockStatus[] {
  const clocks = new Map(agents.map(({ host, pid, offsetMs }) => [host, { host, offsetMs, agentPid: pid }]))
  return [...clocks.values()].sort((a, b) => a.host < b.host ? -1 : 1)
}

const processOf = (role: string, { node, pid, procStart }: Origin): ProcessStatus =>
  ({ role, host: node, pid, procStart })

/** Both lists are in the order of joining, but only `books` has the processes that a fork has inherited. */
function memberRows(workers: MemberView[], books: InstanceBooks[], now: number): MemberStatus[] {
  const own = books.filter(({ inherited }) => inherited !== true)
  // The agent's report of a late exit status is no process.
  const isReport = ({ origin, open }: MemberView): boolean => origin.standby === true && open === null
  return workers.flatMap((view, at) => isReport(view) && view.ended ? [] : memberRow(view, own[at], now))
}

function memberRow(view: MemberView, book: InstanceBooks | undefined, now: number): MemberStatus {
  const { rank, instance, attempt, origin, state, lastStep, lastTime, backlog } = view
  const { logged = 0, admitted = 0, lost = 0, pending = 0, refused = 0 } = book ?? {}
  const { first, ledgerBefore } = view
  const before = first > 1 && ledgerBefore !== null ? { ledger: ledgerBefore, records: first - 1 } : null
  const shown = view.ended?.departure.cause === 'node-lost' ? 'lost' : state
  return {
    ...roleField(roleOf(origin)), ...origin.pool === true && { pool: true as const },
    rank, instance, attempt, host: origin.node, pid: origin.pid, procStart: origin.procStart, state: shown,
    lastStep,
    logged, admitted, lost, pending, refused, backlogBytes: backlog,
    lagMs: state === 'live' && lastTime !== null ? Math.max(0, Math.round(now - lastTime)) : null,
    ...before === null ? {} : { before }, ...origin.mesh !== undefined && { mesh: coordinatesOf(origin)! },
  }
}

/** Diagnoses and alerts, oldest first. */
export const findingsOf = (state: State): NonNullable<RunStatus['findings']> =>
  [...ownFindings(state), ...state.alerts.list()].sort((a, b) => a.at - b.at)
