/**
 * Versions as OCI manifests, so that other tools read, copy and sign them.
 *
 * In: files, and what is known of the version. Out: the blobs that describe them; and back.
 * Above 4 MiB there is an index of manifests, parted by the digest of a path: a version that has a few other
 * files than the one before shares most of its manifests with it.
 */
import { createHash } from 'node:crypto'
import { RankzeroError } from '../../base/errors.ts'
import { MANIFEST_BYTES_MAX } from '../limits.ts'
import { whyNoPath, type ArtifactFile } from '../core-files.ts'

const ARTIFACT_TYPE = 'application/vnd.rankzero.artifact.v1+json'
const MANIFEST_TYPE = 'application/vnd.oci.image.manifest.v1+json'
export const INDEX_TYPE = 'application/vnd.oci.image.index.v1+json'
const CONFIG_TYPE = 'application/vnd.rankzero.artifact.config.v1+json'
const EMPTY_TYPE = 'application/vnd.oci.empty.v1+json'
const FILE_TYPE = 'application/octet-stream'
const TITLE = 'org.opencontainers.image.title'
export const REFERENCE_NAME = 'org.opencontainers.image.ref.name'
const OWN = 'org.rankzero.'

/** The text of the file `oci-layout`. */
export const LAYOUT = JSON.stringify({ imageLayoutVersion: '1.0.0' })

export interface Descriptor {
  mediaType: string
  digest: string
  size: number
  artifactType?: string
  annotations?: Record<string, string>
}

const textOf = (value: unknown): Buffer => Buffer.from(JSON.stringify(value))
const hex = (bytes: string | Uint8Array): string => createHash('sha256').update(bytes).digest('hex')

function descriptorOf(mediaType: string, blob: Uint8Array): Descriptor {
  return { mediaType, digest: `sha256:${hex(blob)}`, size: blob.length }
}

/** What stands where the format wants a blob and there is none. */
const EMPTY_BLOB = textOf({})
const EMPTY = descriptorOf(EMPTY_TYPE, EMPTY_BLOB)

export interface Described {
  /** In the order in which they are to be stored. */
  blobs: Buffer[]
  /** Of the last of them, which names all others. */
  manifest: Descriptor
}

export function describeVersion(files: readonly ArtifactFile[], facts: object): Described {
  const config = textOf(facts)
  const layers = files.map(layerOf)
  const whole = textOf(manifest(descriptorOf(CONFIG_TYPE, config), layers))
  if (whole.length <= MANIFEST_BYTES_MAX) {
    const hasEmpty = files.length === 0 || files.some(({ uri }) => uri !== undefined)
    return { blobs: [...hasEmpty ? [EMPTY_BLOB] : [], config, whole], manifest: typed(MANIFEST_TYPE, whole) }
  }
  const head = textOf(manifest(descriptorOf(CONFIG_TYPE, config), []))
  const parts = partsOf(files, layers)
  const index = describeParts([head, ...parts].map((part) => typed(MANIFEST_TYPE, part)))
  return { ...index, blobs: [EMPTY_BLOB, config, head, ...parts, ...index.blobs] }
}

/** The OCI index of a version whose files are in several manifests. */
export function describeParts(manifests: readonly Descriptor[]): Described {
  const index = textOf({ schemaVersion: 2, mediaType: INDEX_TYPE, artifactType: ARTIFACT_TYPE, manifests })
  return { blobs: [index], manifest: typed(INDEX_TYPE, index) }
}

export const typed = (mediaType: string, blob: Uint8Array): Descriptor =>
  ({ ...descriptorOf(mediaType, blob), artifactType: ARTIFACT_TYPE })

function manifest(config: Descriptor, layers: readonly Descriptor[]): object {
  return {
    schemaVersion: 2, mediaType: MANIFEST_TYPE, artifactType: ARTIFACT_TYPE, config,
    // One at least, says the format.
    layers: layers.length > 0 ? layers : [EMPTY],
  }
}

function partsOf(files: readonly ArtifactFile[], layers: readonly Descriptor[]): Buffer[] {
  const keys = files.map(({ path }) => hex(path))
  for (let digits = 1; ; digits++) {
    const parts = new Map<string, Descriptor[]>()
    keys.forEach((key, i) => {
      const part = key.slice(0, digits)
      const there = parts.get(part)
      if (there === undefined) parts.set(part, [layers[i]!])
      else there.push(layers[i]!)
    })
    const blobs = [...parts].sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([, some]) => textOf(manifest(EMPTY, some)))
    if (digits === hex('').length || blobs.every(({ length }) => length <= MANIFEST_BYTES_MAX)) return blobs
  }
}

function layerOf({ path, size, sha256, rank, uri, etag }: ArtifactFile): Descriptor {
  const annotations: Record<string, string> = { [TITLE]: path, [`${OWN}rank`]: String(rank) }
  if (uri === undefined) return { mediaType: FILE_TYPE, digest: `sha256:${sha256}`, size: size!, annotations }
  annotations[`${OWN}uri`] = uri
  if (size !== null) annotations[`${OWN}size`] = String(size)
  if (sha256 !== null) annotations[`${OWN}digest`] = `sha256:${sha256}`
  if (etag !== undefined) annotations[`${OWN}etag`] = etag
  return { ...EMPTY, annotations }
}

export interface Manifest {
  files: ArtifactFile[]
  /** All that it names, files and others: digests with sizes. */
  blobs: Map<string, number>
  /** Digests of further manifests, which `blobs` has as well. */
  manifests: string[]
}

/** @throws RankzeroError DAMAGED: this is no manifest of a version, or one whose files lie outside of it. */
export function parseManifest(blob: Uint8Array, digest: string): Manifest {
  const read = parse(blob, digest)
  const [manifests, layers] = [list(read['manifests']), list(read['layers'])]
  const config = read['config'] === undefined ? [] : [read['config'] as Descriptor]
  return {
    files: layers.flatMap((layer) => fileOf(layer, digest)),
    blobs: new Map([...manifests, ...config, ...layers].map((one) => [hexOf(one, digest), one.size])),
    manifests: manifests.map((one) => hexOf(one, digest)),
  }
}

const list = (value: unknown): Descriptor[] => Array.isArray(value) ? value as Descriptor[] : []

function parse(blob: Uint8Array, digest: string): Record<string, unknown> {
  try {
    const read = JSON.parse(Buffer.from(blob).toString()) as Record<string, unknown> | null
    if (read?.['schemaVersion'] === 2) return read
  } catch {
    // What it is instead helps nobody.
  }
  throw damaged(digest, 'it is not an OCI manifest')
}

const damaged = (digest: string, why: string): RankzeroError =>
  new RankzeroError('DAMAGED', `cannot read manifest ${digest}: ${why}`, 'restore it from a backup')

function hexOf(one: Descriptor | null, digest: string): string {
  const found = /^sha256:([0-9a-f]{64})$/.exec(String(one?.digest))
  if (found === null) throw damaged(digest, `invalid digest ${JSON.stringify(one?.digest)}`)
  return found[1]!
}

function fileOf(layer: Descriptor, digest: string): ArtifactFile[] {
  const { annotations: said = {}, size } = layer
  const path = said[TITLE]
  // The empty one of a manifest without files.
  if (path === undefined) return []
  const why = whyNoPath(path)
  if (why !== null) throw damaged(digest, why)
  const rank = Number(said[`${OWN}rank`] ?? 0)
  const uri = said[`${OWN}uri`]
  if (uri === undefined) return [{ path, size, sha256: hexOf(layer, digest), rank }]
  const [known, etag] = [said[`${OWN}size`], said[`${OWN}etag`]]
  return [{
    path, size: known === undefined ? null : Number(known),
    sha256: said[`${OWN}digest`]?.replace('sha256:', '') ?? null, rank, uri,
    ...etag === undefined ? {} : { etag },
  }]
}
