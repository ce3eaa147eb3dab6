/** Shows a head as a local run directory without a ledger, which the usual readers can open. */
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { wallMs } from '../base/clock.ts'
import { parseJson } from '../base/subprocess.ts'
import { replaceFile } from '../base/temporary.ts'
import { removeDerived } from '../indexer/staging.ts'
import { cachePath, isBucketView, lastOf, readPacked, type Head } from '../ledger/bucket-head.ts'
import { isHeld, tryLock } from '../ledger/lockdb.ts'
import { writeStatus } from '../ledger/run-directory.ts'
import { endpointPath, ledgerPath } from '../ledger/run-paths.ts'
import { LOG_SUFFIXES, UnlockedLedger } from '../ledger/unlocked.ts'
import { fencePath } from '../lock/meeting.ts'
import { editsPath } from '../query/edits.ts'
import { isLive, type StoredHead } from './heads.ts'
import { isStillOwn, readOwn, storedUntil } from './own.ts'
import type { RunStore } from './store.ts'

export type Notify = (line: string) => void

export const textOf = (path: string): string | null => (existsSync(path) ? readFileSync(path, 'utf8') : null)

/** Of the head that the directory reflects. */
export const shownEtag = (dir: string): string | null => textOf(cachePath(dir, 'etag'))

/** An aggregator of this machine has the run, so the bucket has nothing newer. */
export const isServedHere = (dir: string): boolean => existsSync(ledgerPath(dir)) && isHeld(fencePath(dir))

/** Makes the local directory of a run agree with its head. Entries that only this machine has are kept. */
export function showRun(store: RunStore, run: string, stored: StoredHead | null, notify: Notify): void {
  const dir = join(store.parent, run)
  const head = stored?.head ?? null
  if (existsSync(ledgerPath(dir))) {
    const own = readOwn(dir)
    const isOwn = head === null ? own?.known == null : isStillOwn(own, head)
    if (isOwn || !giveUp(dir, run, stored, notify)) {
      if (stored === null || head === null || !isOwn) return
      showEdits(dir, head.header.edits)
      return replaceFile(cachePath(dir, 'etag'), stored.etag)
    }
  }
  if (stored === null || head === null || head.header.unfinished === 'copy') {
    if (isBucketView(dir)) rmSync(dir, { recursive: true, force: true })
    return
  }
  // Another rank of this node may have added its launch since.
  if (isBucketView(dir) && shownEtag(dir) === stored.etag) return
  const before = readPacked<Head>(cachePath(dir, 'head'))?.header
  if (before !== undefined && before.id !== head.header.id) rmSync(dir, { recursive: true, force: true })
  mkdirSync(cachePath(dir), { recursive: true })
  replaceFile(cachePath(dir, 'head'), stored.bytes)
  if (head.header.index === null) removeDerived(dir)
  showEdits(dir, head.header.edits)
  showLaunches(dir, head.header.launches)
  showStatus(store, dir, head.header, lastOf(head))
  replaceFile(cachePath(dir, 'etag'), stored.etag)
}

export function showEdits(dir: string, edits: string | null): void {
  if (edits !== null && edits !== textOf(editsPath(dir))) replaceFile(editsPath(dir), edits)
}

function showStatus(store: RunStore, dir: string, head: Head, entries: number): void {
  const { status, isOpen, at, run, unfinished } = head
  if (status === null) return
  const bucket = { url: store.url, entries, ...(isOpen && { heardAt: at + wallMs() - store.now() }) }
  const fault = unfinished === 'rm' ? `it is partly deleted; run rankzero rm ${run} again` : status.fault
  const waiting = {
    id: 'bucket:inbox',
    line: `another job's data waits to be merged; run rankzero sync ${run}`,
  }
  const isWaiting = head.rings !== head.merged && !isLive(store, head)
  const notices = isWaiting ? [...(status.notices ?? []), waiting] : status.notices
  writeStatus(dir, { ...status, dir, ledger: undefined, fault, bucket, notices })
}

/** By the folder of each role. */
export function launchesIn(dir: string): Head['launches'] {
  const folder = join(dir, 'launches')
  const roles = existsSync(folder) ? readdirSync(folder) : []
  return Object.fromEntries(
    roles.flatMap((role) => {
      const text = textOf(join(folder, role, 'launch.json'))
      return text === null ? [] : [[role, text]]
    }),
  )
}

function showLaunches(dir: string, launches: Head['launches']): void {
  for (const [role, text] of Object.entries(launches)) {
    const id = parseJson<{ id?: string }>(text)?.id ?? ''
    if (![role, id].every((name) => /^[0-9a-f]+$/.test(name))) continue
    // The ranks of this node take their seats in it.
    mkdirSync(join(dir, 'launches', role, id), { recursive: true })
    replaceFile(join(dir, 'launches', role, 'launch.json'), text)
  }
}

/** Drops the ledger of a run that was continued elsewhere, or deleted. False if a process still uses it. */
function giveUp(dir: string, run: string, stored: StoredHead | null, notify: Notify): boolean {
  const isDeleted = stored?.head == null
  const lock = tryLock(fencePath(dir))
  if (lock === null) return false
  try {
    if (!existsSync(ledgerPath(dir))) return true
    if (stored === null || lastPosition(dir) > storedUntil(readOwn(dir))) {
      const kept = join(dir, '..', `.diverged-${run}-${wallMs()}`)
      renameSync(dir, kept)
      const what = isDeleted ? 'was deleted' : 'was continued on another machine'
      const why =
        stored === null
          ? 'is no longer in the bucket. This machine has a copy'
          : `${what} before this machine had uploaded all its data`
      notify(`run ${run} ${why}, which is kept in ${kept}`)
    } else if (isDeleted) rmSync(dir, { recursive: true, force: true })
    else {
      const ledger = ['', '-shm', ...LOG_SUFFIXES].map((suffix) => ledgerPath(dir) + suffix)
      for (const path of [...ledger, endpointPath(dir), cachePath(dir)]) {
        rmSync(path, { recursive: true, force: true })
      }
      removeDerived(dir)
    }
    return true
  } finally {
    lock.release()
  }
}

/** Infinity if it cannot be read, so that the ledger is kept. */
function lastPosition(dir: string): number {
  let ledger: UnlockedLedger | undefined
  try {
    ledger = new UnlockedLedger(ledgerPath(dir))
    return ledger.last()
  } catch {
    return Infinity
  } finally {
    ledger?.close()
  }
}
