/**
 * The files of a version: paths that stay inside of it, one file per path, and a digest of them all.
 */
import { createHash } from 'node:crypto'
import { RankzeroError } from '../base/errors.ts'

/** A file in an artifact version. */
export interface ArtifactFile {
  /** Relative path, with `/` as the separator. */
  path: string
  /** Size in bytes, or null if unknown. */
  size: number | null
  /** SHA-256 digest, or null if unknown. */
  sha256: string | null
  /** Rank that logged the file. */
  rank: number
  /** Location of the data, if the file is a reference. */
  uri?: string
  /** ETag of the referenced object, if it has one. */
  etag?: string
}

/** Why a file cannot have this path in a version; null: it can. What a manifest says is checked as well. */
export function whyNoPath(path: string): string | null {
  const isPlain = (part: string): boolean => !['', '.', '..'].includes(part)
  if (path.includes('\\') || path.includes('\0')) {
    return `${JSON.stringify(path)} contains a backslash or a null byte`
  }
  return path.split('/').every(isPlain) ? null
    : `${JSON.stringify(path)} is not a relative path inside the artifact`
}

const orderOf = (a: ArtifactFile, b: ArtifactFile): number =>
  a.path < b.path ? -1 : a.path > b.path ? 1 : a.rank - b.rank

/** What makes two files of one path the same. */
export const contentOf = ({ sha256, size, uri, etag }: ArtifactFile): string =>
  uri === undefined ? String(sha256) : JSON.stringify([uri, size, sha256, etag ?? null])

/**
 * Sorted by path. Where ranks have different files of one path, that of the lowest keeps it, and the others
 * are below `rank-<n>/`.
 * @throws RankzeroError USAGE: a path leads out of the version, or a file has neither digest nor URI.
 */
export function arranged(files: readonly ArtifactFile[]): ArtifactFile[] {
  const taken = new Map<string, ArtifactFile>()
  for (const file of [...files].sort(orderOf)) {
    const why = whyNoPath(file.path) ?? whyNoContent(file)
    if (why !== null) {
      throw new RankzeroError('USAGE', `invalid file in artifact: ${why}`, 'rename it')
    }
    place(taken, file)
  }
  return [...taken.values()].sort(orderOf)
}

function place(taken: Map<string, ArtifactFile>, file: ArtifactFile): void {
  const there = taken.get(file.path)
  if (there === undefined ? !isBelowFile(taken, file.path) : contentOf(there) === contentOf(file)) {
    taken.set(file.path, there ?? file)
  } else place(taken, { ...file, path: `rank-${file.rank}/${file.path}` })
}

/** What is a file for one rank may be a directory for another. Sorted, the file comes first. */
function isBelowFile(taken: ReadonlyMap<string, ArtifactFile>, path: string): boolean {
  for (let at = path.indexOf('/'); at > 0; at = path.indexOf('/', at + 1)) {
    if (taken.has(path.slice(0, at))) return true
  }
  return false
}

function whyNoContent({ path, sha256, size, uri }: ArtifactFile): string | null {
  if (uri !== undefined || (size !== null && /^[0-9a-f]{64}$/.test(sha256 ?? ''))) return null
  return `${JSON.stringify(path)} has neither size and sha256 nor a URI`
}

/** Equal for equal files, whoever wrote them and when. `files`: as `arranged` gives them. */
export function digestOfFiles(files: readonly ArtifactFile[]): string {
  const hash = createHash('sha256')
  for (const file of files) hash.update(`${file.path}\0${contentOf(file)}\n`)
  return hash.digest('hex')
}

/** The files of both, or null where they have different ones of a path. */
export function union(some: readonly ArtifactFile[], others: readonly ArtifactFile[]): ArtifactFile[] | null {
  const all = new Map(some.map((file) => [file.path, file]))
  for (const file of others) {
    const there = all.get(file.path)
    if (there !== undefined && contentOf(there) !== contentOf(file)) return null
    all.set(file.path, there ?? file)
  }
  return [...all.values()].sort(orderOf)
}

/** References have no bytes here. */
export const bytesOf = (files: readonly ArtifactFile[]): number =>
  files.reduce((sum, { size, uri }) => sum + (uri === undefined ? size ?? 0 : 0), 0)
