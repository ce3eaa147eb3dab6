import { existsSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { isOfEntries, takesRows } from '../../backend/index.ts'
import { greatest } from '../../base/extremes.ts'
import { hostName, isAlive } from '../../base/platform.ts'
import { jsonAside } from '../../base/subprocess.ts'
import { readStatus } from '../../ledger/run-directory.ts'
import { statusPath } from '../../ledger/run-paths.ts'
import { monotonicMs, sleep } from '../../base/clock.ts'
import { messageOf, RankzeroError } from '../../base/errors.ts'
import {
  diskFaults, faultText, findFullDisk, readBacklog, type FullDiskReport, type RunPlace,
} from '../../launch/backlog/backlog.ts'
import { withBacklog } from '../../launch/backlog/core-backlog.ts'
import { openRun, startAgent, type DaemonPlace } from '../../launch/daemons.ts'
import { progress, say } from '../../launch/index.ts'
import { isLockless, syncCall } from '../../launch/backlog/core-cure.ts'
import { plural } from '../../base/terminal.ts'
import { ReplayTimeout } from '../../launch/replay.ts'
import { END_LOOK_MS, END_POLL_MS, OUTBOX_SYNC_MS } from '../../delivery/limits.ts'
import { DAEMON_READY_MS } from '../../launch/limits.ts'
import { FOREIGN_HEAD_MS, SYNC_AGAIN_MS, SYNC_FULL_DISK_MS, SYNC_STALL_MS } from '../limits.ts'
import type { Holder } from '../../lock/index.ts'
import { findMeeting } from '../../lock/meeting.ts'
import { isCopy } from '../../query/copy.ts'
import { meetingOfRun } from '../../rank/index.ts'
import { omissionsOf, type Omission } from '../../record/omissions.ts'
import type { Endpoint, RunStatus } from '../../record/run-status.ts'
import { partsToCome, partText } from '../status/artifacts-text.ts'
import { isSpooled, type Leftover } from './leftovers.ts'
import { lookAt, unknown, type ShownStatus } from '../../reader/live-status.ts'

export interface Target {
  /** Parent of the run directories. */
  parent: string
  /** … and what it was when the run was killed. */
  former: string
  run: string | null
  /** Null: it never got one. */
  runDir: string | null
  meeting: string | null
  left: Leftover | null
  /** Each job of a run has its own rendezvous ID. These are all that have left records of it on this node. */
  meetings?: readonly string[]
  /** For a run whose own key was refused: the key to deliver it under. */
  key: string | null
  /** Of `--backend`: those that the run does not have yet. */
  added?: readonly string[]
  /** Its ledger has a note that its status does not show yet. */
  isChanged?: true
}

export interface Delivered {
  run: string | null
  dir: string | null
  meeting: string
  state: string
  status: string | null
  /** Points that are in the ledger now and were not before. */
  delivered: number
  /** Points that backends took, each for itself. */
  sent: number
  /** Points that reached the ledger or a backend, each once. */
  points: number
  /** Points that are not in the ledger, or not at a backend. */
  pending: number
  lost: number
  /** Points that backends have rejected, in this call or earlier. Absent if none. */
  rejected?: number
  /** All that backends have rejected or were not sent. Absent if nothing. */
  omissions?: (Omission & { backend: string })[]
  error?: string
  remedy?: string
}

/** Brings one run to its end with an aggregator and an agent for what was left, unless it still lives. */
export async function deliver(place: DaemonPlace, target: Target): Promise<Delivered> {
  const { run, runDir, left, parent, former } = target
  const meeting = target.meeting ?? meetingOfRun(run ?? '', process.getuid?.() ?? 0)
  const before = runDir === null ? null : lookAt({ run: run ?? '', dir: runDir })
  const placeOf = (dir: string | null): RunPlace =>
    ({ run, meeting, dir: dir ?? join(parent, run ?? ''), parents: [parent, former] })
  const admitted = (findFullDisk(placeOf(runDir), before)?.status ?? before)?.books.admitted ?? 0
  const result = (dir: string | null, state?: string): Delivered => {
    const { now, counted, full, stranded } = current(placeOf(dir), target.meetings)
    const delivered = counted.books.admitted - admitted
    const sent = (now?.backends ?? [])
      .map(({ name }) => Math.max(0, sentTo(name, now) - sentTo(name, before)))
    return {
      run: now?.run ?? run, dir, meeting, state: state ?? now?.state ?? 'none', status: now?.status ?? null,
      delivered, sent: sent.reduce((sum, one) => sum + one, 0), points: greatest(sent, delivered),
      pending: pendingOf(counted), lost: counted.books.lost, ...omittedOf(now), ...missingOf(now, stranded),
      ...full && { error: faultText(full), remedy: full.remedy },
    }
  }
  const refused = target.key !== null && before !== null && before.reason !== null
  const isWhole = before?.state === 'ended' && before.books.pending === 0
  if (before?.incomplete !== undefined && (isCopy(before.dir, readStatus(before.dir)) || left === null)) {
    return { ...result(runDir, 'interrupted'), error: 'not synced, because it is an incomplete copy' }
  }
  const isDone = before !== null && isDelivered(before) && target.isChanged !== true && !target.added?.length
  if (isDone && left === null && !refused) return result(runDir)
  const isLiveElsewhere = before?.bucket !== undefined && !['ended', 'interrupted'].includes(before.state)
  if ((left?.live ?? 0) > 0 || isLiveElsewhere) {
    // Another job may be using the rendezvous ID under which an ended run's data waits.
    const isStranded = current(placeOf(runDir), target.meetings).stranded.length > 0
    return isStranded ? result(runDir) : skipped(result(runDir, 'live'), before)
  }
  // All is in the ledger: an agent would find nothing to bring, and the head would wait for it.
  const alone = isWhole && left === null && !isSpooled([parent, former], meeting)
  try {
    if (runDir === null) mustBeThere(findMeeting(place.lockDirs, meeting))
    let dir = runDir
    const served = before !== null && await isServed(before)
    if (!served) {
      dir = await serve(place, meeting, target, alone)
    }
    // What other nodes have spooled in a shared directory is nobody else's work any more.
    if (!alone) startAgent(place, meeting, run, [...former === parent ? [] : ['--former', former],
      ...served ? [] : ['--every-node']])
    await untilEnded(dir ?? '', run ?? meeting, new ReplayTimeout(place.lockDirs, meeting, SYNC_STALL_MS))
    // Served by us, and still not over: somebody of it is gone without an end. That is not left to others.
    const now = result(dir)
    return now.state === 'live' ? { ...now, state: 'interrupted' } : now
  } catch (error) {
    const remedy = isLockless(error, parent)
      ? `deliver it to a directory on another file system: ${syncCall(run, parent, true)}`
      : error instanceof RankzeroError ? error.remedy : undefined
    const failed = { ...result(runDir), error: messageOf(error), remedy }
    // Its last picture may be from before it was killed.
    return ['ended', 'live'].includes(failed.state) ? { ...failed, state: 'interrupted' } : failed
  }
}

/** A live run delivers by itself, except to its offline backends, which nobody has called. */
function skipped(live: Delivered, status: RunStatus | null): Delivered {
  const { backends = [] } = status ?? {}
  const offline = backends.filter(({ state }) => state === 'offline').map(({ name }) => name)
  if (status === null || offline.length === 0 || live.remedy !== undefined) return live
  const { error } = missingOf({ ...status, backends: backends.filter(({ state }) => state !== 'offline') })
  const what = `nothing was sent to ${offline.join(', ')}, because sync skips an offline run while it is live`
  const remedy = 'run rankzero sync again after the run has ended'
  return { ...live, error: error === undefined ? what : `${what}; ${error}`, remedy }
}

interface Current {
  /** The newest status that an aggregator has reported. */
  now: RunStatus | null
  /** The same with the points that wait in journals and spool files. */
  counted: RunStatus
  full: FullDiskReport | null
  /** Where the points are that an ended run lacks. */
  stranded: string[]
}

function current(place: RunPlace, meetings: readonly string[] = []): Current {
  const stored = readStatus(place.dir)
  const full = findFullDisk(place, stored)
  const now = full?.status ?? stored
  const run = now?.run ?? place.run
  // A process without a run id that began after the run's end belongs to the next job of this meeting.
  const backlog = readBacklog({ ...place, run, otherMeetings: meetings }).filter(({ origin }) =>
    origin.run !== null || now?.state !== 'ended' || origin.startedAt < (now.endedAt ?? 0)
    || now.members.some(({ instance }) => instance === origin.instance))
  const counted = withBacklog(now ?? unknown({ run: run ?? '', dir: place.dir }), backlog)
  const lacking = new Set(counted.members.filter(({ pending }) => pending > 0).map((one) => one.instance))
  const left = backlog.filter(({ origin, isAlive }) => !isAlive && lacking.has(origin.instance))
  return { now, full, counted, stranded: now?.state === 'ended' ? left.map(({ path }) => path) : [] }
}

/** None of this is pending, so without it the result would look as if all had arrived. */
function omittedOf(status: RunStatus | null): Pick<Delivered, 'rejected' | 'omissions'> {
  const omissions = (status?.backends ?? [])
    .flatMap((backend) => omissionsOf(backend).map((one) => ({ backend: backend.name, ...one })))
  const rejected = omissions.filter(({ cause, unit }) => cause === 'rejected' && unit === 'point')
    .reduce((sum, { count }) => sum + count, 0)
  return { ...rejected > 0 && { rejected }, ...omissions.length > 0 && { omissions } }
}

/** To the ledger, and to each backend. */
export const isDelivered = ({ state, books, backends, artifacts }: RunStatus): boolean =>
  state === 'ended' && books.pending === 0 && partsToCome(artifacts).length === 0
  && backends.every((one) => one.name === 'local' || (one.pending === 0 && one.state === 'ended'))
  // An upload that the exit timeout has cut off leaves no fault, so its backend is shown as ended.
  && backends.every(({ assets, versions }) => (assets?.pending ?? 0) + (versions?.pending ?? 0) === 0)

/**
 * The rest of a run whose directory was moved belongs there, and not into a new one.
 * @throws RankzeroError NO_SUCH_RUN.
 */
function mustBeThere(known: Endpoint | null): void {
  if (known === null || known.hostname !== hostName() || existsSync(known.dir)) return
  throw new RankzeroError('NO_SUCH_RUN', `the run directory ${known.dir} no longer exists`,
    'if it was moved, pass its new location: rankzero sync DIRECTORY. If it was deleted, run '
    + `mkdir ${known.dir} and sync again to create a run from the remaining data`)
}

const PARTS_TOLD_MAX = 3

/** Not at the head yet, and not at each backend. */
const pendingOf = (status: RunStatus | null): number => (status?.backends ?? [])
  .filter(({ name }) => name !== 'local')
  .reduce((sum, { pending }) => sum + pending, status?.books.pending ?? 0)

const missingOf = (status: RunStatus | null, stranded: readonly string[] = []): { error?: string } => {
  const lacking = (status?.backends ?? []).flatMap((backend) => {
    const { name, state, pending, missing, assets, fault } = backend
    const versions = backend.versions?.pending ?? 0
    const files = assets?.pending ?? 0
    // It has all, and yet it is not done: with its end, say, or with an upload.
    const isLeft = pending + files + versions === 0 && state === 'retrying'
    return [
      ...missing === undefined ? [] : [`${name}: ${missing}`], ...isLeft ? [`${name}: ${fault}`] : [],
      ...notTaken(name, pending, 'point', fault), ...notTaken(name, files, 'asset', fault),
      ...notTaken(name, versions, 'version', fault),
    ]
  })
  lacking.push(...partsToCome(status?.artifacts).slice(0, PARTS_TOLD_MAX).map(partText))
  const places = [...new Set(stranded)].slice(0, PARTS_TOLD_MAX)
  if (places.length > 0) lacking.push(`undelivered data of its job remains in ${places.join(', ')}`)
  return lacking.length === 0 ? {} : { error: lacking.join('; ') }
}

const notTaken = (backend: string, pending: number, what: string, fault = 'see rankzero status'): string[] =>
  pending === 0 ? [] : [`${backend} has not accepted ${plural(pending, what)}: ${fault}`]

function sentTo(name: string, status: RunStatus | null): number {
  const backend = status?.backends.find((one) => one.name === name)
  if (!status || !backend || name === 'local' || !(takesRows(name) || isOfEntries(name))) return 0
  const { pending, rejected = 0, thinned = 0 } = backend
  return status.books.merged + status.books.open - pending - rejected - thinned
}

/** Whether an aggregator is at work: one of another host replaces its picture now and then. */
async function isServed({ state, dir, processes }: ShownStatus): Promise<boolean> {
  if (state === 'ended' || state === 'interrupted') return false
  if (processes.some(({ role, alive }) => role === 'aggregator' && alive === true)) return true
  const picture = readStatus(dir)?.updatedAt
  await sleep(FOREIGN_HEAD_MS)
  return readStatus(dir)?.updatedAt !== picture
}

/** Starts an aggregator, or finds that another one has just taken the run. Returns the run directory. */
async function serve(
  place: DaemonPlace, meeting: string, { run, runDir, key, parent, former, added = [] }: Target,
  alone: boolean,
): Promise<string> {
  const named = run === null ? [] : ['--resume', run]
  const args = ['--closing', '--meeting', meeting, '--end-timeout', `${OUTBOX_SYNC_MS}`, ...named]
  if (runDir !== null) args.push('--run-dir', runDir)
  // It was begun where it cannot be.
  else if (former !== parent) args.push('--fresh')
  if (alone) args.push('--alone')
  if (added.length > 0) args.push('--add-backends', added.join(','))
  if (key !== null) args.push(`--key=${key}`)
  const waiting = ({ key, run: holder, host, pid }: Holder): void => {
    say(`waiting for key ${key} held by run ${holder} (host ${host}, pid ${pid})`)
  }
  const timeout = new ReplayTimeout(place.lockDirs, meeting, DAEMON_READY_MS)
  try {
    // Whoever has just taken the run says where it is, or is gone, as soon as it is ready.
    for (;; await sleep(SYNC_AGAIN_MS)) {
      const opened = await openRun(place, args, waiting, new AbortController().signal)
      const dir = opened?.dir ?? servedDir(findMeeting(place.lockDirs, meeting), runDir)
      if (dir !== undefined) return dir
      // One that is replaying is waited for without starting further aggregators beside it.
      while (!await timeout.hasExpired() && timeout.isReplaying) await sleep(SYNC_AGAIN_MS)
      if (await timeout.hasExpired()) {
        throw new RankzeroError('LOCK_HELD', `another process holds the lock for rendezvous ID ${meeting}`,
          'run rankzero sync again')
      }
    }
  } catch (error) {
    const other = findMeeting(place.lockDirs, meeting)
    if (other === null || !isAlive(other.pid, other.procStart)) throw error
    const dir = servedDir(other, runDir)
    if (dir === undefined) throw error
    return dir
  } finally {
    timeout.close()
  }
}

/**
 * Copies of a run share its rendezvous ID, so the aggregator that holds the ID may be serving another one.
 * @throws RankzeroError LOCK_HELD in that case, because none of its work reaches `runDir`.
 */
function servedDir(holder: Endpoint | null, runDir: string | null): string | undefined {
  if (holder === null || runDir === null || isSame(holder.dir, runDir)) return holder?.dir
  if (!isAlive(holder.pid, holder.procStart)) return undefined
  throw new RankzeroError('LOCK_HELD', `not synced, because ${holder.dir} is using the same rendezvous ID`,
    'run rankzero sync again when that run or its sync has ended')
}

export function isSame(a: string, b: string): boolean {
  const [one, other] = [a, b].map((dir) => statSync(dir, { throwIfNoEntry: false }))
  return one !== undefined && one.dev === other?.dev && one.ino === other.ino
}

/** As long as anything moves; what does not move for SYNC_STALL_MS is left pending. */
async function untilEnded(dir: string, name: string, timeout: ReplayTimeout): Promise<void> {
  const line = progress()
  let mark = ''
  const startedAt = monotonicMs()
  let writableAt = startedAt
  // Each read starts a process. Waiting a twentieth of the elapsed time leaves the CPU to the aggregator.
  const pause = (): number => Math.min(END_LOOK_MS, END_POLL_MS + (monotonicMs() - startedAt) / 20)
  for (; !await timeout.hasExpired(); await sleep(pause())) {
    const status = await jsonAside<RunStatus>(statusPath(dir))
    if (status?.state === 'ended') break
    if (monotonicMs() - writableAt >= SYNC_FULL_DISK_MS) {
      if (diskFaults().some((fault) => fault.dir === dir)) break
      writableAt = monotonicMs()
    }
    const now = JSON.stringify([status?.state, status?.books, status?.backends, status?.artifacts])
    if (now !== mark) timeout.restart()
    mark = now
    if (timeout.isReplaying) continue
    // The aggregator does not know yet what the agent is about to bring.
    const pending = pendingOf(status) === 0 ? '' : `, ${plural(pendingOf(status), 'point')} pending`
    line.show(`rankzero: ${name}: ${status?.state ?? 'opening'}${pending}`)
  }
  timeout.close()
  line.clear()
}
