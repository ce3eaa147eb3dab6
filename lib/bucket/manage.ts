/** Changes to a run in a bucket that need no aggregator. */
import { basename, dirname } from 'node:path'
import { RankzeroError } from '../base/errors.ts'
import type { Head } from '../ledger/bucket-head.ts'
import { readStatus } from '../ledger/run-directory.ts'
import { trimCache } from './cache.ts'
import { isLive, hostOf, readHead, replaceHead, type StoredHead } from './heads.ts'
import { WRITE_TRIES } from './limits.ts'
import { knownOf, newHolder, readOwn, writeOwn } from './own.ts'
import { Publisher, removeObjects, writeTable } from './publisher.ts'
import { HEADS, tooManyWriters, withStore, type RunStore } from './store.ts'
import { showEdits } from './views.ts'
import { Writer, type Source } from './writer.ts'
import { openLedger, tryLock, type Ledger } from '../ledger/index.ts'
import { ledgerPath } from '../ledger/run-paths.ts'
import { fencePath } from '../lock/meeting.ts'

/** Null if the bucket has no such run. */
export async function changeHead(
  store: RunStore,
  run: string,
  change: (head: Head) => Head,
): Promise<StoredHead | null> {
  await store.verify()
  let stored = await readHead(store, run)
  for (let tries = 0; tries < WRITE_TRIES; tries++) {
    if (stored?.head == null) return null
    const head = { ...stored.head, header: change(stored.head.header) }
    const { isWritten, now } = await replaceHead(store, run, stored.etag, head)
    if (isWritten) return now
    stored = now
  }
  throw tooManyWriters(store, HEADS + run)
}

/** `change` gets and returns the text of edits.json. Null if the run is not uploaded yet. */
export function editInBucket(dir: string, change: (edits: string | null) => string): Promise<string | null> {
  const run = basename(dir)
  return withStore(dirname(dir), async (store) => {
    const stored = await changeHead(store, run, (head) => ({ ...head, edits: change(head.edits) }))
    if (stored?.head == null) return null
    await writeTable(store, run, async () => {
      const header = (await readHead(store, run))?.head?.header
      return header?.unfinished === undefined ? (header ?? null) : null
    })
    return stored.head.header.edits
  })
}

/** @param holder Of the caller's run directory. @throws RankzeroError LOCK_HELD if another one is live. */
export async function removeRun(store: RunStore, run: string, holder?: string): Promise<void> {
  // The head stays until the end, so that an interrupted call can be repeated.
  const marked = await changeHead(store, run, (head) => {
    if (head.holder === holder || !isLive(store, head)) {
      return { ...head, unfinished: 'rm', isOpen: false, term: head.term + 1, writer: '' }
    }
    const why = `run ${run} is live on ${hostOf(head)}, and was not deleted`
    throw new RankzeroError('LOCK_HELD', why, 'stop the job or wait for it to end')
  })
  if (marked === null) return
  await removeObjects(store, run)
  const { isWritten } = await replaceHead(store, run, marked.etag, null)
  if (!isWritten) await removeRun(store, run, holder)
}

export const removeFromBucket = (dir: string): Promise<void> =>
  withStore(dirname(dir), async (store) => {
    await removeRun(store, basename(dir), readOwn(dir)?.holder)
    await trimCache(store, 0)
  })

/** For a ledger in the directory that stands for the bucket. */
export function ownSource(dir: string, ledger: Ledger): Source {
  const own = readOwn(dir) ?? { holder: newHolder(), known: null }
  if (own.known === null) writeOwn(dir, own, true)
  const committed: Source['committed'] = (head) => {
    own.known = knownOf(head)
    try {
      writeOwn(dir, own)
      showEdits(dir, head.header.edits)
    } catch {
      // The disk is full, which the ledger reports. The commit stands.
    }
  }
  return { run: basename(dir), dir, ledger, own, committed }
}

/** Uploads the derived files of an ended run after `sync` has built them. */
export async function publishEnded(dir: string): Promise<void> {
  const lock = tryLock(fencePath(dir))
  let ledger: Ledger | undefined
  try {
    if (lock === null || readStatus(dir)?.state !== 'ended') return
    const opened = (ledger = openLedger(ledgerPath(dir)))
    await withStore(dirname(dir), async (store) => {
      const writer = new Writer(store, ownSource(dir, opened))
      const commit = (): Promise<Head> => writer.commit(() => ({ pos: opened.append([]), isOpen: false }))
      await new Publisher(writer, commit).publish(await commit(), true)
    })
  } finally {
    ledger?.close()
    lock?.release()
  }
}
