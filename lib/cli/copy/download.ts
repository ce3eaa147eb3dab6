/** Copies a run from a bucket to a directory. A new copy is hidden there until it is complete. */
import { copyFileSync, existsSync, renameSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { readChosen, writeChosen } from '../../backend/index.ts'
import { isBucketRun } from '../../base/bucket-dir.ts'
import { RankzeroError } from '../../base/errors.ts'
import { plural, say } from '../../base/terminal.ts'
import { fetchAttachments } from '../../bucket/attachments.ts'
import { fetchMedia } from '../../bucket/contents.ts'
import { fetchVersionsOf } from '../../bucket/registry.ts'
import { withStore } from '../../bucket/store.ts'
import { contiguous } from '../../bucket/writer.ts'
import { portableMeta } from '../../ledger/bucket-head.ts'
import { syncDirectory } from '../../ledger/durable.ts'
import { createRunDirectory, inodeOf, readStatus, writeStatus } from '../../ledger/run-directory.ts'
import { sourceOfRun } from '../../ledger/source.ts'
import { openLedger, tryLock, type Ledger } from '../../ledger/index.ts'
import { ledgerPath } from '../../ledger/run-paths.ts'
import { fencePath } from '../../lock/meeting.ts'
import { prepareCopy } from '../../query/copy.ts'
import { editsPath } from '../../query/edits.ts'
import { openToRead } from '../../query/index.ts'
import { assetsIn } from '../../query/streams/asset-reader.ts'
import type { FoundRun } from '../../reader/find-run.ts'
import { appendRest } from '../sync/copies.ts'
import type { ProgressBar } from '../sync/reindex.ts'

export async function download(found: FoundRun, target: string, bar: ProgressBar): Promise<void> {
  if (!isBucketRun(found.dir)) {
    const remedy = 'to copy between directories, use cp -a or rsync'
    throw new RankzeroError('USAGE', 'neither RUN nor DIR is in a bucket', remedy)
  }
  const dir = existsSync(target) ? target : join(dirname(target), `.copying-${found.run}`)
  createRunDirectory(dir)
  const lock = tryLock(fencePath(dir))
  if (lock === null) throw new RankzeroError('LOCK_HELD', `another process is using ${dir}`, 'try again')
  try {
    // So that the status and the entries are of one moment.
    sourceOfRun(found.dir).trust(found.run)
    await fill(found, dir, target, bar)
  } finally {
    lock.release()
  }
  if (dir !== target) renameSync(dir, target)
  syncDirectory(dirname(target))
}

/** Its metadata, without what ties it to the bucket. */
function metaOf(ledger: Ledger): Record<string, string> {
  const meta = portableMeta(ledger.meta())
  const backends = Object.entries(readChosen(meta)).filter(([name]) => name !== 'bucket')
  return { ...meta, backends: writeChosen(Object.fromEntries(backends)) }
}

async function fill(found: FoundRun, dir: string, target: string, bar: ProgressBar): Promise<void> {
  const [{ run }, parent, status] = [found, dirname(dir), readStatus(found.dir)]
  const theirs = openToRead(found.dir)
  let ours: Ledger | undefined
  try {
    if (existsSync(ledgerPath(dir))) prepareCopy(dir)
    ours = openLedger(ledgerPath(dir), { meta: metaOf(theirs) })
    const total = status?.ledger?.entries ?? status?.bucket?.entries ?? 0
    const entries = (first: number) => contiguous(theirs, first, Infinity)
    if (ours.id !== theirs.id || !appendRest(ours, entries, (pos) => bar.show(pos, total))) {
      const why = `${dir} has records of run ${run} that ${found.dir} lacks, so nothing was replaced`
      throw new RankzeroError('USAGE', why, 'copy it in the other direction, or to another directory')
    }
    ours.fence(Math.max(ours.term(), theirs.term()))
    const digests = assetsIn(ours).flatMap(({ sha256 }) => sha256 ?? [])
    await withStore(dirname(found.dir), async (store) => {
      const lacking = await fetchMedia(store, digests, parent)
      if (lacking.length > 0)
        say(`${plural(lacking.length, 'media or asset file')} not copied: not in the bucket`)
      if (status?.artifacts !== undefined) await fetchVersionsOf(store, run, parent)
      await fetchAttachments(store, run, dir)
    })
    if (existsSync(editsPath(found.dir))) copyFileSync(editsPath(found.dir), editsPath(dir))
    const ledger = { entries: ours.append([]), inode: inodeOf(ledgerPath(dir)) }
    const backends = status?.backends.filter(({ name }) => name !== 'bucket') ?? []
    if (status !== null) writeStatus(dir, { ...status, dir: target, ledger, backends, bucket: undefined })
    bar.finish(total)
  } finally {
    ours?.close()
    theirs.close()
  }
}
