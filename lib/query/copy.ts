/**
 * Run directories that were copied, as with rsync. Their files may be of different moments, and status.json
 * tells how far the original had come.
 */
import { existsSync, realpathSync } from 'node:fs'
import { inodeOf, readEndpoint, readStatus } from '../backend/local.ts'
import { ledgerPath } from '../ledger/run-paths.ts'
import { RankzeroError } from '../base/errors.ts'
import { count, say } from '../base/terminal.ts'
import { LOG_SUFFIXES, UnlockedLedger } from '../ledger/unlocked.ts'
import type { RunStatus } from '../record/run-status.ts'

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

/** What the copy lacks; null if it has every entry that its status counts, or is no copy. */
export function whyIncomplete(dir: string, status: RunStatus | null): string | null {
  const expected = status?.ledger?.entries ?? 0
  if (expected === 0 || !isCopy(dir, status)) return null
  const found = entriesIn(dir)
  if (found >= expected) return null
  return `${dir} is an incomplete copy: its ledger has ${count(found)} of ${count(expected)} entries`
}

function entriesIn(dir: string): number {
  try {
    const ledger = new UnlockedLedger(ledgerPath(dir), true)
    try {
      return ledger.last()
    } finally {
      ledger.close()
    }
  } catch (error) {
    if (error instanceof RankzeroError) return 0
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

const unsafe = (why: string): RankzeroError =>
  new RankzeroError(
    'NOT_WRITABLE',
    `${why}, so writing to it would make the loss permanent`,
    `${COPY_AGAIN}; if the original is gone, continue from it with --fork-from`,
  )

/** @throws RankzeroError NOT_WRITABLE if the directory is an incomplete copy. */
export function mustBeComplete(dir: string): void {
  const why = whyIncomplete(dir, readStatus(dir))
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
