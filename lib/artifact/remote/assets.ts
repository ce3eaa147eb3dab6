/**
 * The assets of a run in a bucket: the one version of the artifact `assets/<run>`, which grows with the run.
 *
 * Its manifest is an OCI index of parts. A new part is merged with the last one while that is of a similar
 * size, so that a long run neither rewrites its whole list each time nor leaves thousands of parts.
 */
import { S3_ASSETS_BYTES } from '../../s3/limits.ts'
import { sha256Of } from '../../s3/connection.ts'
import { bytesOf, type ArtifactFile } from '../core-files.ts'
import { describeParts, describeVersion, parseManifest, type Descriptor } from '../oci/core-manifest.ts'
import { addEntries, hexOf, type RemoteIndex } from './core-index.ts'
import type { RemoteStore } from './store.ts'
import type { Uploader } from './uploader.ts'

export const assetsName = (run: string): string => `assets/${run}`

/** Adds the files. The same call again changes nothing. */
export function pushAssets(uploader: Uploader, run: string, files: readonly ArtifactFile[]): Promise<void> {
  const blobs = new Map(files.filter(({ uri }) => uri === undefined).map((one) => [one.sha256!, one.size!]))
  return uploader.publish(() => uploader.send(blobs), (index) => append(uploader.store, index, run, files))
}

async function append(
  store: RemoteStore, index: RemoteIndex, run: string, offered: readonly ArtifactFile[],
): Promise<void> {
  const name = assetsName(run)
  const facts = { name, type: 'assets', run }
  const config = sha256Of(JSON.stringify(facts))
  const entry = index.entries.find((one) => one.config === config)
  const parts = entry === undefined ? []
    : (JSON.parse(String(await store.blob(hexOf(entry.manifest)))) as { manifests: Descriptor[] }).manifests
  const filesOf = async (part?: Descriptor): Promise<ArtifactFile[]> =>
    part === undefined ? [] : parseManifest(await store.blob(hexOf(part)), hexOf(part)).files
  // Only the last batch can come again, and that is in the last part.
  const known = new Set((await filesOf(parts.at(-1))).map(({ path, sha256 }) => `${sha256} ${path}`))
  const added = offered.filter(({ path, sha256 }) => !known.has(`${sha256} ${path}`))
  if (added.length === 0) return
  let [files, part] = [added, describeVersion(added, facts)]
  while (parts.length > 0 && parts.at(-1)!.size < Math.min(S3_ASSETS_BYTES, 2 * part.manifest.size)) {
    files = (await filesOf(parts.pop())).concat(files)
    part = describeVersion(files, facts)
  }
  const { blobs, manifest } = describeParts([...parts, part.manifest])
  for (const blob of [...part.blobs, ...blobs]) {
    const key = store.blobKey(sha256Of(blob))
    if (await store.bucket.head(key) === null) await store.bucket.write(key, blob, null)
  }
  const grown = {
    manifest, at: store.now(), files: (entry?.files ?? 0) + added.length,
    bytes: (entry?.bytes ?? 0) + bytesOf(added),
  }
  if (entry !== undefined) Object.assign(entry, grown)
  else {
    const fresh = { name, project: '', version: 1, config, inputs: {}, tags: {}, aliases: [] }
    addEntries(index, [{ ...fresh, ...grown }])
  }
}
