/** Reading derived files. Bytes are returned only if they match the checksum that the manifest lists. */
import { closeSync, existsSync, readSync, statSync } from 'node:fs'
import { crc32 } from '../base/crc32.ts'
import { openPlain, readPlain } from '../base/files.ts'
import { unlessDamaged } from '../ledger/source.ts'
import { inBucket, readFromBucket } from './bucket-files.ts'
import { CHECKED_PIECE_BYTES } from './limits.ts'

/** A file that the manifest lists. */
export interface DerivedFile {
  /** Relative to the run directory, such as `points/000000000001.parquet`. */
  file: string
  bytes: number
  crc: number
  /** Where its bytes start in `file`, if that is a bundle (bundles.ts). */
  base?: number
}

/** A part of a file that has its own checksum, so that it can be read alone. */
export interface ByteRange {
  offset: number
  bytes: number
  crc: number
}

/** The subdirectories of a run that hold derived files and nothing else. */
export const DERIVED_DIRECTORIES = ['derived', 'points', 'superseded', 'rows'] as const

const FILE_NAME = new RegExp(`^(${DERIVED_DIRECTORIES.join('|')})/\\w[\\w.-]*$`)

/** A manifest may come from someone else's run, so its names must not lead out of the run directory. */
export const isDerivedName = (name: string): boolean => FILE_NAME.test(name)

const isOnlyInBucket = (path: string): boolean => inBucket(path) !== null && !existsSync(path)

/** In bytes; undefined if the file is missing. */
export const sizeOf = (path: string): number | undefined =>
  statSync(path, { throwIfNoEntry: false })?.size ?? inBucket(path)?.bytes

/** A file that proves its own validity. @throws if it is missing or has more than `bytesMax`. */
export function readUnchecked(path: string, bytesMax: number): Buffer {
  const bytes = isOnlyInBucket(path) ? (sizeOf(path) ?? Infinity) : Infinity
  const [data] = (bytes <= bytesMax ? readFromBucket(path, [{ offset: 0, bytes }]) : null) ?? []
  return data === undefined ? readPlain(path, bytesMax) : Buffer.from(data.buffer)
}

/** Null: the file is missing, or a range differs from the listed one. Each result has its own ArrayBuffer. */
export function readCheckedRanges(path: string, ranges: readonly ByteRange[]): Uint8Array[] | null {
  if (isOnlyInBucket(path)) {
    const fetched = unlessDamaged(
      () => readFromBucket(path, ranges),
      () => null,
    )
    return fetched?.every((data, i) => crc32(data) === ranges[i]?.crc) === true ? fetched : null
  }
  let fd = -1
  try {
    fd = openPlain(path)
    const parts: Uint8Array[] = []
    for (const { offset, bytes, crc } of ranges) {
      const data = new Uint8Array(bytes)
      for (let done = 0; done < bytes;) {
        const count = readSync(fd, data, done, bytes - done, offset + done)
        if (count === 0) return null
        done += count
      }
      if (crc32(data) !== crc) return null
      parts.push(data)
    }
    return parts
  } catch {
    return null
  } finally {
    if (fd >= 0) closeSync(fd)
  }
}

/** The whole file, or null if it is missing or differs from the listed one. */
export const readChecked = (
  path: string,
  { bytes, crc, base }: Omit<DerivedFile, 'file'>,
): Uint8Array | null => readCheckedRanges(path, [{ offset: base ?? 0, bytes, crc }])?.[0] ?? null

/** Whether a file has the listed checksum. It is read in pieces, since a bundle may have a gigabyte. */
export function hasChecksum(path: string, { crc }: DerivedFile): boolean {
  if (isOnlyInBucket(path)) return inBucket(path)?.crc === crc
  let fd = -1
  try {
    fd = openPlain(path)
    const piece = Buffer.allocUnsafe(CHECKED_PIECE_BYTES)
    let found = 0
    for (let count; (count = readSync(fd, piece)) > 0;) found = crc32(piece, found, 0, count)
    return found === crc
  } catch {
    return false
  } finally {
    if (fd >= 0) closeSync(fd)
  }
}

/** Every `DerivedFile` anywhere in a JSON value. */
export function filesIn(value: unknown, found: DerivedFile[] = []): DerivedFile[] {
  if (typeof value !== 'object' || value === null) return found
  const { file, bytes, crc } = value as Partial<DerivedFile>
  if (typeof file === 'string' && typeof bytes === 'number' && typeof crc === 'number') {
    found.push({ file, bytes, crc })
  }
  for (const child of Object.values(value)) filesIn(child, found)
  return found
}
