/**
 * What must happen before stored content is reused: check its bytes, and tell `gc` that it is in use.
 *
 * Both may leave a stamp, `.stamp-<sha256>`, beside the content. Its modification time counts as a use, since
 * only a file's owner can set that file's time. Its text identifies the state in which a large file was last
 * found intact, so that not every rank and run has to read it again. `gc` removes stamps older than a day.
 */
import { createHash } from 'node:crypto'
import {
  closeSync, existsSync, fstatSync, readSync, rmSync, statSync, utimesSync, type BigIntStats,
} from 'node:fs'
import { join } from 'node:path'
import { wallMs } from '../../base/clock.ts'
import { openPlain, readPlain } from '../../base/files.ts'
import { ASSET_CHUNK_BYTES, STAMP_FROM_BYTES, STAMP_SETTLED_MS, STAMP_VALID_MS } from '../limits.ts'
import { replaceFile } from '../../base/temporary.ts'
import { modesOf } from './sharing.ts'

export interface Content {
  size: number
  /** 64 lower-case hex digits. */
  sha256: string
}

export const REPAIR =
  'log the original file again, which repairs every version that contains it, or restore it from a backup'

const STAMP_BYTES_MAX = 256

const stampPath = (store: string, sha256: string): string => join(store, `.stamp-${sha256}`)

/** Every write changes the ctime, even if the writer restores the mtime. */
const stateOf = ({ ino, size, mtimeNs, ctimeNs }: BigIntStats): string =>
  `${ino}-${size}-${mtimeNs}-${ctimeNs}`

function readStamp(store: string, sha256: string): string {
  try {
    return readPlain(stampPath(store, sha256), STAMP_BYTES_MAX).toString()
  } catch {
    return ''
  }
}

/** False if the store is read-only or full. */
function writeStamp(store: string, sha256: string, text: string): boolean {
  try {
    replaceFile(stampPath(store, sha256), text, { mode: modesOf(store).file })
    return true
  } catch {
    return false
  }
}

/** Makes the next use read the content again: for whoever has found it damaged, or removed it. */
export function removeStamp(store: string, sha256: string): void {
  try {
    rmSync(stampPath(store, sha256), { force: true })
  } catch {
    // The store is read-only.
  }
}

/** When a stamp last recorded a use of the content (ms since the epoch), or 0. */
export const stampedAt = (store: string, sha256: string): number =>
  statSync(stampPath(store, sha256), { throwIfNoEntry: false })?.mtimeMs ?? 0

/** Keeps `gc` from removing the content during its grace period. False if it is missing, or that failed. */
export function markUsed(store: string, { size, sha256 }: Content): boolean {
  const [path, now] = [join(store, sha256), new Date()]
  try {
    // Setting the time of a large file would invalidate its stamp.
    if (size < STAMP_FROM_BYTES) {
      utimesSync(path, now, now)
      return true
    }
  } catch {
    // It is missing, or belongs to another user.
  }
  return existsSync(path) && writeStamp(store, sha256, readStamp(store, sha256))
}

/** Whether the content can be read and has the bytes of its digest. `onBytes` is told of each piece read. */
export function isIntact(store: string, content: Content, onBytes?: (count: number) => void): boolean {
  const { size, sha256 } = content
  const fd = tryOpen(join(store, sha256))
  if (fd === null) return false
  try {
    const [stats, now] = [fstatSync(fd, { bigint: true }), wallMs()]
    if (Number(stats.size) !== size) return false
    if (size < STAMP_FROM_BYTES) return hasDigest(fd, content, onBytes)
    const [state, checkedAt] = readStamp(store, sha256).split(' ')
    if (state === stateOf(stats) && Math.abs(now - Number(checkedAt)) < STAMP_VALID_MS) return true
    if (!hasDigest(fd, content, onBytes)) return false
    if (now - Number(stats.ctimeMs) > STAMP_SETTLED_MS) writeStamp(store, sha256, `${stateOf(stats)} ${now}`)
    return true
  } finally {
    closeSync(fd)
  }
}

function tryOpen(path: string): number | null {
  try {
    return openPlain(path)
  } catch {
    return null
  }
}

function hasDigest(fd: number, { size, sha256 }: Content, onBytes?: (count: number) => void): boolean {
  const hash = createHash('sha256')
  const buffer = Buffer.allocUnsafe(Math.min(size, ASSET_CHUNK_BYTES))
  for (let left = size, count = 0; left > 0; left -= count) {
    try {
      count = readSync(fd, buffer)
    } catch {
      return false // A bad sector is damage too.
    }
    if (count === 0) return false
    hash.update(buffer.subarray(0, count))
    onBytes?.(count)
  }
  return hash.digest('hex') === sha256
}
