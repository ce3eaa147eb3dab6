/** The artifact registry of a bucket, which the local one follows (artifact/mirror.ts). */
import { describeVersion, parseManifest } from '../artifact/core-manifest.ts'
import { digestIn, digestReference, whyNoAlias } from '../artifact/core-names.ts'
import { resolveReference } from '../artifact/core-projects.ts'
import { ASSET_SEND_MS } from '../artifact/limits.ts'
import { blobOf } from '../artifact/manifests.ts'
import { hasRegistry, openRegistry, type Registry, type Version } from '../artifact/registry.ts'
import {
  hexOf,
  idOf,
  idsOf,
  lookupOf,
  moveAlias,
  movedAt,
  type Entry,
  type RemoteIndex,
} from '../artifact/remote/core-index.ts'
import { offersOf, reserveVersions } from '../artifact/remote/push.ts'
import { filesOf, versionsOf } from '../artifact/remote/read.ts'
import { Uploader } from '../artifact/remote/uploader.ts'
import { ARTIFACTS_FOLDER } from '../base/bucket-dir.ts'
import { monotonicMs, sleep } from '../base/clock.ts'
import { RankzeroError } from '../base/errors.ts'
import type { Download } from '../ledger/fetcher.ts'
import { mapParallel } from '../s3/parallel.ts'
import { pin, trimCache } from './cache.ts'
import { digestsOf, fetchBlobs } from './contents.ts'
import { KEY_POLL_MS, PENDING_VERSION_MS, REQUESTS_AT_ONCE } from './limits.ts'
import type { RunStore } from './store.ts'

function withRegistry<T>(parent: string, work: (registry: Registry) => T, make = false): T {
  const registry = openRegistry(parent, { make })
  try {
    return work(registry)
  } finally {
    registry.close()
  }
}

const indexOf = async (store: RunStore): Promise<RemoteIndex> =>
  (await store.guard(store.below(ARTIFACTS_FOLDER).read())).index

/** @param choose The versions whose manifests are needed. Of the others, only the numbers are. */
export async function fetchRegistry(
  store: RunStore,
  choose = (index: RemoteIndex): readonly Entry[] => index.entries,
): Promise<RemoteIndex> {
  const [{ parent }, index] = [store, await indexOf(store)]
  if (index.entries.length === 0 && !hasRegistry(parent)) return index
  withRegistry(parent, (registry) => registry.mirror(index), true)
  const known = withRegistry(parent, (registry) => registry.digests())
  const lacked = choose(index).filter(({ manifest }) => !known.has(hexOf(manifest)))
  if (lacked.length === 0) return index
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
  return index
}

async function fetchManifests(store: RunStore, digest: string, ...more: string[]): Promise<boolean> {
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
  wanted: readonly Pick<Version, 'name' | 'digest'>[],
): Promise<Map<string, string>> {
  await store.verify()
  const offers = withRegistry(store.parent, (registry) => {
    const versions = wanted.flatMap(({ name, digest }) => registry.find(digestReference(name, digest)) ?? [])
    return offersOf(registry, versions).map((offer, i) =>
      versions[i]?.state === 'complete' ? offer : { ...offer, isIncomplete: true as const },
    )
  })
  const index = await store.guard(
    reserveVersions(new Uploader(store.below(ARTIFACTS_FOLDER), store.parent), offers),
  )
  withRegistry(store.parent, (registry) => registry.mirror(index))
  return new Map([...index.removed.map((one) => [one.digest, idOf(one)] as const), ...idsOf(index)])
}

/** Downloads a version, and resolves to its digest reference. Without such a version, to `reference`. */
export async function fetchVersion(
  store: RunStore,
  { reference, project, holder }: Extract<Download, { is: 'version' }>,
): Promise<string> {
  const find = (what: string): Version | null => withRegistry(store.parent, (one) => one.find(what, project))
  const fetch = async (version: Version | null): Promise<string | null> => {
    if (version === null) return null
    pin(store.parent, holder, version.digest)
    const files = withRegistry(store.parent, (one) => one.files(version))
    return (await fetchBlobs(store, digestsOf(files))).length > 0
      ? null
      : digestReference(version.name, version.digest)
  }
  const digest = digestIn(reference)
  const among = (index: RemoteIndex, entries = index.entries): Entry | null =>
    digest === undefined
      ? resolveReference(reference, lookupOf({ ...index, entries }), project)
      : (entries.find(({ manifest }) => hexOf(manifest) === digest) ?? null)
  // This works during an outage.
  if (digest !== undefined && (await fetch(find(reference))) !== null) return reference
  for (const until = monotonicMs() + PENDING_VERSION_MS; ; await sleep(KEY_POLL_MS)) {
    const index = await fetchRegistry(store, (all) => [among(all) ?? []].flat())
    const entry = among(index)
    const published = entry && digestReference(entry.name, hexOf(entry.manifest))
    const [local, theirs] = [find(reference), published === null ? null : find(published)]
    // This machine may have logged a newer one, which counts if all of its files are to be had.
    const isOwn = local !== null && index.entries.every(({ manifest }) => hexOf(manifest) !== local.digest)
    const found =
      (isOwn || entry === null ? await fetch(local) : null) ??
      (await fetch(local !== null && !isOwn && local.at > (entry?.at ?? 0) ? local : theirs))
    if (found !== null)
      return trimCache(store).then(
        () => found,
        () => found,
      )
    if (entry !== null)
      throw new RankzeroError(
        'DAMAGED',
        `files of ${idOf(entry)} are missing or damaged in ${store.url}`,
        'log the files again',
      )
    const pending =
      digest !== undefined || /:v?\d+$/.test(reference) ? among(index, index.pending ?? []) : null
    if (pending === null) return reference
    const isAbandoned = store.now() - pending.at > ASSET_SEND_MS
    if (!isAbandoned && monotonicMs() < until) continue
    const why = `${idOf(pending)} is not completely uploaded to ${store.url}`
    throw new RankzeroError(
      isAbandoned ? 'DAMAGED' : 'UNAVAILABLE',
      why,
      'wait for its job, or run rankzero sync on the machines that logged it',
    )
  }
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
    const [lacking] = await fetchBlobs(store, digestsOf(files), parent)
    if (lacking !== undefined) throw remote.damaged(lacking)
    withRegistry(parent, (registry) => registry.commit({ ...version, files }), true)
  }
}
