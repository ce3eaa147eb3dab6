/** Gives the view of a run a ledger of its own, which starts with the entries in the head. */
import { renameSync, rmSync } from 'node:fs'
import { dirname } from 'node:path'
import { RankzeroError } from '../base/errors.ts'
import { temporaryPath } from '../base/temporary.ts'
import { cachePath, isBucketView, readPacked, type Head } from '../ledger/bucket-head.ts'
import { syncDirectory } from '../ledger/durable.ts'
import { openLedger } from '../ledger/index.ts'
import { tryLock } from '../ledger/lockdb.ts'
import { createRunDirectory } from '../ledger/run-directory.ts'
import { ledgerPath } from '../ledger/run-paths.ts'
import { fencePath } from '../lock/meeting.ts'
import { fetchIndex } from './downloads.ts'
import { knownOf, newHolder, writeOwn } from './own.ts'
import { withStore } from './store.ts'

/** Does nothing unless `dir` is a view, or if another process is doing the same. */
export async function restoreLedger(dir: string): Promise<void> {
  if (!isBucketView(dir)) return
  await withStore(dirname(dir), (store) => fetchIndex(store, dir))
  const lock = tryLock(fencePath(dir))
  const draft = temporaryPath(ledgerPath(dir))
  try {
    if (lock === null || !isBucketView(dir)) return
    const head = readPacked<Head>(cachePath(dir, 'head'))
    if (head === null) {
      const folder = cachePath(dir)
      throw new RankzeroError('LEDGER', `the downloaded files in ${folder} are damaged`, `delete ${folder}`)
    }
    createRunDirectory(dir)
    const { meta, first, status } = head.header
    // Backends that write files into the run directory know it by its path on the last machine.
    const backends = meta['backends']?.replaceAll(dirname(status?.dir ?? dir), () => dirname(dir))
    const own = { base: String(first - 1), restored: 'true', ...(backends !== undefined && { backends }) }
    const ledger = openLedger(draft, { meta: { ...meta, ...own } })
    ledger.append(head.entries)
    ledger.close()
    writeOwn(dir, { holder: newHolder(), known: knownOf(head) }, true)
    renameSync(draft, ledgerPath(dir))
    syncDirectory(dir)
  } finally {
    rmSync(draft, { force: true })
    lock?.release()
  }
}
