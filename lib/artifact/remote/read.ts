/** Versions and files as a bucket has them. Nothing here needs a local store, or the right to write. */
import { createHash } from 'node:crypto'
import { closeSync, openSync, writeFileSync } from 'node:fs'
import { S3_OBJECTS_AT_ONCE } from '../../s3/limits.ts'
import { mapParallel } from '../../s3/parallel.ts'
import { arranged, type ArtifactFile } from '../core-files.ts'
import { isAbandoned } from '../core-names.ts'
import { Staging, type LaidOut } from '../store/lay-out.ts'
import type { Version } from '../types.ts'
import { entryOf, hexOf, idsOf, inputOf, type Entry, type RemoteIndex } from './core-index.ts'
import type { RemoteStore } from './store.ts'

/** `configs` keeps what was read for the next call. The result is sorted by name and number. */
export async function versionsOf(
  store: RemoteStore, index: RemoteIndex, entries: readonly Entry[],
  configs = new Map<string, Partial<Version>>(),
): Promise<Version[]> {
  const ids = idsOf(index)
  const versions = await mapParallel(entries, S3_OBJECTS_AT_ONCE, async (entry): Promise<Version> => {
    const { manifest, config, inputs, aliases, ...own } = entryOf(entry)
    const isIncomplete = 'isIncomplete' in entry
    const facts = configs.get(config) ?? JSON.parse(String(await store.blob(config))) as Partial<Version>
    configs.set(config, facts)
    const used = (facts.used ?? []).map((input) => inputOf(input, inputs, ids))
    return {
      type: '', step: null, run: '', key: '', metrics: {}, metadata: {}, ...facts, ...own, used,
      digest: hexOf(manifest), aliases: aliases.map(([alias]) => alias),
      missing: isIncomplete ? facts.missing ?? [] : [], state: isIncomplete ? 'incomplete' : 'complete',
      metricsVerified: own.metrics !== undefined, abandoned: isAbandoned(own),
    }
  })
  return versions.sort((a, b) => a.name === b.name ? a.version - b.version : a.name < b.name ? -1 : 1)
}

/** The files of the version with this manifest, by path. */
export async function filesOf(store: RemoteStore, digest: string): Promise<ArtifactFile[]> {
  const parts: ArtifactFile[][] = []
  await store.walk([digest], ({ files }) => { parts.push(files) })
  return arranged(parts.flat())
}

/** The digests and sizes of all that these manifests need. Manifests in `seen` are left out. */
export async function contentsOf(
  store: RemoteStore, digests: readonly string[], seen?: Set<string>,
): Promise<Map<string, number>> {
  const contents = new Map<string, number>()
  await store.walk(digests, ({ blobs }) => { for (const blob of blobs) contents.set(...blob) }, seen)
  return contents
}

/** Downloads all files into `out`, or none. @throws RankzeroError USAGE, DAMAGED, OUTPUT or STORAGE. */
export async function download(store: RemoteStore, digest: string, out: string): Promise<LaidOut> {
  const files = await filesOf(store, digest).catch(async (error) => { throw await store.markDamaged(error) })
  const staging = new Staging(files, out)
  try {
    staging.begin()
    await mapParallel(staging.own, S3_OBJECTS_AT_ONCE, (file) => fetchFile(store, file, staging.pathOf(file)))
    return staging.finish()
  } catch (error) {
    throw await store.markDamaged(staging.abandon(error))
  }
}

async function fetchFile(store: RemoteStore, file: ArtifactFile, path: string): Promise<void> {
  const [digest, hash] = [file.sha256!, createHash('sha256')]
  const out = openSync(path, 'wx')
  let left = file.size!
  try {
    const isFound = await store.bucket.stream(store.blobKey(digest), (piece) => {
      left -= piece.length
      if (left < 0) throw store.damaged(digest)
      hash.update(piece)
      writeFileSync(out, piece)
    })
    if (!isFound) throw store.damaged(digest)
  } finally {
    closeSync(out)
  }
  if (hash.digest('hex') !== digest) throw store.damaged(digest)
}
