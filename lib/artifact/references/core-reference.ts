/**
 * References: files that stay where they are, known by URI, size and a digest or ETag. Pure.
 *
 * The path of a listed file begins with the last part of the URI that was listed: `s3://b/digits` has
 * `digits/train/1.png`. So the files of a version tell what to list again, and added files are found too.
 */
import type { PartFile } from '../../record/artifact.ts'
import { whyNoPath } from '../core-files.ts'

export type ReferredFile = PartFile & { uri: string }

export interface Changes {
  added: ReferredFile[]
  removed: ReferredFile[]
  changed: { before: ReferredFile; after: ReferredFile }[]
  same: number
}

/** A key in a bucket may have parts that no path can have, such as `..` or an empty one. */
const pathPart = (part: string): string =>
  whyNoPath(part) === null ? part : `%${Buffer.from(part).toString('hex')}`

/** The path in a version of the file `uri`, which was found at or below `root`. */
export function pathBelow(root: string, uri: string): string {
  const above = root.replace(/\/$/, '').split('/').length - 1
  return uri.split('/').slice(above).map(pathPart).join('/')
}

/** The URI whose listing had this file; a directory ends with `/`. */
export function rootOf({ path, uri }: ReferredFile): string {
  const [own, parts] = [path.split('/'), uri.split('/')]
  let shared = 0
  while (shared < own.length && own.at(-1 - shared) === pathPart(parts.at(-1 - shared) ?? '')) shared++
  return shared <= 1 ? uri : `${parts.slice(0, 1 - shared).join('/')}/`
}

/** Whether a change of its bytes would show in a listing. A bucket tells no SHA-256 there. */
export const isComparable = ({ uri, sha256, etag }: ReferredFile): boolean =>
  etag !== undefined || (sha256 !== null && uri.startsWith('file:'))

const differs = (before: ReferredFile, after: ReferredFile): boolean => (['size', 'sha256', 'etag'] as const)
  .some((fact) => before[fact] != null && after[fact] != null && before[fact] !== after[fact])

export function changesOf(before: readonly ReferredFile[], now: readonly ReferredFile[]): Changes {
  const left = new Map(before.map((file) => [file.uri, file]))
  const changes: Changes = { added: [], removed: [], changed: [], same: 0 }
  for (const after of now) {
    const known = left.get(after.uri)
    left.delete(after.uri)
    if (known === undefined) changes.added.push(after)
    else if (differs(known, after)) changes.changed.push({ before: known, after })
    else changes.same++
  }
  return { ...changes, removed: [...left.values()] }
}
