/** The backend that every run in a bucket has. It uploads media and artifacts; lib/bucket does the rest. */
import { basename, dirname } from 'node:path'
import { digestReference } from '../../artifact/core-names.ts'
import { isThere } from '../../artifact/index.ts'
import { ASSET_BATCH_BYTES, ASSET_SEND_MS } from '../../artifact/limits.ts'
import { openRegistry, type ArtifactFile, type Version } from '../../artifact/registry.ts'
import { completeVersion, completeVersions, offersOf } from '../../artifact/remote/push.ts'
import type { Uploader } from '../../artifact/remote/uploader.ts'
import { ARTIFACTS_FOLDER, bucketUrlOf, isBucketRun, MEDIA_FOLDER } from '../../base/bucket-dir.ts'
import { wallMs } from '../../base/clock.ts'
import { contentOfAsset } from '../../record/index.ts'
import type { Driver } from '../driver.ts'
import type { StreamAsset } from '../port.ts'
import { MEDIA_AT_ONCE, OTHER_NODE_MS, VERSIONS_AT_ONCE_BYTES } from './limits.ts'
import { BucketSink } from './sink.ts'
import { StorageVersions, type VersionKind } from './storage-versions.ts'
import { StorageWriter, type Kind } from './storage-writer.ts'

const can = { bytesMax: ASSET_BATCH_BYTES, ageMs: 0, amends: true, sendMs: ASSET_SEND_MS }
const assetOf = (line: string): StreamAsset => JSON.parse(line) as StreamAsset

const MEDIA: Kind<StreamAsset> = {
  can: { ...can, rowsMax: MEDIA_AT_ONCE },
  lineOf: (asset) => JSON.stringify(asset),
  nameOf: (line) => `${assetOf(line).name} from ${assetOf(line).host}`,
  isInTransit: (line) => Math.abs(wallMs() - assetOf(line).time) < OTHER_NODE_MS,
  async send(uploader, lines) {
    const [contents, absent] = [
      lines.flatMap((line) => contentOfAsset(assetOf(line)) ?? []),
      new Set<string>(),
    ]
    await uploader.send(new Map(contents.map(({ sha256, size }) => [sha256, size])), absent)
    return lines.filter((line) => absent.has(assetOf(line).sha256 ?? ''))
  },
}

const VERSIONS: VersionKind = {
  can: { ...can, rowsMax: 1 },
  lineOf: ({ name, version, digest }) => `${name}:${version}@${digest}`,
  nameOf: (line) => line.slice(0, line.indexOf('@')),
  isInTransit: () => false,
  async send(uploader, lines) {
    const absent = []
    for (const line of lines) if (!(await sendVersion(uploader, line))) absent.push(line)
    return absent
  },
  sendSmall,
}

async function sendSmall(uploader: Uploader, lines: readonly string[]): Promise<string[]> {
  const [{ parent }, small] = [uploader, new Map<string, Version>()]
  const isHere = ({ uri, size, sha256 }: ArtifactFile): boolean =>
    uri !== undefined || isThere(parent, { size: size ?? 0, sha256: sha256 ?? '' })
  const registry = openRegistry(parent, { make: false })
  try {
    let bytes = 0
    for (const line of lines) {
      const [name = '', , digest = ''] = line.split(/[:@]/)
      const version = registry.find(digestReference(name, digest))
      if (version === null || (bytes += version.bytes) > VERSIONS_AT_ONCE_BYTES) break
      if (!registry.files(version).every(isHere)) break
      small.set(line, version)
    }
    if (small.size < 2) return []
    const done = new Set(await completeVersions(uploader, offersOf(registry, [...small.values()])))
    return [...small].flatMap(([line, { digest }]) => (done.has(digest) ? line : []))
  } finally {
    registry.close()
  }
}

function sendVersion(uploader: Uploader, line: string): Promise<boolean | 'lost'> {
  const [name = '', , digest = ''] = line.split(/[:@]/)
  const registry = openRegistry(uploader.parent, { make: false })
  try {
    const version = registry.find(digestReference(name, digest))
    return completeVersion(uploader, digest, offersOf(registry, version === null ? [] : [version])[0])
  } finally {
    registry.close()
  }
}

export const driver: Driver = {
  place: ({ run }) => ({ run }),
  open({ run }, { connect }, dir) {
    const parent = dirname(dir)
    const base = { name: 'bucket', rows: null, announce: () => {}, status: () => true }
    if (!isBucketRun(dir)) return base
    const sinkOf = (folder: string): BucketSink => {
      const url = `${bucketUrlOf(parent)}/${folder}`
      return new BucketSink({
        url,
        currentUrl: url,
        run: run ?? basename(dir),
        parent,
        env: process.env,
        connect,
      })
    }
    const sinks = [sinkOf(MEDIA_FOLDER), sinkOf(ARTIFACTS_FOLDER)] as const
    return {
      ...base,
      isStorage: true,
      assets: new StorageWriter(sinks[0], MEDIA),
      versions: new StorageVersions(sinks[1], VERSIONS),
      close: () => sinks.forEach((sink) => sink.close()),
    }
  },
}
