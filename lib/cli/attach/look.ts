/** The state of a run as a job that wants to continue it needs to know it. */
import { execFile } from 'node:child_process'
import { monotonicMs, sleep, wallMs } from '../../base/clock.ts'
import { BUCKET_SILENT_MS } from '../../base/limits.ts'
import { processAlive } from '../../base/platform.ts'
import { say } from '../../base/terminal.ts'
import { hasClosedJournal, readBacklog } from '../../launch/backlog/backlog.ts'
import { startAgent, type DaemonPlace } from '../../launch/daemons.ts'
import { hasLedger } from '../../ledger/bucket-head.ts'
import { readStatus } from '../../ledger/run-directory.ts'
import { unlessDamaged } from '../../ledger/source.ts'
import { isHeld } from '../../ledger/lockdb.ts'
import { fencePath, findMeeting } from '../../lock/meeting.ts'
import type { FoundRun } from '../../reader/find-run.ts'
import { SILENT_AFTER_MS } from '../../reader/limits.ts'
import { DEFAULT_ROLE, type Origin } from '../../record/index.ts'
import type { MemberStatus, RunStatus } from '../../record/run-status.ts'
import { ATTACH_DELIVERY_MS, ATTACH_POLL_MS, ATTACH_REMOTE_MS } from '../limits.ts'

export interface Look {
  status: RunStatus | null
  /** An aggregator holds the run. */
  isServed: boolean
  /** Processes of all roles that are running. */
  live: MemberStatus[]
}

export function look({ dir }: FoundRun): Look {
  const isServed = isHeld(fencePath(dir))
  const status = readStatus(dir)
  if (status === null) return { status, isServed, live: [] }
  // A network file system keeps the lock of a dead node for a while.
  const isCurrent =
    (isServed && wallMs() - status.updatedAt < SILENT_AFTER_MS) ||
    wallMs() - (status.bucket?.heardAt ?? 0) < BUCKET_SILENT_MS
  const unheard = new Set(status.unheard)
  const live = status.members.filter(
    (member) => member.state === 'live' && ((isCurrent && !unheard.has(member.instance)) || isHere(member)),
  )
  return { status, isServed, live }
}

export const isHere = ({ host, pid, procStart }: Pick<MemberStatus, 'host' | 'pid' | 'procStart'>): boolean =>
  processAlive({ host, pid, procStart }) === true

export const ofRole = (members: readonly MemberStatus[], role: string): MemberStatus[] =>
  members.filter((member) => (member.role ?? DEFAULT_ROLE) === role)

/** A running aggregator replaces status.json at intervals, so data that it just took is in the next one. */
async function awaitNextStatus(found: FoundRun): Promise<void> {
  const seen = readStatus(found.dir)?.updatedAt
  const isOld = ({ status, isServed }: Look): boolean => isServed && status?.updatedAt === seen
  const until = monotonicMs() + ATTACH_REMOTE_MS
  while (isOld(look(found)) && monotonicMs() < until) await sleep(ATTACH_POLL_MS)
}

/** Under a supervisor, a program exits before its records are stored, and before its run shows its key. */
export async function awaitStored({ lockDirs }: DaemonPlace, meeting: string): Promise<void> {
  const until = monotonicMs() + ATTACH_REMOTE_MS
  while (hasClosedJournal(meeting) && monotonicMs() < until) await sleep(ATTACH_POLL_MS)
  const served = findMeeting(lockDirs, meeting)
  if (served !== null) await awaitNextStatus(served)
}

/** After a crash, status.json may be behind the ledger. */
export async function currentStatus(found: FoundRun): Promise<RunStatus | null> {
  await awaitNextStatus(found)
  const { status, isServed } = look(found)
  if (isServed || status?.state === 'ended' || !hasLedger(found.dir)) return status
  const { LedgerStatus } = await import('../../query/status/status-of-ledger.ts')
  // The aggregator reports a damaged ledger.
  return unlessDamaged(
    () => new LedgerStatus(found.dir).read(),
    () => status,
  )
}

/** Each dead process that has undelivered records on this node or in a shared spool. */
const leftovers = (found: FoundRun, place: DaemonPlace, own: string | null): Origin[] =>
  readBacklog({ ...found, meeting: own, parents: [place.dir] })
    .filter(({ isAlive }) => !isAlive)
    .map(({ origin }) => origin)

/** A job that was killed in its first second has left journals, but no ledger. A ledger may also be lost. */
export const hasData = (found: FoundRun, place: DaemonPlace): boolean =>
  hasLedger(found.dir) ||
  (readStatus(found.dir)?.ledger?.entries ?? 0) > 0 ||
  leftovers(found, place, null).length > 0

/**
 * Delivers what dead processes left on this node or in a shared spool, so that the last step includes it.
 * `own`: the rendezvous ID of restarted ranks, which may have died before they learned the run ID.
 */
export async function deliverLeftovers(
  found: FoundRun,
  place: DaemonPlace,
  own: string | null,
): Promise<void> {
  const left = (): Origin[] => leftovers(found, place, own)
  const origins = left()
  const meetings = new Set(origins.map(({ meeting }) => meeting))
  if (meetings.size === 0) return
  // The aggregator of this job's previous program may be starting, and `sync` would leave the run to it.
  const isOfJob = origins.some(({ launch }) => launch === (place.env['RANKZERO_SUPERVISOR'] ?? null))
  if (isOfJob || look(found).isServed) {
    for (const meeting of meetings) startAgent(place, meeting, found.run)
    const until = monotonicMs() + ATTACH_DELIVERY_MS
    while (left().length > 0 && monotonicMs() < until) await sleep(ATTACH_POLL_MS)
  } else {
    // Without a ledger, only its journals know the run.
    const name = hasLedger(found.dir) ? found.dir : found.run
    const [program, ...args] = [...place.cli, 'sync', name, '--dir', place.dir]
    await new Promise((done) =>
      execFile(program, args, { env: place.env, timeout: ATTACH_DELIVERY_MS }, done),
    )
  }
  if (left().length === 0) return
  say(
    `run ${found.run} has undelivered data from an earlier job, so its last step may be too low; ` +
      `deliver it with: rankzero sync ${found.run} --dir ${place.dir}`,
  )
}
