/**
 * A run directory that was copied: one of the copies is where the run goes on, the others follow it.
 *
 * In: a run directory that did not end, the place where its run goes on. Out: the same entries and files.
 * Invariants: what waited on this node goes into one ledger and never into two; a copy that has gone on by
 * itself is left as it is; nothing is taken away from either.
 */
import { copyFileSync, existsSync, readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { inodeOf, readEndpoint, readStatus, writeStatus } from '../../ledger/run-directory.ts'
import { ledgerPath } from '../../ledger/run-paths.ts'
import { messageOf, RankzeroError } from '../../base/errors.ts'
import type { DaemonPlace } from '../../launch/daemons.ts'
import { openLedger, tryLock, type Entry, type Ledger } from '../../ledger/index.ts'
import { LEDGER_READ_ENTRIES } from '../../ledger/limits.ts'
import { fencePath, findMoved } from '../../lock/meeting.ts'
import { prepareCopy } from '../../query/copy.ts'
import { openToRead } from '../../query/index.ts'
import { deliver, isDelivered, isSame, type Delivered, type Target } from './deliver.ts'
import { formerOf, parentOf, type FoundRun } from '../../reader/find-run.ts'

/** As `deliver`, but that a copy leaves it to the directory where its run goes on, and then follows. */
export async function deliverRun(place: DaemonPlace, target: Target): Promise<Delivered> {
  const { run, runDir, left } = target
  const before = runDir === null ? null : readStatus(runDir)
  const isDone = before !== null && isDelivered(before) && left === null
  const home = run === null || runDir === null || isDone ? null : homeOf({ run, dir: runDir }, place.lockDirs)
  if (home === null || run === null || runDir === null) return deliver(place, target)
  const parent = parentOf(home)
  const first = await deliver({ ...place, dir: parent },
    { ...target, parent, former: formerOf(home), runDir: home.dir })
  if (first.state !== 'ended') return { ...first, error: first.error ?? `the run continues in ${home.dir}` }
  try {
    follow({ run, dir: runDir }, home)
    const admitted = readStatus(runDir)?.books.admitted ?? 0
    return { ...first, dir: runDir, delivered: admitted - (before?.books.admitted ?? 0) }
  } catch (error) {
    const remedy = error instanceof RankzeroError ? error.remedy : undefined
    return { ...first, dir: runDir, state: 'interrupted', error: messageOf(error), remedy }
  }
}

/** Where the run of this directory goes on, if that is another one that is still there; null: here. */
export function homeOf({ run, dir }: FoundRun, lockDirs: readonly string[]): FoundRun | null {
  const here = readEndpoint(dir)
  if (here === null) return null
  const home = [findMoved(lockDirs, here.ledger)?.dir, here.dir]
    .find((one) => one !== undefined && readEndpoint(one)?.ledger === here.ledger)
  return home === undefined || isSame(home, dir) ? null : { run, dir: home }
}

/** Makes a copy equal to its run. @throws RankzeroError LOCK_HELD, USAGE: it has gone on by itself. */
export function follow(copy: FoundRun, home: FoundRun): void {
  const lock = tryLock(fencePath(copy.dir))
  if (lock === null) {
    throw new RankzeroError('LOCK_HELD', `another process is using ${copy.dir}`, 'run rankzero sync again')
  }
  try {
    prepareCopy(copy.dir)
    const theirs = openToRead(home.dir)
    const ours = openLedger(ledgerPath(copy.dir))
    try {
      if (!appendRest(ours, (first) => theirs.entries(first))) {
        const why = `${copy.dir} is a copy of ${home.dir}, but their records have diverged`
        throw new RankzeroError('USAGE', why, 'inspect both with rankzero status; nothing was changed')
      }
    } finally {
      ours.close()
      theirs.close()
    }
    copyFiles(home.dir, copy.dir)
    const picture = readStatus(home.dir)
    if (picture !== null) {
      const ledger = picture.ledger && { ...picture.ledger, inode: inodeOf(ledgerPath(copy.dir)) }
      writeStatus(copy.dir, { ...picture, dir: copy.dir, ledger })
    }
  } finally {
    lock.release()
  }
}

/** Appends what `ours` lacks. False if it has entries that the other ledger does not have. */
export function appendRest(
  ours: Ledger, theirs: (first: number) => Iterable<Entry>, onProgress?: (pos: number) => void,
): boolean {
  const last = ours.append([])
  let isNext = last === 0
  let entries: Entry[] = []
  for (const entry of theirs(Math.max(1, last))) {
    if (isNext) entries.push(entry)
    else isNext = isEqual(entry, firstOf(ours, last))
    if (!isNext) break
    if (entries.length < LEDGER_READ_ENTRIES) continue
    ours.append(entries)
    onProgress?.(entry.pos)
    entries = []
  }
  if (isNext) ours.append(entries)
  return isNext
}

function firstOf(ledger: Ledger, pos: number): Entry | undefined {
  for (const entry of ledger.entries(pos)) return entry
  return undefined
}

const isEqual = (a: Entry, b: Entry | undefined): boolean => textOf(a) === textOf(b)
const textOf = (entry: Entry | undefined): string => JSON.stringify(entry, (_, value: unknown) =>
  value instanceof Uint8Array ? Buffer.from(value).toString('base64') : value)

/** These are each directory's own, or were made equal already. */
const OWN = /^(ledger\.sqlite|term\.lock|status\.json|endpoint\.json|secret)/

/** What backends have written since, such as rows.jsonl: they are told of each point once. */
function copyFiles(from: string, to: string): void {
  for (const file of readdirSync(from, { withFileTypes: true })) {
    if (!file.isFile() || OWN.test(file.name)) continue
    const [source, target] = [join(from, file.name), join(to, file.name)]
    if (!existsSync(target) || statSync(target).size !== statSync(source).size) copyFileSync(source, target)
  }
}
