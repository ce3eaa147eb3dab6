/** Brings versions of a local store to a bucket: first their files, then their manifests, then the index. */
import { setImmediate } from 'node:timers/promises'
import { isUri } from '../../record/artifact.ts'
import { parseManifest, typed, type Descriptor } from '../core-manifest.ts'
import { blobOf } from '../manifests.ts'
import type { Registry, Version } from '../registry.ts'
import { addEntries, hexOf, type Entry } from './core-index.ts'
import type { RemoteStore } from './store.ts'
import type { Uploader } from './uploader.ts'

/** The versions as entries of an index, with their local numbers. */
export function offersOf(registry: Registry, versions: readonly Version[]): Entry[] {
  return versions.map(({ name, project, version, digest, at, files, bytes, tags, aliases, ...more }) => ({
    name, project, version, at, files, bytes, tags, ...describe(registry.parent, digest),
    ...more.metricsVerified && { metrics: more.metrics },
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
  return store.update(({ entries }) => {
    for (const entry of entries) {
      const own = metrics.get(hexOf(entry.manifest))
      if (own !== undefined) entry.metrics = own
    }
  })
}

/** Resolves to the entries with the numbers that they have in the bucket. */
export async function pushVersions(uploader: Uploader, offers: readonly Entry[]): Promise<Entry[]> {
  const [files, manifests] = [new Map<string, number>(), new Map<string, number>()]
  const queue = new Set(offers.map(({ manifest }) => hexOf(manifest)))
  for (const digest of queue) {
    const blob = blobOf(uploader.parent, digest)
    const named = parseManifest(blob, digest)
    manifests.set(digest, blob.length)
    for (const next of named.manifests) queue.add(next)
    for (const [next, size] of named.blobs) if (!queue.has(next)) files.set(next, size)
    // An aggregator must go on taking points while many manifests are read.
    await setImmediate()
  }
  return uploader.publish(async () => {
    await uploader.send(files)
    await uploader.send(manifests)
  }, (index) => addEntries(index, offers))
}
