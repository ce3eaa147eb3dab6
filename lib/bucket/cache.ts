/** Bounds the local copies of media and artifact files. */
import { existsSync, readdirSync, rmSync } from 'node:fs'
import { readdir, stat, statfs } from 'node:fs/promises'
import { join } from 'node:path'
import { storeOf } from '../artifact/index.ts'
import { unlinkBlob } from '../artifact/oci/layout.ts'
import { filesIn } from '../artifact/oci/manifests.ts'
import { openRegistry } from '../artifact/registry.ts'
import { hexOf, type RemoteIndex } from '../artifact/remote/core-index.ts'
import { removeStamp, stampedAt } from '../artifact/store/usage.ts'
import { ARTIFACTS_FOLDER, MEDIA_FOLDER } from '../base/bucket-dir.ts'
import { wallMs } from '../base/clock.ts'
import { readStatus } from '../ledger/run-directory.ts'
import { ledgerPath } from '../ledger/run-paths.ts'
import { blobKey, digestsOf, isDigest } from './contents.ts'
import { CACHE_BYTES_MAX, CACHE_DISK_SHARE, CACHE_RECENT_MS } from './limits.ts'
import { pinned } from './pins.ts'
import type { RunStore } from './store.ts'

/** Since when runs of this machine may need files: `any` at all, and those that the bucket has as well. */
function neededSince(parent: string): { any: number; uploaded: number } {
  const since = { any: Infinity, uploaded: Infinity }
  for (const dir of readdirSync(parent).map((name) => join(parent, name))) {
    const status = existsSync(ledgerPath(dir)) ? readStatus(dir) : null
    if (status === null) continue
    const behind = status.backends.filter(({ assets, versions }) => assets?.pending || versions?.pending)
    if (status.state === 'ended' && behind.length === 0 && status.artifacts?.pending === undefined) continue
    // A job stores its first files before its run has started.
    const start = status.startedAt - CACHE_RECENT_MS
    since.any = Math.min(since.any, start)
    const isAwaited = behind.some(({ name, state }) => name !== 'bucket' || state === 'retrying')
    since.uploaded = Math.min(since.uploaded, isAwaited ? start : wallMs() - CACHE_RECENT_MS)
  }
  return since
}

/** The files of local versions, by what the bucket has of those. */
function filesByState(
  parent: string,
  index: RemoteIndex,
): Record<'published' | 'removed' | 'kept', Set<string>> {
  const published = new Set(index.entries.map(({ manifest }) => hexOf(manifest)))
  const [removed, pins] = [new Set(index.removed.map(({ digest }) => digest)), new Set(pinned(parent))]
  const files = { published: new Set<string>(), removed: new Set<string>(), kept: new Set<string>() }
  const registry = openRegistry(parent, { make: false })
  const digests = registry.digests()
  registry.close()
  for (const digest of digests) {
    const state = published.has(digest) ? 'published' : removed.has(digest) ? 'removed' : 'kept'
    for (const file of digestsOf(filesIn(parent, digest))) files[pins.has(digest) ? 'kept' : state].add(file)
  }
  return files
}

/** Deletes the least recently used files that the bucket has, or whose versions it has removed. */
export async function trimCache(store: RunStore, bytesMax = CACHE_BYTES_MAX): Promise<void> {
  const folder = storeOf(store.parent)
  if (!existsSync(folder)) return
  const statCopy = async (digest: string): Promise<{ digest: string; size: number; usedAt: number }> => {
    const { size = 0, ctimeMs = 0 } = (await stat(join(folder, digest)).catch(() => null)) ?? {}
    return { digest, size, usedAt: Math.max(ctimeMs, stampedAt(folder, digest)) }
  }
  const { blocks, bsize } = await statfs(folder)
  const copies = []
  for (const name of await readdir(folder)) if (isDigest(name)) copies.push(await statCopy(name))
  let excess = copies.reduce(
    (sum, { size }) => sum + size,
    -Math.min(bytesMax, blocks * bsize * CACHE_DISK_SHARE),
  )
  if (excess <= 0) return
  const { index } = await store.guard(store.below(ARTIFACTS_FOLDER).read())
  const [files, since] = [filesByState(store.parent, index), neededSince(store.parent)]
  for (const { digest, size, usedAt } of copies.sort((a, b) => a.usedAt - b.usedAt)) {
    if (excess <= 0 || usedAt >= since.uploaded) return
    if (files.kept.has(digest)) continue
    const isOfVersion = files.published.has(digest)
    const isObsolete = !isOfVersion && files.removed.has(digest) && usedAt < since.any
    if (
      !isObsolete &&
      (await store.etagOf(blobKey(isOfVersion ? ARTIFACTS_FOLDER : MEDIA_FOLDER, digest))) === null
    )
      continue
    if ((await statCopy(digest)).usedAt !== usedAt) continue
    unlinkBlob(folder, digest)
    rmSync(join(folder, digest), { force: true })
    removeStamp(folder, digest)
    excess -= size
  }
}
