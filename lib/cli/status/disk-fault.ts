/** What `status`, `audit` and `sync` show of a run whose disk is full. */
import { dirname, resolve } from 'node:path'
import { RankzeroError } from '../../base/errors.ts'
import {
  diskFaults, faultText, findFullDisk, readBacklog, type FullDiskReport,
} from '../../launch/backlog/backlog.ts'
import { recount, total, withBacklog, type Undelivered } from '../../launch/backlog/core-backlog.ts'
import { plural } from '../../base/terminal.ts'
import { readEndpoint, readStatus } from '../../ledger/run-directory.ts'
import type { RunStatus } from '../../record/run-status.ts'
import type { Audit } from '../../state/types.ts'
import { unknown } from '../../reader/live-status.ts'
import { findRun, parentOf, type FoundRun } from '../../reader/find-run.ts'

export interface Blocked extends FullDiskReport {
  backlog: Undelivered[]
}

/** Null if no full disk holds up the run. */
export function blockedByDisk(found: FoundRun): Blocked | null {
  const place = { ...found, meeting: readEndpoint(found.dir)?.meeting ?? null }
  const report = findFullDisk(place, readStatus(found.dir))
  return report
    && { ...report, backlog: readBacklog({ ...place, meeting: report.meeting, parents: [parentOf(found)] }) }
}

/** The newest status, with the fault and with the points that wait on this node. */
export function blockedStatus(found: FoundRun, blocked: Blocked): RunStatus {
  return { ...withBacklog(blocked.status ?? unknown(found), blocked.backlog), fault: faultText(blocked) }
}

/** The audit of the ledger, with the fault and with the points that wait on this node. */
export function blockedAudit(books: Audit, blocked: Blocked): Audit & { fault: string; remedy: string } {
  const ranks = recount(books.ranks, blocked.backlog, ({ origin: { instance, rank } }, attempt) => ({
    instance, rank, attempt, state: 'live' as const,
    logged: 0, admitted: 0, lost: 0, pending: 0, duplicates: 0, refused: 0,
  }))
  const complete = books.complete && books.status !== null && total(ranks, 'pending') === 0
  return { ...books, ranks, complete, fault: faultText(blocked), remedy: blocked.remedy }
}

/** Calls `open`; if that fails because the disk is full, the error says so. */
export function openOrFault<T>(open: () => T, blocked: Blocked | null): T {
  try {
    return open()
  } catch (error) {
    throw blocked === null ? error : unreadable(blocked)
  }
}

function unreadable({ fault, remedy, backlog }: Omit<Blocked, 'status' | 'caveat'>): RankzeroError {
  const pending = plural(total(backlog, 'logged') - total(backlog, 'lost'), 'point')
  return new RankzeroError('LEDGER', `${fault}; the run has no readable ledger, and up to ${pending} on this `
    + 'node are pending', remedy)
}

/** As `findRun`, but names the full disk if that kept the run directory from being created. */
export function findRunOrFault(parent: string, run: string): FoundRun {
  try {
    return findRun(parent, run)
  } catch (error) {
    const isMissing = error instanceof RankzeroError && error.code === 'NO_SUCH_RUN'
    const report = diskFaults().find((one) =>
      [one.dir, dirname(one.dir)].includes(resolve(parent)) && [one.run, 'latest'].includes(run))
    if (!isMissing || report === undefined) throw error
    throw unreadable({ ...report, backlog: readBacklog({ ...report, parents: [parent] }) })
  }
}
