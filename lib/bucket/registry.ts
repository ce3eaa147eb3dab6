/** The artifact registry of a bucket, which the local one follows (artifact/remote/mirror.ts). */
import { describeVersion, parseManifest } from '../artifact/oci/core-manifest.ts'
import { digestIn, digestReference, whyNoAlias } from '../artifact/core-names.ts'
import { blobOf } from '../artifact/oci/manifests.ts'
import { hasRegistry, openRegistry, type Registry, type Version } from '../artifact/registry.ts'
import {
  hexOf,
  idOf,
  idsOf,
  moveAlias,
  movedAt,
  type Entry,
  type RemoteIndex,
  type Reservation,
} from '../artifact/remote/core-index.ts'
import { offersOf, reserveVersions } from '../artifact/remote/push.ts'
import { filesOf, versionsOf } from '../artifact/remote/read.ts'
import { Uploader } from '../artifact/remote/uploader.ts'
import { ARTIFACTS_FOLDER } from '../base/bucket-dir.ts'
import type { Download } from '../ledger/fetcher.ts'
import { mapParallel } from '../s3/parallel.ts'
import { digestsOf, fetchBlobs } from './contents.ts'
import { REQUESTS_AT_ONCE } from './limits.ts'
import type { RunStore } from './store.ts'

export function withRegistry<T>(parent: string, work: (registry: Registry) => T, make = false): T {
  const registry = openRegistry(parent, { make })
  try {
    return work(registry)
  } finally {
    registry.close()
  }
}

export const indexOf = async (store: RunStore): Promise<RemoteIndex> =>
  (await store.guard(store.below(ARTIFACTS_FOLDER).read())).index

/** @param choose The versions whose manifests are needed. Of the others, only the numbers are. */
export async function fetchRegistry(
  store: RunStore,
  choose = (index: RemoteIndex): readonly Entry[] => index.entries,
): Promise<RemoteIndex> {
  const index = await indexOf(store)
  if (index.entries.length > 0 || hasRegistry(store.parent)) await mirrorVersions(store, index, choose(index))
  return index
}

export async function mirrorVersions(
  store: RunStore,
  index: RemoteIndex,
  wanted: readonly Entry[],
): Promise<void> {
  const { parent } = store
  withRegistry(parent, (registry) => registry.mirror(index), true)
  const known = withRegistry(parent, (registry) => registry.digests())
  const lacked = wanted.filter(({ manifest }) => !known.has(hexOf(manifest)))
  if (lacked.length === 0) return
  const isWhole = await mapParallel(lacked, REQUESTS_AT_ONCE, (one) =>
    fetchManifests(store, hexOf(one.manifest), one.config),
  )
  const entries = lacked.filter((_, i) => isWhole[i])
  const configs = new Map(
    entries.map(({ config }) => [config, JSON.parse(String(blobOf(parent, config))) as object]),
  )
  const fresh = await versionsOf(store.below(ARTIFACTS_FOLDER), index, entries, configs)
  const numbers = await numbersOf(
    store,
    fresh.flatMap(({ used }) => used),
    index,
  )
  for (const one of fresh) one.used = one.used.map((input) => numbers[input] ?? input)
  withRegistry(parent, (registry) => registry.mirror(index, fresh))
}

export async function fetchManifests(store: RunStore, digest: string, ...more: string[]): Promise<boolean> {
  if ((await fetchBlobs(store, [digest, ...more])).length > 0) return false
  const { manifests } = parseManifest(blobOf(store.parent, digest), digest)
  return !(await mapParallel(manifests, 1, (one) => fetchManifests(store, one))).includes(false)
}

/** `name:3` for each digest reference that the bucket knows. */
export async function numbersOf(
  store: RunStore,
  references: readonly string[],
  known?: RemoteIndex,
): Promise<Record<string, string>> {
  const [remote, index] = [store.below(ARTIFACTS_FOLDER), known ?? (await indexOf(store))]
  const ids = idsOf(index)
  for (const one of index.removed) if (!ids.has(one.digest)) ids.set(one.digest, idOf(one))
  const unknown = references.filter((one) => digestIn(one) !== undefined && !ids.has(digestIn(one) ?? ''))
  const names = new Set(unknown.map((one) => one.split('@')[0]))
  // Earlier releases stored a downloaded version under a new manifest, and recorded the digest of that.
  const candidates = index.entries.filter(({ name }) => names.has(name))
  await mapParallel(
    await store.guard(versionsOf(remote, index, candidates)),
    REQUESTS_AT_ONCE,
    async (one) => {
      const facts = { ...one, files: undefined, aliases: undefined }
      ids.set(
        hexOf(describeVersion(await store.guard(filesOf(remote, one.digest)), facts).manifest),
        idOf(one),
      )
    },
  )
  return Object.fromEntries(references.map((one) => [one, ids.get(digestIn(one) ?? '') ?? one]))
}

/** Gives local versions their numbers. Resolves to `name:3` by digest. */
export async function numberVersions(
  store: RunStore,
  wanted: readonly (Pick<Version, 'name' | 'digest'> &
    Partial<Pick<Reservation, 'owner' | 'job' | 'isShared'>>)[],
): Promise<Map<string, string>> {
  await store.verify()
  const offers = withRegistry(store.parent, (registry) =>
    wanted.flatMap(({ name, digest, owner, job = 0, isShared }) => {
      const version = registry.find(digestReference(name, digest))
      const more = {
        ...(owner && { owner, job }),
        ...(isShared && { isShared }),
        ...(version?.state !== 'complete' && { isIncomplete: true as const }),
      }
      return offersOf(registry, version ? [version] : []).map((offer) => Object.assign(offer, more))
    }),
  )
  const index = await store.guard(
    reserveVersions(new Uploader(store.below(ARTIFACTS_FOLDER), store.parent), offers),
  )
  withRegistry(store.parent, (registry) => registry.mirror(index))
  return new Map([...index.removed.map((one) => [one.digest, idOf(one)] as const), ...idsOf(index)])
}

export function labelVersion(
  store: RunStore,
  { digest, alias, tags }: Extract<Download, { is: 'label' }>,
): Promise<null> {
  const change = (index: RemoteIndex): null => {
    const entry = [...index.entries, ...(index.pending ?? [])].find(
      ({ manifest }) => hexOf(manifest) === digest,
    )
    if (entry === undefined) return null
    const all = Object.entries({ ...entry.tags, ...tags })
    entry.tags = Object.fromEntries(all.filter((tag): tag is [string, string] => tag[1] !== null))
    if (alias === undefined || whyNoAlias(alias) !== null) return null
    const at = Math.max(store.now(), movedAt(index.entries, entry, alias) + 1)
    if (index.entries.includes(entry)) moveAlias(index, entry, alias, at)
    else entry.aliases.push([alias, at])
    return null
  }
  return store.guard(store.below(ARTIFACTS_FOLDER).update(change))
}

/** Adds the versions that a run has logged to the store in the directory `parent`. */
export async function fetchVersionsOf(store: RunStore, run: string, parent: string): Promise<void> {
  const [remote, index] = [store.below(ARTIFACTS_FOLDER), await indexOf(store)]
  for (const version of await store.guard(versionsOf(remote, index, index.entries))) {
    if (version.run !== run) continue
    if (withRegistry(parent, (one) => one.find(digestReference(version.name, version.digest)))) continue
    const files = await store.guard(filesOf(remote, version.digest))
    const [lacking] = await fetchBlobs(store, digestsOf(files), { parent })
    if (lacking !== undefined) throw remote.damaged(lacking)
    withRegistry(parent, (registry) => registry.commit({ ...version, files }), true)
  }
}
