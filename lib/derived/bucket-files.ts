/** Derived files that only the bucket of a run has. They are downloaded in blocks, as they are read. */
import { readFileSync, statSync } from 'node:fs'
import { dirname } from 'node:path'
import { isBucketRun } from '../base/bucket-dir.ts'
import { cachePath, readPacked, type Header } from '../ledger/bucket-head.ts'
import { sourceOfRun } from '../ledger/source.ts'
import { BLOCK_BYTES, SEGMENT_BLOCK_BYTES } from './limits.ts'

/** `key` is relative to the run's prefix. Its object never changes. */
export interface StoredFile {
  key: string
  bytes: number
  crc: number
}

/** One version of a run's derived files. */
export interface FileIndex extends Header {
  /** The text of derived/manifest.json. */
  manifest: string
  /** By the name that the manifest lists. */
  files: Record<string, StoredFile>
}

let known = { stamp: '', files: new Map<string, StoredFile>() }

/** Empty for a run that is in no bucket. */
export function filesInBucket(dir: string): ReadonlyMap<string, StoredFile> {
  const path = cachePath(dir, 'index')
  const stats = isBucketRun(dir) ? statSync(path, { bigint: true, throwIfNoEntry: false }) : undefined
  if (stats === undefined) return new Map()
  const stamp = `${path} ${stats.ino} ${stats.mtimeNs}`
  if (stamp !== known.stamp) {
    known = { stamp, files: new Map(Object.entries(readPacked<FileIndex>(path)?.header.files ?? {})) }
  }
  return known.files
}

/** `path`: where the run directory would have the file. */
export function inBucket(path: string): StoredFile | null {
  const dir = dirname(dirname(path))
  return filesInBucket(dir).get(path.slice(dir.length + 1)) ?? null
}

/** A reader takes a few columns of a segment, but much of any other file. */
export const blockBytesOf = (key: string): number =>
  key.startsWith('points/') ? SEGMENT_BLOCK_BYTES : BLOCK_BYTES

export const blockPath = (dir: string, key: string, block: number): string =>
  cachePath(dir, 'blocks', encodeURIComponent(key), String(block))

/**
 * Unverified bytes, each in an ArrayBuffer of its own. Null if the bucket does not have them.
 *
 * @throws NotFetched; RankzeroError UNAVAILABLE.
 */
export function readFromBucket(
  path: string,
  ranges: readonly { offset: number; bytes: number }[],
): Uint8Array[] | null {
  const [dir, file] = [dirname(dirname(path)), inBucket(path)]
  if (file === null || ranges.some(({ offset, bytes }) => offset + bytes > file.bytes)) return null
  const [{ key }, width] = [file, blockBytesOf(file.key)]
  const blocksOf = ({ offset, bytes }: (typeof ranges)[number]): number[] => {
    const first = Math.floor(offset / width)
    return Array.from({ length: Math.ceil((offset + bytes) / width) - first }, (_, i) => first + i)
  }
  const isWhole = (block: number): boolean =>
    statSync(blockPath(dir, key, block), { throwIfNoEntry: false })?.size ===
    Math.min(width, file.bytes - block * width)
  const blocks = [...new Set(ranges.flatMap((range) => blocksOf(range)))].filter((one) => !isWhole(one))
  blocks.sort((a, b) => a - b)
  if (
    blocks.length > 0 &&
    sourceOfRun(dir).download({ is: 'blocks', dir, key, size: file.bytes, blocks }) !== null
  )
    return null
  return ranges.map((range) => {
    const data = new Uint8Array(range.bytes)
    for (const block of blocksOf(range)) {
      const start = range.offset - block * width
      const piece = readFileSync(blockPath(dir, key, block)).subarray(Math.max(0, start), start + range.bytes)
      data.set(piece, Math.max(0, -start))
    }
    return data
  })
}
