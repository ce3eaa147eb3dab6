/**
 * Admits a job to a run. The first process of a launch waits for the previous job, checks for a collision,
 * and writes down what it found. The other ranks read that, so all get the same answer however late they are.
 */
import { randomBytes } from 'node:crypto'
import { mkdirSync, writeFileSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { monotonicMs, sleep, wallMs } from '../../base/clock.ts'
import { errnoOf, RankzeroError } from '../../base/errors.ts'
import { writersMode } from '../../base/files.ts'
import { hostName } from '../../base/platform.ts'
import { say } from '../../base/terminal.ts'
import { procStart } from '../../journal/index.ts'
import { announceResume, RESUME_MODES } from '../../launch/selection/attach.ts'
import { isBucketView } from '../../ledger/bucket-head.ts'
import { readJson, writeJson } from '../../ledger/json-file.ts'
import { readEndpoint } from '../../ledger/run-directory.ts'
import { yieldPath } from '../../ledger/run-paths.ts'
import { KEY_FREE_MS } from '../../lock/limits.ts'
import { sha256 } from '../../rank/sha256.ts'
import type { FoundRun } from '../../reader/find-run.ts'
import { DEFAULT_ROLE } from '../../record/index.ts'
import type { MemberStatus, RunStatus } from '../../record/run-status.ts'
import { ATTACH_DELIVERY_MS, ATTACH_GRACE_MS, ATTACH_POLL_MS, ATTACH_REMOTE_MS } from '../limits.ts'
import { otherHolder } from './access.ts'
import { createOnce, exclusively } from './exclusive.ts'
import { currentStatus, deliverLeftovers, hasData, isHere, look, ofRole, type Look } from './look.ts'
import type { Caller } from './types.ts'
import type { Continuation } from '../../record/run-state.ts'

interface Process {
  host: string
  pid: number
  procStart: number
}

export interface Launch {
  id: string
  /** What its processes have in common; see `groupOf`. */
  group: string
  job: string
  seat: string
  /** Of the command; absent in files of earlier versions. */
  signature?: string
  first: Process
  at: number
  /** How many processes the role had before. */
  members: number
  /** How many of those are its own ranks, which began before a run had their key. */
  earlyRanks?: number
  resumed: boolean
  lastStep: number | null
  continuation?: Continuation | undefined
}

const groupOf = ({ job, worldSize, elastic, place: { env } }: Caller): string =>
  JSON.stringify([job, elastic ?? worldSize, env['SLURM_RESTART_COUNT'], env['TORCHELASTIC_RESTART_COUNT']])

const launchPath = ({ dir }: FoundRun, { role }: Caller): string =>
  join(dir, 'launches', sha256(role).slice(0, 16), 'launch.json')

/** How many processes the caller's role has had. */
function processCount(status: RunStatus | null, { role }: Caller): number {
  const omitted = new Map(Object.entries(status?.omitted?.members ?? {}))
  return ofRole(status?.members ?? [], role).length + (omitted.get(role) ?? 0)
}

/** The run's newest launch is of the caller's group. `isNew`: none of its processes has joined yet. */
export function matchingLaunch(found: FoundRun, caller: Caller): { isNew: boolean } | null {
  const launch = readJson<Launch>(launchPath(found, caller))
  if (launch?.group !== groupOf(caller)) return null
  return { isNew: processCount(look(found).status, caller) <= launch.members }
}

/** Another rank has begun the run without resuming, and has sent the caller its key. */
export function isOfOwnLaunch(found: FoundRun, caller: Caller): boolean {
  if (caller.isSupervisor || caller.worldSize === 1 || caller.resume === 'never') return false
  if (readEndpoint(found.dir)?.meeting !== caller.meeting || matchingLaunch(found, caller)) return false
  const { isServed, status } = look(found)
  return isServed && isAwaitedRank(status, caller)
}

function isAwaitedRank(status: RunStatus | null, { role, worldSize, seat, isPool }: Caller): boolean {
  const ranks = ofRole(status?.members ?? [], role).map(({ rank }) => `${rank}`)
  return !isPool && status?.ranks === worldSize && ranks.length > 0 && !ranks.includes(seat)
}

/** A job of the caller's role is running in this run, and was started by another command. */
export function isTakenByOther(found: FoundRun, caller: Caller): boolean {
  const before = readJson<Launch>(launchPath(found, caller))
  return before?.signature !== caller.signature.join() && rivalOf(look(found), caller, before) !== null
}

/**
 * `isOwn`: the caller's job is in this run already. `check` is called for a new launch only, with whether the
 * run existed, and may throw. @throws RankzeroError COLLISION, LOCK_HELD.
 */
export async function admit(
  found: FoundRun & { of?: RunStatus },
  caller: Caller,
  isOwn: boolean,
  check: (exists: boolean) => void,
): Promise<Launch> {
  const path = launchPath(found, caller)
  const dir = dirname(path)
  mkdirSync(dir, { recursive: true })
  const takeSeat = ({ id }: Launch): boolean => {
    try {
      return caller.isPool || Boolean(caller.elastic) || createOnce(join(dir, id, caller.seat), '')
    } catch (error) {
      if (errnoOf(error) === 'ENOENT') return false // A newer launch has just replaced it.
      throw error
    }
  }
  const current = (): Launch | null => {
    const launch = readJson<Launch>(path)
    const isOurs = launch?.group === groupOf(caller) && !isOver(launch, look(found), caller)
    return isOurs && takeSeat(launch) ? launch : null
  }
  const listedBy = monotonicMs() + ATTACH_REMOTE_MS
  const turn = new Turn(found, caller)
  const begin = async (): Promise<Launch | 'blocked'> => {
    const before = readJson<Launch>(path)
    const isRestart =
      Number(caller.place.env['TORCHELASTIC_RESTART_COUNT']) > 0 || caller.earlier === caller.meeting
    const exists = (): boolean => (isOwn ? isRestart : hasData(found, caller.place))
    if (!isOwn && before !== null) await awaitListed(found, caller, before, listedBy)
    check(exists())
    // For a run that is on another machine, bucket.ts has waited.
    if (!isOwn && !isBucketView(found.dir)) {
      if (!(await awaitAggregator(found, turn))) return 'blocked'
    } else if (isRestart && !isBucketView(found.dir)) await awaitExits(found, caller)
    // A job that started at the same moment may have created the run during the wait.
    const resumed = exists()
    check(resumed)
    if (resumed) await deliverLeftovers(found, caller.place, isOwn ? caller.meeting : null)
    const launch = await newLaunch(found, caller, before, resumed)
    mkdirSync(join(dir, launch.id))
    takeSeat(launch)
    writeJson(path, launch, { mode: writersMode(dir) })
    // A supervisor names its run first.
    if (resumed && !isOwn && !caller.isSupervisor) announceResume({ ...launch, run: found.run })
    if (before !== null) await removeSeats(join(dir, before.id))
    return launch
  }
  for (;;) {
    const launch = await exclusively(join(dir, 'lock'), current, begin)
    if (launch !== 'blocked') return launch
    // Without the lock, so that any number of duplicates wait side by side.
    do {
      await sleep(ATTACH_POLL_MS)
      const own = current()
      if (own !== null) return own
    } while (turn.isBlocked(look(found)))
  }
}

async function newLaunch(
  found: FoundRun & { of?: RunStatus },
  caller: Caller,
  before: Launch | null,
  resumed: boolean,
): Promise<Launch> {
  const status = resumed ? await currentStatus(found) : look(found).status
  // The directory of a guest has only the jobs of its role on this machine.
  const whole = found.of ?? status
  const members = processCount(status, caller)
  const hasBegun = !resumed && before === null && isAwaitedRank(status, caller)
  return {
    id: randomBytes(8).toString('hex'),
    group: groupOf(caller),
    job: caller.job,
    seat: caller.seat,
    signature: caller.signature.join(),
    first: { host: hostName(), pid: caller.pid, procStart: procStart(caller.pid) },
    at: wallMs(),
    members,
    ...(hasBegun && { earlyRanks: members }),
    resumed,
    // Its steps are those of the ranks that have begun before it.
    lastStep: hasBegun ? null : lastStepOf(whole, caller.role),
    continuation: continuationOf(whole, caller, before),
  }
}

/**
 * Counts the jobs of the role. A restart within a job is not counted: its nodes come at different
 * times, and some ranks may go on. launch.json also knows the jobs that have stored nothing yet.
 */
function continuationOf(status: RunStatus | null, caller: Caller, before: Launch | null): Continuation {
  const stored = status?.continuations?.find(({ role }) => role === caller.role)
  const [a, b] = [stored?.follows, before?.continuation?.follows]
  const last = ((a?.jobs ?? -1) > (b?.jobs ?? -1) ? a : b) ?? { jobs: 0, processes: 0 }
  const processes = processCount(status, caller)
  const hasEnded = status?.state === 'ended' && processes > (before?.members ?? 0)
  const isOtherJob = before !== null && caller.job !== '' && caller.job !== before.job
  const isRequeued = before !== null && requeuesOf(before.group) !== requeuesOf(groupOf(caller))
  const follows = hasEnded || isOtherJob || isRequeued ? { jobs: last.jobs + 1, processes } : last
  return { jobs: {}, ...stored, ...(!caller.isPool && { follows }) }
}

const requeuesOf = (group: string): number => Number((JSON.parse(group) as unknown[])[2] ?? 0)

/** A colleague's umask may protect them. */
const removeSeats = (dir: string): Promise<void> =>
  rm(dir, { recursive: true, force: true, maxRetries: 3 }).catch(() => {})

/** Its processes have come and gone. Ranks that exited normally still leave a seat for one that is late. */
function isOver({ members, earlyRanks = 0, at }: Launch, { status, live }: Look, caller: Caller): boolean {
  const listed = ofRole(status?.members ?? [], caller.role)
  const joined = listed.slice(Math.max(0, members - (processCount(status, caller) - listed.length)))
  if (joined.length === 0 || ofRole(live, caller.role).length > 0) return false
  const isClean = joined.every(({ state }) => state === 'ended') && !status!.failed.some((one) => one.at > at)
  return !(isClean && earlyRanks + new Set(joined.map(({ rank }) => rank)).size < caller.worldSize)
}

function lastStepOf(status: RunStatus | null, role: string): number | null {
  if (status?.lastSteps !== undefined) return status.lastSteps.find((one) => one.role === role)?.step ?? null
  // An earlier version wrote this status. Its last rows are complete once the run has ended.
  const isComplete = status?.state === 'ended' && status.metrics.length === status.metricCount
  const rows = isComplete ? status.metrics.filter((one) => (one.role ?? DEFAULT_ROLE) === role) : []
  if (rows.length > 0) return rows.reduce((last, { step }) => Math.max(last, step), 0)
  const logged = ofRole(status?.members ?? [], role).filter(
    ({ lastStep, state }) => lastStep !== null && state !== 'rank-conflict',
  )
  return logged.length === 0 ? null : logged.reduce((last, { lastStep }) => Math.max(last, lastStep!), 0)
}

/** After a torchrun restart, the agent reports the exits of the previous ranks within moments. */
async function awaitExits(found: FoundRun, { role }: Caller): Promise<void> {
  const until = monotonicMs() + ATTACH_REMOTE_MS
  while (ofRole(look(found).live, role).length > 0 && monotonicMs() < until) await sleep(ATTACH_POLL_MS)
}

/** `end()` does not wait for delivery, so a script can be back before its previous launch is stored. */
async function awaitListed(found: FoundRun, caller: Caller, before: Launch, until: number): Promise<void> {
  if (caller.isSupervisor || caller.isPool) return
  const isListed = (): boolean => processCount(look(found).status, caller) > before.members
  while (isHere(before.first) && !isListed() && monotonicMs() < until) await sleep(ATTACH_POLL_MS)
}

/** A running process that the caller would duplicate. */
function rivalOf(seen: Look, caller: Caller, before: Launch | null): Process | MemberStatus | null {
  if (caller.isPool) return null
  const isSameJob = caller.job === '' || caller.job === before?.job
  const isSameSeat = (seat: string): boolean => !isSameJob || seat === caller.seat
  const member = ofRole(seen.live, caller.role).find(
    ({ rank, host, pool }) => pool !== true && (isSameSeat(`${rank}`) || host === caller.seat),
  )
  if (member !== undefined || before === null || !isSameSeat(before.seat)) return member ?? null
  if (processCount(seen.status, caller) > before.members) return null
  // It was admitted, and its ranks have not called init() yet.
  const { host, pid } = before.first
  if (host === hostName()) return pid !== caller.pid && isHere(before.first) ? before.first : null
  const isListed = seen.status?.processes.some((one) => one.host === host && one.pid === pid) === true
  return wallMs() - before.at < KEY_FREE_MS || (seen.isServed && isListed) ? before.first : null
}

/** What keeps the caller out of the run, and how long it may take to leave before that is a collision. */
interface Obstacle {
  error: RankzeroError
  graceMs: number
}

/** One caller's wait for the previous job of its role, or for another user's. */
class Turn {
  readonly #found: FoundRun
  readonly #caller: Caller
  /** How much each rival had logged when it was first seen. */
  readonly #progress = new Map<string, number>()
  #since: number | null = null
  #hasWarned = false

  constructor(found: FoundRun, caller: Caller) {
    this.#found = found
    this.#caller = caller
  }

  /** @throws RankzeroError COLLISION, LOCK_HELD once the grace is over, unless the caller waits. */
  isBlocked(seen: Look): boolean {
    const obstacle = this.#colleague(seen) ?? this.#rival(seen)
    if (obstacle === null) return false
    this.#since ??= monotonicMs()
    if (monotonicMs() - this.#since < obstacle.graceMs) return true
    if (this.#caller.onCollision !== 'wait') throw obstacle.error
    if (!this.#hasWarned) say(`${obstacle.error.message}; waiting for it to end`)
    this.#hasWarned = true
    return true
  }

  /** This job's agents cannot connect to another user's aggregator, whatever their roles. */
  #colleague({ live }: Look): Obstacle | null {
    const uid = otherHolder(this.#found)
    if (uid === null) return null
    const what = `run ${this.#found.run} is still running as user ${uid}, whose secret this job cannot read`
    return {
      error: new RankzeroError('COLLISION', what, 'wait for that job to end, or use --on-collision wait'),
      graceMs: live.length > 0 ? ATTACH_GRACE_MS : ATTACH_DELIVERY_MS,
    }
  }

  #rival(seen: Look): Obstacle | null {
    const caller = this.#caller
    const rival = rivalOf(seen, caller, readJson<Launch>(launchPath(this.#found, caller)))
    if (rival === null) return null
    // A process on another node may have died with it. One that logs on has not.
    const id = `${rival.host} ${rival.pid}`
    const logged = 'logged' in rival ? rival.logged : 0
    const first = this.#progress.get(id) ?? logged
    this.#progress.set(id, first)
    // The caller itself has ended its previous run, and that record is on its way.
    const isAlive = isHere(rival) ? rival.pid !== caller.pid : logged > first
    // COLLISION is about a key, which `--resume RUN` does not ask for.
    const isNamed = caller.isSupervisor && caller.resume !== null && !RESUME_MODES.includes(caller.resume)
    const error = new RankzeroError(
      isNamed ? 'LOCK_HELD' : 'COLLISION',
      `run ${this.#found.run} is still running: role '${caller.role}' is held by process ${rival.pid} ` +
        `on host ${rival.host}`,
      'wait for that job to end, use --on-collision wait, or join the run with another --role',
      { detail: { holder: { host: rival.host } } },
    )
    return { error, graceMs: isAlive ? ATTACH_GRACE_MS : ATTACH_REMOTE_MS }
  }
}

/** Waits until an aggregator that is about to exit has. False if the caller must wait for a job instead. */
async function awaitAggregator(found: FoundRun, turn: Turn): Promise<boolean> {
  for (const begun = monotonicMs(); ; await sleep(ATTACH_POLL_MS)) {
    const seen = look(found)
    if (turn.isBlocked(seen)) return false
    const isIdle = seen.isServed && seen.live.length === 0 && (seen.status?.members.length ?? 0) > 0
    // A supervisor keeps its aggregator, whether or not that has got the key.
    const mayStay = ['acquiring', 'refused', 'live'].includes(seen.status?.state ?? '')
    if (!isIdle || monotonicMs() - begun >= (mayStay ? ATTACH_GRACE_MS : ATTACH_DELIVERY_MS)) return true
    if (seen.status?.state === 'draining') writeFileSync(yieldPath(found.dir), '')
  }
}
