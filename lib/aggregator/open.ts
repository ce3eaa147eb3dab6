import { randomBytes } from 'node:crypto'
import { existsSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { keysOf, loadDrivers, readChosen, writeChosen, type Drivers } from '../backend/index.ts'
import { createRunDirectory, readEndpoint, readStatus } from '../ledger/run-directory.ts'
import { ledgerPath } from '../ledger/run-paths.ts'
import { isBucketRun, isBucketDir, isGuestDir } from '../base/bucket-dir.ts'
import { refuseBucketMount } from '../base/bucket-mounts.ts'
import { wallMs } from '../base/clock.ts'
import type { LedgerUploader } from '../bucket/index.ts'
import type { Keys } from '../config/keys.ts'
import { isBucketView } from '../ledger/bucket-head.ts'
import { openLedger, type Ledger } from '../ledger/index.ts'
import { LATE_RUNS_MAX } from './limits.ts'
import { tryLock, type LockDb } from '../ledger/lockdb.ts'
import { openReadable, type Aside } from './storage/aside.ts'
import {
  elect, fencePath, headLockName, readBegun, readMeeting, removeMeeting, writeBegun, writeMoved, type Begun,
  type Election, type Etcd,
} from '../lock/index.ts'
import { gapIn, mustBeComplete, type Gap } from '../query/copy.ts'
import { meetingOfRun } from '../rank/index.ts'
import { runIdOf } from '../record/run-id.ts'
import type { AggregatorOptions } from './options.ts'

/** The run that this aggregator won: elected, named, not yet created on disk when `ledger` is null. */
export interface Won {
  run: string
  /** Run directory. */
  dir: string
  meeting: string
  election: Election
  /** Lock and ledger of a run that is there; null: it is made later. */
  lock: LockDb | null
  ledger: Ledger | null
  /** Of that ledger. */
  fence: Fence | null
  /** A ledger that could not be read. */
  aside: Aside | null
  /** What its ledger lacks of the entries that its last status counted. */
  gap: Gap | null
  /** One pod has it to itself. */
  apart: boolean
}

export interface WinOptions {
  meeting: string | null
  run: string | null
  runDir?: string | null
  fresh: boolean
  begunAt?: number | null
  adopt?: boolean
  /** `sync` takes up what has ended, whenever that was. */
  closing?: boolean
  apart?: boolean
  parent: string
  lockDir: string
  /** When somebody wanted this aggregator (ms since the epoch); null: when its process began. */
  askedAt?: number | null
}

/**
 * Wins the election of a meeting id, then re-reads the run that belongs to it or mints one. Null: another
 * aggregator has it. `meeting` null mints the run first and derives the meeting from it (a supervisor's new
 * run).
 */
export function winRun(o: WinOptions): Won | null {
  const minted = o.run ?? runIdOf(o.begunAt ?? wallMs(), randomBytes(3).toString('hex'))
  const meeting = o.meeting ?? meetingOfRun(minted, process.getuid?.() ?? 0)
  const election = elect(o.lockDir, headLockName(meeting))
  if (election === null) return null
  const known = o.fresh ? null : readMeeting(o.lockDir, meeting) ?? halfMade(o.lockDir, meeting)
  const lost = (): null => {
    election.release()
    return null
  }
  const isSpare = o.meeting !== null && known === null && !o.fresh && o.closing !== true
  if (isSpare && cameTooLate(o, meeting)) return lost()
  const run = o.run ?? known?.run ?? minted
  const there = known !== null && known.run === run ? known.dir : join(o.parent, run)
  const dir = o.runDir ?? there
  if (dir !== there) moveMeeting(o.lockDir, meeting, { run, dir })
  refuseBucketMount(dir)
  mustBeComplete(dir)
  const found = { run, dir, meeting, election, apart: o.apart === true, gap: gapIn(dir, readStatus(dir)) }
  if (!existsSync(ledgerPath(dir))) {
    // `attach` reserves a run as an empty directory, which the aggregators of two jobs may race for.
    const isReserved = o.adopt !== true && existsSync(dir) && readEndpoint(dir) === null
    const lock = isReserved ? tryLock(fencePath(dir)) : undefined
    if (o.adopt === true || lock === null) return lost()
    return { ...found, lock: lock ?? null, ledger: null, fence: null, aside: null }
  }
  // Before the ledger is opened: SQLite's own locks are not to be trusted where this one is not.
  const lock = tryLock(fencePath(dir))
  if (lock === null) return lost()
  const opened = openReadable(dir)
  // Before anything is read of it: a holder that lost its lock and does not know it (it was stopped, say)
  // would add what we never learn.
  const fence = opened.ledger === null ? null : raiseTerm(lock, meeting, opened.ledger)
  const before = readEndpoint(dir)?.dir ?? dir
  if (opened.ledger !== null && before !== dir) {
    writeMoved(o.lockDir, opened.ledger.id, { run, dir })
    moveBackends(opened.ledger, before, dir)
  }
  const apart = opened.ledger === null ? found.apart : opened.ledger.meta()['apart'] === 'true'
  return { ...found, lock, fence, ...opened, apart }
}

/** Whoever goes on where we die half-way must not begin the run anew where its directory was. */
function moveMeeting(lockDir: string, meeting: string, begun: Begun): void {
  writeBegun(lockDir, meeting, begun)
  removeMeeting(lockDir, meeting)
}

/** Files that a backend keeps in the run directory. */
function moveBackends(ledger: Ledger, from: string, to: string): void {
  const moved = Object.entries(readChosen(ledger.meta())).map(([name, place]) => [name,
    Object.fromEntries(Object.entries(place).map(([key, value]) =>
      [key, value.startsWith(`${from}/`) ? join(to, value.slice(from.length + 1)) : value]))])
  ledger.setMeta('backends', writeChosen(Object.fromEntries(moved)))
}

/** What one before us began and did not live to make known. */
function halfMade(lockDir: string, meeting: string): Begun | null {
  const begun = readBegun(lockDir, meeting)
  return begun !== null && existsSync(begun.dir) ? begun : null
}

/**
 * On a busy machine agent and supervisor start more than one of us before the first answers. One that wins
 * only after the whole run has been served must not begin another, nor that one again, which would be `live`
 * for a while: the run ended after we were asked for.
 */
function cameTooLate(o: WinOptions, meeting: string): boolean {
  const now = wallMs()
  const asked = o.askedAt ?? now - process.uptime() * 1000
  // An end that is still to come is of before the clock was set back.
  const isLate = (at: number): boolean => at > asked && at <= now
  const hasEnded = (dir: string): boolean => {
    const status = readStatus(dir)
    // With several roles, `endedAt` is the end of the main one.
    if (status?.roles !== undefined) return status.state === 'ended' && isLate(status.updatedAt)
    return isLate(status?.endedAt ?? -Infinity)
  }
  if (o.run !== null) return hasEnded(join(o.parent, o.run))
  return candidates(o).some((dir) => readEndpoint(dir)?.meeting === meeting && hasEnded(dir))
}

/** Run ids begin with the time: that of the first rank, or, of the newest, another rank's. */
function candidates({ parent, begunAt }: Pick<WinOptions, 'parent' | 'begunAt'>): string[] {
  try {
    const names = readdirSync(parent).filter((name) => !name.startsWith('.')).sort()
    const stamp = begunAt == null ? null : runIdOf(begunAt, '')
    const first = stamp === null ? [] : names.filter((name) => name.startsWith(stamp))
    return [...first, ...names.slice(-LATE_RUNS_MAX)].map((name) => join(parent, name))
  } catch {
    return []
  }
}

export interface Loaded { keys: Keys; drivers: Drivers; names: string[] }

/** The code of its backends and what they log in with: of those that it began with, and of new ones. */
export async function loadFor(options: AggregatorOptions, { ledger, dir }: Won): Promise<Loaded> {
  const { keys, closing, addedBackends = [] } = options
  const backends = closing && ledger !== null ? addedBackends : [...options.backends, ...addedBackends]
  const names = [...Object.keys(readChosen(ledger?.meta() ?? {})), ...isGuestDir(dir) ? [] : backends]
  if (isBucketRun(dir)) names.push('bucket')
  return { names, keys: await keys(keysOf(names)), drivers: await loadDrivers(names) }
}

/** With what else guards its key, and with the uploader of a run in a bucket. */
export interface Served extends Won { lockServers: Etcd | null; uploader: LedgerUploader | null }

export async function winServed(options: AggregatorOptions): Promise<Served | null> {
  const { runDir, run, parent, adopt, supervised, closing, meeting, lockDir } = options
  const known = isBucketDir(parent) && meeting !== null
    ? readMeeting(lockDir, meeting) ?? halfMade(lockDir, meeting) : null
  const named = runDir ?? (run === null ? null : known?.run === run ? known.dir : join(parent, run))
  if (named !== null && !adopt && isBucketView(named)) {
    await (await import('../bucket/index.ts')).restoreLedger(named)
  }
  const won = winRun(options)
  if (won === null) return null
  const bucket = isBucketRun(won.dir) ? await import('../bucket/index.ts') : null
  return {
    ...won, lockServers: await options.lockServers(won.ledger?.meta()['lockServers'] ?? ''),
    uploader: bucket && (isGuestDir(won.dir) ? new bucket.Guest(won.run, won.dir)
      : new bucket.Uploader(won.dir, supervised, closing)),
  }
}

/** Makes the run directory with its ledger; only the head ever does. */
export function createRun({ run, dir, meeting }: Begun & { meeting: string }, lockDir: string): Ledger {
  writeBegun(lockDir, meeting, { run, dir })
  createRunDirectory(dir)
  return openLedger(ledgerPath(dir))
}

/** Held as long as the aggregator lives; the term grows with every holder. */
export interface Fence {
  readonly term: number
  release(): void
}

/** The fence of a run directory. Null: another aggregator, perhaps of another host, works in it. */
export function takeFence(
  { dir, meeting, lock: held, ledger, fence }: Omit<Won, 'run' | 'election' | 'aside' | 'apart' | 'gap'>,
  into: Ledger,
): Fence | null {
  if (fence !== null && ledger === into) return fence
  const lock = held ?? tryLock(fencePath(dir))
  return lock === null ? null : raiseTerm(lock, meeting, into)
}

function raiseTerm(lock: LockDb, meeting: string, ledger: Ledger): Fence {
  const term = lock.advance({ meeting, pid: String(process.pid) }, ledger.term())
  ledger.fence(term)
  return { term, release: () => lock.release() }
}

/** Another holder of a higher term has the run: our lock was lost. */
export function isFenced(ledger: Ledger, { term }: Fence): boolean {
  try {
    return ledger.term() > term
  } catch {
    return false // The next commit says what is wrong with it.
  }
}
