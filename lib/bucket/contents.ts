/** Downloads media and artifact versions into a local content store. backend/s3/bucket.ts uploads them. */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { resolveReference } from '../artifact/core-projects.ts'
import { makeStore, storeOf } from '../artifact/index.ts'
import { hasRegistry, openRegistry, type Registry, type Version } from '../artifact/registry.ts'
import { hexOf, lookupOf, type RemoteIndex } from '../artifact/remote/core-index.ts'
import { filesOf, versionsOf } from '../artifact/remote/read.ts'
import { ARTIFACTS_FOLDER, MEDIA_FOLDER } from '../base/bucket-dir.ts'
import type { Download } from '../ledger/fetcher.ts'
import { S3_OBJECTS_AT_ONCE } from '../s3/limits.ts'
import { mapParallel } from '../s3/parallel.ts'
import { downloadFile } from './attachments.ts'
import type { RunStore } from './store.ts'

/** Returns the digests that the bucket lacks too. */
async function fetchBlobs(
  store: RunStore,
  folder: string,
  digests: readonly string[],
  parent: string,
): Promise<string[]> {
  const pathOf = (digest: string): string => join(storeOf(parent), digest)
  const wanted = [...new Set(digests)].filter((one) => /^[0-9a-f]{64}$/.test(one) && !existsSync(pathOf(one)))
  if (wanted.length > 0) makeStore(parent)
  const found = await mapParallel(wanted, S3_OBJECTS_AT_ONCE, (digest) =>
    downloadFile(store, `${folder}/blobs/sha256/${digest}`, pathOf(digest), digest),
  )
  return wanted.filter((_, i) => found[i] !== true)
}

/** Returns the digests that the bucket lacks too. */
export const fetchMedia = (store: RunStore, digests: readonly string[], parent: string): Promise<string[]> =>
  fetchBlobs(store, MEDIA_FOLDER, digests, parent)

function withRegistry<T>(parent: string, work: (registry: Registry) => T): T {
  const registry = openRegistry(parent)
  try {
    return work(registry)
  } finally {
    registry.close()
  }
}

const indexOf = async (store: RunStore): Promise<RemoteIndex> =>
  (await store.guard(store.below(ARTIFACTS_FOLDER).read())).index

/** Returns the version as the local store numbers it. */
async function addVersion(store: RunStore, version: Version, parent: string): Promise<Version> {
  const same = (registry: Registry): Version | undefined =>
    registry.list({ name: version.name }).find(({ digest }) => digest === version.digest)
  const known = hasRegistry(parent) ? withRegistry(parent, same) : undefined
  if (known !== undefined) return known
  const remote = store.below(ARTIFACTS_FOLDER)
  const files = await store.guard(filesOf(remote, version.digest))
  const digests = files.flatMap(({ uri, sha256 }) => (uri === undefined ? (sha256 ?? []) : []))
  const [lacking] = await fetchBlobs(store, ARTIFACTS_FOLDER, digests, parent)
  if (lacking !== undefined) throw remote.damaged(lacking)
  return withRegistry(parent, (registry) => registry.commit({ ...version, files }))
}

/** The bucket decides what a reference means, unless it is of a newer version that is not uploaded yet. */
export async function fetchVersion(
  store: RunStore,
  { parent, reference, project }: Extract<Download, { is: 'version' }>,
): Promise<string> {
  const index = await indexOf(store)
  const entry = resolveReference(reference, lookupOf(index), project)
  if (entry === null) return reference
  const local = hasRegistry(parent) ? withRegistry(parent, (one) => one.find(reference, project)) : null
  const isPending = local !== null && index.entries.every(({ manifest }) => hexOf(manifest) !== local.digest)
  if (isPending && local.at > entry.at && !/:\d+$/.test(reference)) return reference
  const versions = await store.guard(versionsOf(store.below(ARTIFACTS_FOLDER), index, [entry]))
  const [added] = await Promise.all(versions.map((one) => addVersion(store, { ...one, aliases: [] }, parent)))
  return added === undefined ? reference : `${added.name}:${added.version}`
}

/** Adds the versions that a run has logged to the store in `parent`. */
export async function fetchVersionsOf(store: RunStore, run: string, parent: string): Promise<void> {
  const index = await indexOf(store)
  const versions = await store.guard(versionsOf(store.below(ARTIFACTS_FOLDER), index, index.entries))
  for (const version of versions.filter((one) => one.run === run)) await addVersion(store, version, parent)
}
