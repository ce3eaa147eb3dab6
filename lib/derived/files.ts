/** Reading derived files. Bytes are returned only if they match the checksum that the manifest lists. */
import { closeSync, readSync } from 'node:fs'
import { crc32 } from '../base/crc32.ts'
import { openPlain } from '../base/files.ts'

/** A file that the manifest lists. */
export interface DerivedFile {
  /** Relative to the run directory, such as `points/000000000001.parquet`. */
  file: string
  bytes: number
  crc: number
}

/** A part of a file that has its own checksum, so that it can be read alone. */
export interface ByteRange {
  offset: number
  bytes: number
  crc: number
}

/** The subdirectories of a run that hold derived files and nothing else. */
export const DERIVED_DIRECTORIES = ['derived', 'points', 'superseded'] as const

const FILE_NAME = new RegExp(`^(${DERIVED_DIRECTORIES.join('|')})/\\w[\\w.-]*$`)

/** A manifest may come from someone else's run, so its names must not lead out of the run directory. */
export const isDerivedName = (name: string): boolean => FILE_NAME.test(name)

/** The whole file, or null if it is missing or differs from the listed one. */
export const readChecked = (path: string, { bytes, crc }: Omit<DerivedFile, 'file'>): Uint8Array | null =>
  readCheckedRange(path, { offset: 0, bytes, crc })

/** The result has its own ArrayBuffer, so typed arrays can view it without copying. */
export function readCheckedRange(path: string, { offset, bytes, crc }: ByteRange): Uint8Array | null {
  let fd = -1
  try {
    fd = openPlain(path)
    const data = new Uint8Array(bytes)
    for (let done = 0; done < bytes;) {
      const count = readSync(fd, data, done, bytes - done, offset + done)
      if (count === 0) return null
      done += count
    }
    return crc32(data) === crc ? data : null
  } catch {
    return null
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
