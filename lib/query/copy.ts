/**
 * Run directories that were copied, as with rsync. Their files may be of different moments, and status.json
 * tells how far the original had come.
 */
import { existsSync, realpathSync } from 'node:fs'
import { wallMs } from '../base/clock.ts'
import { printable } from '../base/printable.ts'
import { isWrittenHere } from '../ledger/ledger.ts'
import { inodeOf, readEndpoint, readStatus, stampOf } from '../ledger/run-directory.ts'
import { ledgerPath } from '../ledger/run-paths.ts'
import { RankzeroError } from '../base/errors.ts'
import { count, say } from '../base/terminal.ts'
import { LOG_SUFFIXES, UnlockedLedger } from '../ledger/unlocked.ts'
import type { RunStatus } from '../record/run-status.ts'
import type { Notes } from '../state/types.ts'
import { STATUS_LIVE_MS } from './limits.ts'

const COPY_AGAIN = 'copy the run directory again'

/** Whether the ledger is another file than the one that the run's last aggregator wrote. */
export function isCopy(dir: string, status: RunStatus | null): boolean {
  const inode = inodeOf(ledgerPath(dir))
  if (status?.ledger !== undefined && inode !== '') return status.ledger.inode !== inode
  const original = status?.dir ?? readEndpoint(dir)?.dir
  if (original === undefined || original === dir) return false
  return !existsSync(original) || realpathSync(original) !== realpathSync(dir)
}

/** An ended run has no log, so one that is there may be left from an earlier copy. */
export const mayBeTorn = (dir: string, status: RunStatus | null): boolean =>
  isCopy(dir, status) || (status?.state === 'ended' && hasLog(dir))

const hasLog = (dir: string): boolean => LOG_SUFFIXES.some((suffix) => existsSync(ledgerPath(dir) + suffix))

export type Gap = Notes['gap']

/** Null if the ledger has every entry that its status counts. */
export function gapIn(dir: string, status: RunStatus | null): Gap | null {
  const [path, expected] = [ledgerPath(dir), status?.ledger?.entries ?? 0]
  if (expected === 0 || isWrittenHere(path)) return null
  const isOriginal = !isCopy(dir, status)
  if (isOriginal && status?.state === 'ended' && status.ledger?.stamp === stampOf(path)) return null
  // An original that cannot be read is damaged, which its readers report.
  const found = existsSync(path) ? (entriesIn(path) ?? (isOriginal ? expected : 0)) : 0
  return found < expected ? { found, expected } : null
}

/** `gapIn` as a sentence, for readers. They do not check an original that is being written. */
export function whyIncomplete(dir: string, status: RunStatus | null): string | null {
  const isLive = status?.state !== 'ended' && wallMs() - (status?.updatedAt ?? 0) < STATUS_LIVE_MS
  const gap = isLive && !isCopy(dir, status) ? null : gapIn(dir, status)
  return (
    gap &&
    `${dir} is an incomplete copy: its ledger has ${count(gap.found)} of ${count(gap.expected)} entries`
  )
}

function entriesIn(path: string): number | null {
  try {
    const ledger = new UnlockedLedger(path, true)
    try {
      return ledger.last()
    } finally {
      ledger.close()
    }
  } catch (error) {
    if (error instanceof RankzeroError) return null
    throw error
  }
}

export const incompleteWarning = (why: string): string =>
  `${why}, so the newest values are missing; ${COPY_AGAIN}`

const warned = new Set<string>()

/** Once per directory, because readers that follow a run ask again and again. */
export function warnIncomplete(dir: string, why: string | null): void {
  if (why === null || warned.has(dir)) return
  warned.add(dir)
  say(incompleteWarning(why))
}

export function warnGaps(dir: string, status: RunStatus | null): void {
  for (const gap of status?.gaps ?? []) {
    if (!warned.has(`${dir} ${gap}`)) say(printable(`${dir}: ${gap}`))
    warned.add(`${dir} ${gap}`)
  }
}

const unsafe = (why: string): RankzeroError =>
  new RankzeroError(
    'NOT_WRITABLE',
    `${why}, so writing to it would make the loss permanent`,
    `${COPY_AGAIN}; if the original is gone, continue from it with --fork-from`,
  )

/**
 * A copy can be made again. If the original itself is incomplete, its job goes on and records the gap.
 * @throws RankzeroError NOT_WRITABLE if the directory is an incomplete copy.
 */
export function mustBeComplete(dir: string): void {
  const status = readStatus(dir)
  const why = isCopy(dir, status) ? whyIncomplete(dir, status) : null
  if (why !== null) throw unsafe(why)
}

/**
 * Call it with the run's lock held, before SQLite opens the ledger: SQLite would apply any log that it finds.
 * @throws RankzeroError NOT_WRITABLE.
 */
export function prepareCopy(dir: string): void {
  if (!mayBeTorn(dir, readStatus(dir))) return
  let ledger: UnlockedLedger
  try {
    ledger = new UnlockedLedger(ledgerPath(dir), true)
  } catch {
    return // SQLite finds the same fault, and the caller handles it as for any ledger.
  }
  try {
    if (!ledger.makeWritable()) throw unsafe(`the ledger in ${dir} was copied while it was written`)
  } finally {
    ledger.close()
  }
}
