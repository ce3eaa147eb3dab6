/** Repairs a run directory that was deleted or moved while its aggregator had the ledger open. */
import { existsSync, mkdirSync, renameSync, rmSync, statSync, symlinkSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { errnoOf, messageOf } from '../../base/errors.ts'
import { procLink, procNames } from '../../base/platform.ts'
import type { Notice } from '../../journal/notices.ts'
import { copyOpenLedger, openLedger } from '../../ledger/index.ts'
import { createRunDirectory } from '../../ledger/run-directory.ts'
import { ledgerPath } from '../../ledger/run-paths.ts'
import { deletedText } from '../../query/status/gaps.ts'
import { DISPLACED_MS } from '../limits.ts'
import type { Part } from '../part.ts'
import type { PartsContext } from '../parts-context.ts'

/** @param print For the job's stderr, since no status may be written any more. */
export function displacedDirectory(
  { dir, clock, session, lifetime }: PartsContext,
  print: (notice: Notice) => void,
): Part {
  const displacement = new Displacement(dir)
  const look = (isLast: boolean): void => {
    try {
      const repair = lifetime.isFenced || session.closing ? null : displacement.look(clock(), isLast)
      if (repair === null) return
      print({ id: `displaced:${repair.line}`, line: repair.line })
      if (repair.mustLeave) lifetime.leave(repair.line)
    } catch (error) {
      const line = `the run directory is gone and cannot be restored, so the run is lost: ${messageOf(error)}`
      print({ id: 'displaced', line })
    }
  }
  return { poll: () => look(false), beforeDrain: () => look(true) }
}

interface Repair {
  /** For the job's stderr. */
  line: string
  /** This aggregator's files are gone, so a successor has to go on. */
  mustLeave: boolean
}

class Displacement {
  readonly #dir: string
  readonly #inode: number
  #missingSince: number | null = null
  #lookedAt = -Infinity

  constructor(dir: string) {
    this.#dir = dir
    this.#inode = statSync(ledgerPath(dir)).ino
  }

  /** Null while all is in place. `isLast`: the run is about to end, so there is no later look. */
  look(now: number, isLast: boolean): Repair | null {
    if (!isLast && Math.abs(now - this.#lookedAt) < DISPLACED_MS) return null
    this.#lookedAt = now
    if (!isGone(ledgerPath(this.#dir))) return (this.#missingSince = null)
    const moved = this.#movedTo()
    if (moved !== null) return link(this.#dir, moved, now)
    // `rm -r` may still be at work.
    this.#missingSince ??= now
    return isLast || now > this.#missingSince ? recreate(this.#dir, now) : null
  }

  /** The kernel knows the present name of an open file. */
  #movedTo(): string | null {
    for (const fd of procNames('self/fd')) {
      try {
        const path = procLink(`self/fd/${fd}`)
        if (path === ledgerPath(dirname(path)) && statSync(path).ino === this.#inode) return dirname(path)
      } catch {
        // It was closed meanwhile.
      }
    }
    return null
  }
}

function isGone(path: string): boolean {
  try {
    statSync(path)
    return false
  } catch (error) {
    return errnoOf(error) === 'ENOENT'
  }
}

/** Every process of the job has the old path, and would otherwise start a second run with this ID there. */
function link(dir: string, moved: string, now: number): Repair {
  const isWithParent = basename(dir) === basename(moved) && !existsSync(dirname(dir))
  const [from, to] = isWithParent ? [dirname(dir), dirname(moved)] : [dir, moved]
  mkdirSync(dirname(from), { recursive: true })
  if (existsSync(from)) renameSync(from, join(moved, `.written-after-move-${now}`))
  rmSync(from, { force: true })
  symlinkSync(to, from)
  const remedy = `The job continues through the link ${from}; remove it after the job has ended`
  return { line: `the run directory was moved to ${moved}. ${remedy}`, mustLeave: false }
}

function recreate(dir: string, at: number): Repair {
  createRunDirectory(dir)
  const [path, draft] = [ledgerPath(dir), join(dir, '.ledger.tmp')]
  let hasValues = true
  try {
    rmSync(draft, { force: true })
    copyOpenLedger(path, draft)
  } catch {
    // Another host of a network file system has deleted it, and its pages with it.
    rmSync(draft, { force: true })
    hasValues = false
  }
  const copy = openLedger(draft)
  copy.append([{ type: 'note', kind: 'gap', body: { found: 0, expected: 0, deleted: { hasValues } }, at }])
  copy.close()
  for (const suffix of ['-wal', '-shm', '-journal']) rmSync(path + suffix, { force: true })
  renameSync(draft, path)
  return { line: `${dir}: ${deletedText(hasValues)}`, mustLeave: true }
}
