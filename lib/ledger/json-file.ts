/** Small JSON files with a checksum, which are replaced atomically. */
import { closeSync, fstatSync, writeSync } from 'node:fs'
import { dirname } from 'node:path'
import { openOwn, readPlain } from '../base/files.ts'
import { syncDirectory } from './durable.ts'
import { JSON_FILE_BYTES_MAX } from '../base/limits.ts'
import { crc32 } from '../base/crc32.ts'
import { replaceFile } from '../base/temporary.ts'

/**
 * Null when the file is not there, or not as `writeJson` left it: cut off, damaged, empty after a loss of
 * power. A file without a check (older, or made by hand) is taken as it is.
 */
export function readJson<T>(path: string, read = readPlain): T | null {
  try {
    const text = read(path, JSON_FILE_BYTES_MAX).toString()
    const found = CHECK.exec(text)
    const body = found === null ? text : `${text.slice(0, found.index)}}`
    return found === null || found[1] === checkOf(body) ? (JSON.parse(body) as T) : null
  } catch {
    return null
  }
}

/** At the end of each file: the crc of what it would be without. */
const CHECK = /,"crc":"([0-9a-f]{8})"\}\s*$/
const checkOf = (body: string): string => crc32(Buffer.from(body)).toString(16).padStart(8, '0')

/**
 * Readers see the old text or the new one, never a part. Owner-only, since it may name paths of the user,
 * unless `mode` says who else may read it.
 * `durable`: also after a loss of power; else the file may then be empty or gone, and is nothing that cannot
 * be done without.
 */
export function writeJson(path: string, value: object, o: { durable?: boolean; mode?: number } = {}): void {
  replaceFile(path, textOf(value), { mode: o.mode ?? 0o600, flush: o.durable === true })
  if (o.durable === true) syncDirectory(dirname(path))
}

/**
 * Like `writeJson`, but overwrites a file of the same length in place, which spares a shared file system a
 * creation and a rename. During the write, `readJson` may return null.
 */
export function overwriteJson(path: string, value: object): void {
  const bytes = Buffer.from(textOf(value))
  try {
    // Opened each time: a network file system sends the bytes to its server when the file is closed.
    const fd = openOwn(path, 'r+')
    try {
      if (fstatSync(fd).size === bytes.length && writeSync(fd, bytes) === bytes.length) return
    } finally {
      closeSync(fd)
    }
  } catch {
    // It was deleted, or it is another user's.
  }
  writeJson(path, value)
}

function textOf(value: object): string {
  const body = JSON.stringify(value)
  // An empty object has no field for the checksum to follow, and needs none.
  return body === '{}' ? body : `${body.slice(0, -1)},"crc":"${checkOf(body)}"}`
}
