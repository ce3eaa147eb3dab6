/** Downloads media and the files of versions into a local store. backend/s3/bucket.ts uploads them. */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import type { ArtifactFile } from '../artifact/core-files.ts'
import { makeStore, storeOf } from '../artifact/index.ts'
import { ARTIFACTS_FOLDER, MEDIA_FOLDER } from '../base/bucket-dir.ts'
import { S3_OBJECTS_AT_ONCE } from '../s3/limits.ts'
import { mapParallel } from '../s3/parallel.ts'
import { downloadFile } from './attachments.ts'
import type { RunStore } from './store.ts'

export const isDigest = (text: string): boolean => /^[0-9a-f]{64}$/.test(text)

export const blobKey = (folder: string, digest: string): string => `${folder}/blobs/sha256/${digest}`

export const digestsOf = (files: readonly Pick<ArtifactFile, 'uri' | 'sha256'>[]): string[] =>
  files.flatMap(({ uri, sha256 }) => (uri === undefined ? (sha256 ?? []) : []))

/** Returns the digests that the bucket lacks too. */
export async function fetchBlobs(
  store: RunStore,
  digests: readonly string[],
  { parent = store.parent, folder = ARTIFACTS_FOLDER, onBytes = (_: number): void => {} } = {},
): Promise<string[]> {
  const pathOf = (digest: string): string => join(storeOf(parent), digest)
  const wanted = [...new Set(digests)].filter((one) => isDigest(one) && !existsSync(pathOf(one)))
  if (wanted.length > 0) makeStore(parent)
  const found = await mapParallel(wanted, S3_OBJECTS_AT_ONCE, (digest) =>
    downloadFile(store, blobKey(folder, digest), pathOf(digest), digest, onBytes),
  )
  return wanted.filter((_, i) => found[i] !== true)
}

/** Returns the digests that the bucket lacks too. */
export const fetchMedia = (store: RunStore, digests: readonly string[], parent: string): Promise<string[]> =>
  fetchBlobs(store, digests, { parent, folder: MEDIA_FOLDER })
