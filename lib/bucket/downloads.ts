/** Carries out the downloads that readers ask for (ledger/fetcher.ts). */
import { existsSync, mkdirSync, readdirSync, rmSync, utimesSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { serverPath } from '../base/bucket-dir.ts'
import { RankzeroError } from '../base/errors.ts'
import { replaceFile } from '../base/temporary.ts'
import { blockBytesOf, blockPath, type FileIndex } from '../derived/bucket-files.ts'
import { MANIFEST_FILE } from '../derived/manifest.ts'
import { removeDerived } from '../indexer/staging.ts'
import {
  cachePath,
  hasLedger,
  isBucketView,
  lastOf,
  readPacked,
  unpack,
  type Head,
} from '../ledger/bucket-head.ts'
import type { Download } from '../ledger/fetcher.ts'
import { isRunId } from '../record/run-id.ts'
import { mapParallel } from '../s3/parallel.ts'
import { fetchAttachments } from './attachments.ts'
import { fetchMedia } from './contents.ts'
import { fetchVersion } from './fetch-version.ts'
import { chunkKey, padded, readHead } from './heads.ts'
import { REQUESTS_AT_ONCE } from './limits.ts'
import { fetchRegistry, labelVersion, numbersOf } from './registry.ts'
import { HEADS, RunStore, withStore } from './store.ts'
import { isServedHere, shownEtag, showRun, type Notify } from './views.ts'

const stores = new Map<string, RunStore>()

function storeOf(parent: string): RunStore {
  const store = stores.get(parent) ?? new RunStore(parent)
  stores.set(parent, store)
  return store
}

/** Null once it is on disk. `Download` says what other results mean. */
export async function carryOut(download: Download, notify: Notify): Promise<unknown> {
  if (download.is === 'all') {
    const distinct = [...new Map(download.downloads.map((one) => [JSON.stringify(one), one])).values()]
    const results = await mapParallel(distinct, REQUESTS_AT_ONCE, (one) => carryOut(one, notify))
    return results.find((one) => one !== null) ?? null
  }
  // With connections of its own, which end if it gives up.
  if (download.is === 'version') return withStore(download.parent, (own) => fetchVersion(own, download))
  const store = storeOf('parent' in download ? download.parent : dirname(download.dir))
  await store.checkServer()
  switch (download.is) {
    case 'heads':
      return (await isUnchanged(store, download.run)) ? null : fetchHeads(store, download.run, notify)
    case 'chunks':
      return fetchChunks(store, download.dir, download.pos, download.count)
    case 'blocks':
      return fetchBlocks(store, download)
    case 'registry':
      return fetchRegistry(store).then(() => null)
    case 'numbers':
      return numbersOf(store, download.references)
    case 'label':
      return labelVersion(store, download)
    case 'index':
      return fetchIndex(store, download.dir).then(() => null)
    case 'attachments':
      return fetchAttachments(store, headIn(download.dir).run, download.dir).then(() => null)
    default:
      return fetchMedia(store, download.digests, store.parent).then(([lacking]) =>
        lacking ? 'missing' : null,
      )
  }
}

/** The runs that this process has asked for. */
const asked = new Set<string>()

/** A follower asks more often than a job commits, and a head may have half a megabyte. */
async function isUnchanged(store: RunStore, run: string | null): Promise<boolean> {
  const dir = join(store.parent, run ?? '')
  const isRepeated = asked.size === asked.add(dir).size
  if (!isRepeated || !isRunId(run ?? '') || !isBucketView(dir)) return false
  const etag = await store.etagOf(HEADS + run)
  return etag !== null && etag === shownEtag(dir)
}

/** @param wanted A run ID or `latest`; null for all. @returns The ID of the newest run, for `latest`. */
export async function fetchHeads(
  store: RunStore,
  wanted: string | null,
  notify: Notify,
): Promise<string | null> {
  if (wanted !== null && wanted !== 'latest') {
    if (!isServedHere(join(store.parent, wanted)))
      showRun(store, wanted, await readHead(store, wanted), notify)
    return null
  }
  const known = existsSync(store.parent) ? readdirSync(store.parent).filter((name) => isRunId(name)) : []
  const listed = (await store.list(HEADS)).map((one) => ({ ...one, run: one.key.slice(HEADS.length) }))
  const present = new Set(listed.map(({ run }) => run))
  for (const run of known) {
    // It may have been committed since the listing.
    if (!present.has(run)) await fetchHeads(store, run, notify)
  }
  const update = async ({ run, etag, size }: (typeof listed)[number]): Promise<void> => {
    if (!isRunId(run) || shownEtag(join(store.parent, run)) === etag) return
    try {
      const stored = size === 0 ? { etag, bytes: new Uint8Array(), head: null } : await readHead(store, run)
      showRun(store, run, stored, notify)
    } catch (error) {
      if (!(error instanceof RankzeroError) || error.code !== 'DAMAGED') throw error
      notify(`${error.message}; ${error.remedy}`)
    }
  }
  if (wanted === null) {
    await mapParallel(listed, REQUESTS_AT_ONCE, update)
    if (existsSync(serverPath(store.parent))) utimesSync(serverPath(store.parent), new Date(), new Date())
    return null
  }
  for (const one of listed.toReversed()) {
    await update(one)
    if (isRunId(one.run) && hasLedger(join(store.parent, one.run))) return one.run
  }
  return null
}

const deleted = (dir: string): RankzeroError =>
  new RankzeroError('UNAVAILABLE', `${dir} was deleted while it was read`, 'list the runs again')

function headIn(dir: string): Head {
  const head = readPacked<Head>(cachePath(dir, 'head'))
  if (head === null) throw deleted(dir)
  return head.header
}

/** The run directory of a live job was deleted, and the job has restored only its ledger. */
async function recoverHead(store: RunStore, dir: string): Promise<void> {
  const stored = hasLedger(dir) ? await readHead(store, basename(dir)) : null
  if (stored === null) return
  mkdirSync(cachePath(dir), { recursive: true })
  replaceFile(cachePath(dir, 'head'), stored.bytes)
}

interface Chunk {
  key: string
  first: number
  last: number
}

/** Up to `count` chunks from the one with `pos` on, and where that one's writer stopped. */
async function findChunks(
  store: RunStore,
  head: Head,
  pos: number,
  count: number,
): Promise<[Chunk[], number]> {
  const { run, writers, recent } = head
  const writerAt = (at: number): string => writers.findLast(([, first]) => first <= at)?.[0] ?? ''
  const end = (writers.find(([, first]) => first > pos)?.[1] ?? head.first) - 1
  if (pos >= (recent[0] ?? Infinity)) {
    const all = recent.map((first, i) => ({ first, last: (recent[i + 1] ?? head.first) - 1 }))
    const chunks = all.filter(({ last }) => last >= pos).slice(0, count)
    return [
      chunks.map((one) => ({ ...one, key: chunkKey(run, writerAt(one.first), one.first, one.last) })),
      end,
    ]
  }
  const folder = `${run}/ledger/${writerAt(pos)}-`
  const chunks = (await store.list(folder, folder + padded(pos), count)).flatMap(({ key }) => {
    const [last = NaN, first = NaN] = key.slice(folder.length).split('-').map(Number)
    // A writer that was replaced may have uploaded chunks that no head refers to.
    return last <= end ? { key, first, last } : []
  })
  return [chunks, end]
}

/** Returns the last position of the gap if the bucket has no intact chunk with `pos`. */
async function fetchChunks(store: RunStore, dir: string, pos: number, count: number): Promise<number | null> {
  if (!existsSync(cachePath(dir, 'head'))) await recoverHead(store, dir)
  const head = headIn(dir)
  const [chunks, end] = await findChunks(store, head, pos, count)
  mkdirSync(cachePath(dir, 'chunks'), { recursive: true })
  const intact = await mapParallel(chunks, REQUESTS_AT_ONCE, async ({ key, first, last }) => {
    const path = cachePath(dir, 'chunks', `${last}-${first}`)
    if (existsSync(path)) return true
    const found = await store.get(key)
    const chunk = found && unpack(found.bytes)
    if (found === null || chunk?.header.first !== first || lastOf(chunk) !== last) return false
    replaceFile(path, found.bytes)
    return true
  })
  if (chunks.some(({ first }, i) => first <= pos && intact[i] === true)) return null
  const now = (await readHead(store, head.run))?.head?.header
  if (now?.id !== head.id || now.unfinished === 'rm') throw deleted(dir)
  const [next] = chunks
  return next === undefined ? end : next.first <= pos ? next.last : next.first - 1
}

/** Downloads the list of the derived files that the head of a view names, unless that was done. */
export async function fetchIndex(store: RunStore, dir: string): Promise<void> {
  const { run, index: wanted } = headIn(dir)
  if (wanted === null || existsSync(cachePath(dir, encodeURIComponent(wanted.key)))) return
  const found = await store.get(`${run}/${wanted.key}`)
  if (found === null) {
    showRun(store, run, await readHead(store, run), () => {})
    if (headIn(dir).index?.key !== wanted.key) return fetchIndex(store, dir)
  }
  const index = found && unpack<FileIndex>(found.bytes)?.header
  // Readers do without derived files, as for a local run.
  if (found === null || index == null) removeDerived(dir)
  else {
    keepIndex(dir, index, found.bytes)
    mkdirSync(join(dir, 'derived'), { recursive: true })
    replaceFile(join(dir, MANIFEST_FILE), index.manifest)
  }
  for (const name of readdirSync(cachePath(dir))) {
    if (name.startsWith('derived%2F')) rmSync(cachePath(dir, name), { force: true })
  }
  replaceFile(cachePath(dir, encodeURIComponent(wanted.key)), '')
}

/** Also drops the downloaded blocks of files that it no longer lists. */
export function keepIndex(dir: string, { files }: FileIndex, bytes: Uint8Array): void {
  replaceFile(cachePath(dir, 'index'), bytes)
  const [folder, listed] = [cachePath(dir, 'blocks'), Object.values(files)]
  const kept = new Set(listed.map(({ key }) => encodeURIComponent(key)))
  for (const name of existsSync(folder) ? readdirSync(folder) : []) {
    if (!kept.has(name)) rmSync(join(folder, name), { recursive: true, force: true })
  }
}

/** Adjacent blocks share a request. */
async function fetchBlocks(
  store: RunStore,
  { dir, key, size, blocks }: Extract<Download, { is: 'blocks' }>,
): Promise<'missing' | null> {
  if (!/^\w+\/\w[\w.-]*$/.test(key)) return 'missing'
  const [width, { run }] = [blockBytesOf(key), headIn(dir)]
  const spans: { first: number; count: number }[] = []
  for (const block of blocks) {
    const span = spans.at(-1)
    if (span !== undefined && span.first + span.count === block && span.count < REQUESTS_AT_ONCE) span.count++
    else spans.push({ first: block, count: 1 })
  }
  mkdirSync(dirname(blockPath(dir, key, 0)), { recursive: true })
  const found = await mapParallel(spans, REQUESTS_AT_ONCE, async ({ first, count }) => {
    const offset = first * width
    const bytes = await store.getRange(`${run}/${key}`, offset, Math.min(count * width, size - offset))
    for (let i = 0; bytes !== null && i < count; i++) {
      replaceFile(blockPath(dir, key, first + i), bytes.subarray(i * width, (i + 1) * width))
    }
    return bytes !== null
  })
  return found.includes(false) ? 'missing' : null
}
