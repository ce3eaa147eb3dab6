/**
 * Lists what is behind a reference: an object or a prefix in S3, a local file or directory.
 *
 * Nothing is downloaded. An object is known by size and ETag, a local file by size and time of change, or by
 * its SHA-256 where that is asked for.
 */
import { statSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { messageOf, RankzeroError } from '../../base/errors.ts'
import { REFERENCE_FILES_MAX, REFERENCE_FILE_BYTES } from '../limits.ts'
import { pathBelow, type ReferredFile } from './core-reference.ts'
import { digestOf } from '../index.ts'
import { filesOf } from '../store/walk.ts'

export interface ListOptions {
  /** Local files are read for their SHA-256. */
  hashes: boolean
  /** Told of progress, in bytes. */
  onBytes?: (count: number) => void
}

/**
 * The files at or below `uri`, in order of their URIs; none if nothing is there.
 * @throws Error with the reason and the remedy: no credentials, no answer, another scheme, too many files.
 */
export async function listReference(uri: string, options: ListOptions): Promise<ReferredFile[]> {
  const files: ReferredFile[] = []
  try {
    for await (const file of uri.startsWith('file:') ? localFiles(uri, options) : objects(uri)) {
      options.onBytes?.(REFERENCE_FILE_BYTES)
      if (files.push({ path: pathBelow(uri, file.uri), ...file }) > REFERENCE_FILES_MAX) throw tooMany(uri)
    }
  } catch (error) {
    if (!(error instanceof RankzeroError)) throw error
    throw new Error(`${messageOf(error)}; ${error.remedy}`, { cause: error })
  }
  return files.sort((a, b) => (a.uri < b.uri ? -1 : 1))
}

type Entry = Omit<ReferredFile, 'path'>

const asDirectory = (name: string): string => name === '' || name.endsWith('/') ? name : `${name}/`
const tooMany = (uri: string): Error =>
  new Error(
    `${uri} has more than ${REFERENCE_FILES_MAX} files; reference a subdirectory or an index file instead`)

function* localFiles(root: string, { hashes, onBytes }: ListOptions): Generator<Entry> {
  const path = fileURLToPath(root)
  const top = statSync(path, { throwIfNoEntry: false })
  if (top === undefined) return
  let count = 0
  const onFile = (): void => {
    onBytes?.(REFERENCE_FILE_BYTES)
    if (++count > REFERENCE_FILES_MAX) throw tooMany(root)
  }
  for (const { name, file, facts } of filesOf(path, { onFile })) {
    const uri = top.isFile() ? root : asDirectory(root) + name.replace(/[%?#\\]/g, encodeURIComponent)
    yield hashes ? { ...digestOf(file, { bytesMax: Infinity, onBytes }), uri }
      : { size: Number(facts.size), sha256: null, uri, etag: `mtime-${facts.mtimeNs}` }
  }
}

async function* objects(root: string): AsyncGenerator<Entry> {
  const [, name, key = ''] = /^s3:\/\/([^/]+)(?:\/(.*))?$/s.exec(root) ?? []
  if (name === undefined) throw new Error('only s3:// and file: references can be listed')
  if (key.includes('?versionId=')) throw new Error('references to a specific object version cannot be listed')
  const { openBucket } = await import('../../s3/index.ts')
  const bucket = openBucket(name, process.env)
  try {
    const one = key === asDirectory(key) ? null : await bucket.head(key)
    for await (const { key: found, size, etag } of one === null ? bucket.list(asDirectory(key)) : [one]) {
      // Consoles make empty objects that stand for folders.
      if (!found.endsWith('/')) yield { size, sha256: null, uri: `s3://${name}/${found}`, etag }
    }
  } finally {
    bucket.close()
  }
}
