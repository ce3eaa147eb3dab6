/** Versions of artifacts as Comet has them, after comet_ml 3.58.8 (artifacts/, connection_api.py). Pure. */
import type { ArtifactFile } from '../../artifact/core-files.ts'
import type { Version } from '../../artifact/types.ts'
import { ARTIFACT_LISTING_BYTES_MAX } from '../../artifact/limits.ts'
import { sha256 } from '../../rank/sha256.ts'
import type { Json } from '../core-json.ts'
import { slugOf } from '../core-slug.ts'
import { upload } from './core-assets.ts'
import { get, post, type Handle, type Request } from './core-requests.ts'

/** Values of `sdk_error_code`. */
export const [VERSION_EXISTS, STATE_IS_FINAL] = [90399, 90401]

const DIGEST = 'rankzero/digest'

/** A version at the server. */
export interface CometVersion {
  id: string
  /** `3.0.0`. */
  number: string
  /** `OPEN`, `CLOSED` or `ERROR`; '' where the server does not say. */
  state: string
  aliases: string[]
  tags: string[]
}

const textsOf = (list: unknown): string[] => Array.isArray(list) ? list.map(String) : []

/** Of an upsert, of the details of a version, or of an item in a list: each names the number differently. */
export const cometVersionOf = (body: Json): CometVersion => ({
  id: String(body['artifactVersionId']),
  number: String(body['currentVersion'] ?? body['artifactVersion'] ?? body['version']),
  state: String(body['state'] ?? ''), tags: textsOf(body['tags']),
  // The server gives this one by itself.
  aliases: textsOf(body['alias']).filter((alias) => alias.toLowerCase() !== 'latest'),
})

/** Whether an item in the list of an artifact's versions was made for this version. */
export const isCopyOf = ({ metadata, state }: Json, { digest }: Version): boolean =>
  state !== 'ERROR' && String(metadata).replace(/\s/g, '').includes(`"${DIGEST}":"${digest}"`)

export const majorOf = (number: unknown): number => Number.parseInt(String(number), 10) || 0

const metadataOf = ({ metadata, name, version, step, digest }: Version): string => JSON.stringify({
  ...metadata, 'rankzero/version': `${name}:${version}`, 'rankzero/step': step, [DIGEST]: digest,
})

export const tagsOf = ({ tags }: Version): string[] =>
  Object.entries(tags).map(([key, value]) => `${key}=${value}`)

const write = (call: string, body: object): Request => post(`/api/rest/v2/write/artifacts/${call}`, body)

const read = (call: string, query: Record<string, string>): Request => ({
  ...get(`/api/rest/v2/artifacts/${call}?${new URLSearchParams(query).toString()}`),
  bytesMax: ARTIFACT_LISTING_BYTES_MAX,
})

/** The SDK encodes the name once more than a query needs. */
const named = (workspace: string, { name }: Version): Record<string, string> =>
  ({ workspace, artifactName: encodeURIComponent(slugOf(name)) })

export const readVersion = (id: string): Request => read('version', { versionId: id })

export const listVersions = (workspace: string, version: Version): Request =>
  read('get', named(workspace, version))

export const listFiles = (workspace: string, version: Version, number: string): Request =>
  read('version/files', { ...named(workspace, version), version: number })

/** Without aliases: they must not point to a version whose files are still on their way. */
export const upsert = (key: string, version: Version, number: string): Request => write('upsert', {
  artifactName: slugOf(version.name), artifactType: version.type, experimentKey: key, version: number,
  versionMetadata: metadataOf(version), alias: [], versionTags: tagsOf(version),
})

export const closeVersion = (key: string, id: string): Request =>
  write('state', { artifactVersionId: id, experimentKey: key, state: 'CLOSED' })

/** The server replaces each list as a whole, so what people have added there is sent again. */
export const setLabels = (there: CometVersion, version: Version, aliases: readonly string[]): Request =>
  write('version/labels', {
    artifactVersionId: there.id, alias: [...new Set([...there.aliases, ...aliases])],
    versionMetadata: null,
    versionTags: [
      ...there.tags.filter((tag) => !Object.hasOwn(version.tags, tag.split('=')[0]!)), ...tagsOf(version),
    ],
  })

/** The same for a file of a version, whichever run sends it. */
export const fileIdOf = (versionId: string, { path }: ArtifactFile): string =>
  sha256(`${versionId} ${path}`).slice(0, 32)

/** A reference becomes a remote asset. */
export function uploadFile(handle: Handle, versionId: string, file: ArtifactFile): Request {
  const asset = { ...file, name: file.path, type: 'asset', step: null }
  const request = upload(handle, asset, fileIdOf(versionId, file))
  return { ...request, path: `${request.path}&artifactVersionId=${encodeURIComponent(versionId)}` }
}

export const uploadReferences = (
  { key }: Handle, versionId: string, files: readonly ArtifactFile[],
): Request => post(`/clientlib/rest/v2/write/artifact/assets/remote/batch?experimentKey=${key}`, {
  remoteArtifactAssetRequests: files.map((file) => ({
    artifactVersionId: versionId, assetId: fileIdOf(versionId, file), fileName: file.path, link: file.uri,
    type: 'asset', overwrite: false, isRemote: true,
    metadata: JSON.stringify({ 'rankzero/sha256': file.sha256, 'rankzero/size': file.size }),
  })),
}, { gzip: true })
