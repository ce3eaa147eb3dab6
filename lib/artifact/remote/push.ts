/** Brings versions of a local store to a bucket: first their files, then their manifests, then the index. */
import { setImmediate } from 'node:timers/promises'
import { isUri } from '../../record/artifact.ts'
import { ABANDONED_TAG } from '../core-names.ts'
import { parseManifest, typed, type Descriptor } from '../oci/core-manifest.ts'
import { blobOf } from '../oci/manifests.ts'
import type { Registry, Version } from '../registry.ts'
import {
  addEntries, hexOf, idOf, reserveNumber, restoreRemoved, type Entry, type RemoteIndex, type Reservation,
} from './core-index.ts'
import { contentsOf } from './read.ts'
import type { RemoteStore } from './store.ts'
import type { Uploader } from './uploader.ts'

/** The versions as entries of an index, with their local numbers. */
export function offersOf(registry: Registry, versions: readonly Version[]): Entry[] {
  const runs = registry.runsOf(versions.map(({ name }) => name))
  return versions.map(({ name, project, version, digest, at, files, bytes, tags, aliases, ...more }) => ({
    name,
    project,
    version,
    at,
    files,
    bytes,
    tags,
    ...describe(registry.parent, digest),
    runs: runs.get(idOf({ name, version })) ?? [],
    ...(more.metricsVerified && { metrics: more.metrics }),
    aliases: aliases.map((alias) => [alias, registry.movedAt(name, version, alias)]),
    inputs: Object.fromEntries(more.used.flatMap((input) => {
      const found = isUri(input) || !/^[^:@]+:[1-9]\d*$/.test(input) ? null : registry.find(input)
      return found === null ? [] : [[input, found.digest]]
    })),
  }))
}

/** Of a version with several manifests, the first has the config. */
function describe(parent: string, digest: string): Pick<Entry, 'manifest' | 'config'> {
  const blob = blobOf(parent, digest)
  const { mediaType, config, manifests } =
    JSON.parse(blob.toString()) as { mediaType: string; config?: Descriptor; manifests: Descriptor[] }
  return {
    manifest: typed(mediaType, blob),
    config: config === undefined ? describe(parent, hexOf(manifests[0]!)).config : hexOf(config),
  }
}

/** Updates the metrics of those versions that the bucket has. */
export function pushMetrics(store: RemoteStore, versions: readonly Version[]): Promise<void> {
  const verified = versions.filter(({ metricsVerified }) => metricsVerified)
  const metrics = new Map(verified.map((one) => [one.digest, one.metrics]))
  return store.update(({ entries, pending = [] }) => {
    for (const entry of [...entries, ...pending]) {
      const own = metrics.get(hexOf(entry.manifest))
      if (own !== undefined) entry.metrics = own
    }
  })
}

/** Marks exactly these versions of a run as abandoned, unless they are shared. `ids` are `name:3`. */
export function pushAbandoned(store: RemoteStore, run: string, ids: readonly string[]): Promise<RemoteIndex> {
  const wanted = new Set(ids)
  return store.update((index) => {
    for (const entry of [...index.entries, ...index.pending ?? []]) {
      if (wanted.has(idOf(entry)) && !entry.isShared) entry.tags[ABANDONED_TAG] = run
      else if (entry.tags[ABANDONED_TAG] === run) delete entry.tags[ABANDONED_TAG]
    }
    return index
  })
}

/** Digests with sizes. Configs are among the files. */
async function blobsOf(
  parent: string, offers: readonly Entry[],
): Promise<Record<'files' | 'manifests', Map<string, number>>> {
  const [files, manifests] = [new Map<string, number>(), new Map<string, number>()]
  const queue = new Set(offers.map(({ manifest }) => hexOf(manifest)))
  for (const digest of queue) {
    const blob = blobOf(parent, digest)
    const named = parseManifest(blob, digest)
    manifests.set(digest, blob.length)
    for (const next of named.manifests) queue.add(next)
    for (const [next, size] of named.blobs) if (!queue.has(next)) files.set(next, size)
    // An aggregator must go on taking points while many manifests are read.
    await setImmediate()
  }
  return { files, manifests }
}

/** Uploads only the manifests. Resolves to the index, which then has a number for each version. */
export async function reserveVersions(
  uploader: Uploader, offers: readonly Reservation[], mayRestore = false,
): Promise<RemoteIndex> {
  const { files, manifests } = await blobsOf(uploader.parent, offers)
  for (const { config } of offers) manifests.set(config, files.get(config) ?? 0)
  return uploader.publish(() => uploader.send(manifests), (index) => {
    if (mayRestore) for (const offer of offers) restoreRemoved(index, offer)
    for (const offer of offers) reserveNumber(index, offer)
    return index
  })
}

/**
 * Uploads the files of a numbered version that this machine has, and publishes it if the bucket then has all.
 * Each machine with a part of it does that, so the last one succeeds.
 *
 * @param own The version as this machine has it, with newer aliases and metrics.
 * @param isSync It may publish a version that a later job has abandoned.
 * @returns False while other machines may still complete it.
 */
export async function completeVersion(
  uploader: Uploader, digest: string, own?: Entry, isSync = false,
): Promise<boolean | 'lost'> {
  const { store, parent } = uploader
  const { index } = await store.read()
  const isIt = ({ manifest }: Entry): boolean => hexOf(manifest) === digest
  const offer = own ?? index.pending?.find(isIt)
  const isKnown = index.entries.some(isIt) || index.removed.some((one) => one.digest === digest)
  if (offer === undefined) return isKnown
  const local = own && await blobsOf(parent, [own])
  const blobs = local ? new Map([...local.files, ...local.manifests]) : await contentsOf(store, [digest])
  const absent = new Set<string>()
  return uploader.publish(async () => {
    absent.clear()
    await uploader.send(blobs, absent)
    // Another machine may have sent them meanwhile, and missed ours.
    if (uploader.sent.contents > 0) await uploader.send(takeOut(absent, blobs), absent)
  }, (now) => {
    const known = asKnown(now, offer)
    if (known.lost && (absent.size > 0 || (known.lost === 'abandoned' && !isSync))) return 'lost'
    if (absent.size === 0) addEntries(now, [known])
    return absent.size === 0 || isKnown
  })
}

/**
 * Like `completeVersion`, with one change of the index for several versions whose files are all here.
 * Resolves to the digests of those that it has published, which leaves out the lost ones.
 */
export async function completeVersions(uploader: Uploader, offers: readonly Entry[]): Promise<string[]> {
  const { files, manifests } = await blobsOf(uploader.parent, offers)
  return uploader.publish(() => uploader.send(new Map([...files, ...manifests])), (now) => {
    const known = offers.map((offer) => asKnown(now, offer)).filter(({ lost }) => !lost)
    return addEntries(now, known).map(({ manifest }) => hexOf(manifest))
  })
}

/** Tags and scores may have changed during the upload, and the local aliases may have moved on. */
function asKnown({ entries, pending = [] }: RemoteIndex, offer: Entry): Reservation {
  const isIt = ({ manifest }: Entry): boolean => manifest.digest === offer.manifest.digest
  const known = entries.find(isIt) ?? pending.find(isIt) ?? offer
  return { ...offer, ...known, aliases: [...known.aliases, ...offer.aliases] }
}

const takeOut = (some: Set<string>, blobs: ReadonlyMap<string, number>): Map<string, number> =>
  new Map([...blobs].filter(([digest]) => some.delete(digest)))

/** Resolves to the entries with the numbers that they have in the bucket. */
export async function pushVersions(uploader: Uploader, offers: readonly Entry[]): Promise<Entry[]> {
  const { files, manifests } = await blobsOf(uploader.parent, offers)
  return uploader.publish(async () => {
    await uploader.send(files)
    await uploader.send(manifests)
  }, (index) => addEntries(index, offers))
}
