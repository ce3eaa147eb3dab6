/**
 * Detects any change to the files that a list reads from a run directory.
 *
 * rsync and `cp -p` preserve sizes and modification times, but no program can set the inode change time. It
 * also advances with chmod, chown and ACL changes, so a run that becomes unreadable is noticed too.
 */
import { statSync } from 'node:fs'
import { wallMs } from '../../base/clock.ts'
import { COARSE_TIMESTAMP_MS, FINE_TIMESTAMP_MS } from '../limits.ts'

/** edits.json is always checked because FUSE mounts of object stores keep no times for directories. */
const ALWAYS = ['', '/status.json', '/ledger.sqlite', '/edits.json']
/** Creating one of these changes the directory, so they are checked again only if they existed. */
const FILES = [...ALWAYS, '/ledger.sqlite-wal', '/ledger.sqlite-journal', '/unused.json']
const IF_EXISTS = { throwIfNoEntry: false } as const

/** Four doubles per file: inode, size, change time and modification time. The size of a missing one is -1. */
export type Fingerprint = DataView
const FILE_BYTES = 32
const MISSING = { ino: 0, size: -1, ctimeMs: 0, mtimeMs: 0 }

/** Take it before reading the run. Null: a file is inaccessible, or too new to reveal a further change. */
export function fingerprintOf(dir: string): Fingerprint | null {
  const now = wallMs()
  const isRecent = (ms: number): boolean =>
    now - ms < (ms % 1000 === 0 ? COARSE_TIMESTAMP_MS : FINE_TIMESTAMP_MS)
  try {
    const files = FILES.map((name) => statSync(dir + name, IF_EXISTS))
    if (files.some((file) => file !== undefined && isRecent(file.ctimeMs))) return null
    const checked = files.slice(0, Math.max(ALWAYS.length, files.findLastIndex(Boolean) + 1))
    const numbers = checked
      .map((file) => file ?? MISSING)
      .flatMap(({ ino, size, ctimeMs, mtimeMs }) => [ino, size, ctimeMs, mtimeMs])
    const fingerprint = new DataView(new ArrayBuffer(FILE_BYTES * checked.length))
    for (const [at, number] of numbers.entries()) fingerprint.setFloat64(8 * at, number)
    return fingerprint
  } catch {
    return null
  }
}

/** Whether the run is as it was when `fingerprint` was taken. It usually costs four `stat` calls. */
export function isUnchanged(dir: string, fingerprint: Fingerprint): boolean {
  try {
    for (let at = 0; at < fingerprint.byteLength; at += FILE_BYTES) {
      const { ino, size, ctimeMs, mtimeMs } = statSync(dir + FILES[at / FILE_BYTES]!, IF_EXISTS) ?? MISSING
      const isSame =
        ino === fingerprint.getFloat64(at) &&
        size === fingerprint.getFloat64(at + 8) &&
        ctimeMs === fingerprint.getFloat64(at + 16) &&
        mtimeMs === fingerprint.getFloat64(at + 24)
      if (!isSame) return false
    }
    return true
  } catch {
    return false
  }
}
