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

/** Take it before reading the run. Null: a file is inaccessible, or too new to reveal a further change. */
export const fingerprintOf = (dir: string): string | null => describe(dir, FILES)

/** Whether the run is as it was when `fingerprint` was taken. It usually costs four `stat` calls. */
export function isUnchanged(dir: string, fingerprint: string): boolean {
  const files = ALWAYS.length === fingerprint.split('|').length ? ALWAYS : FILES
  return describe(dir, files) === fingerprint
}

function describe(dir: string, files: readonly string[]): string | null {
  const now = wallMs()
  const parts: string[] = []
  try {
    for (const name of files) {
      const file = statSync(dir + name, { throwIfNoEntry: false })
      if (file === undefined) {
        parts.push('')
        continue
      }
      const { ino, size, ctimeMs, mtimeMs } = file
      if (now - ctimeMs < (ctimeMs % 1000 === 0 ? COARSE_TIMESTAMP_MS : FINE_TIMESTAMP_MS)) return null
      parts.push(`${ino} ${size} ${ctimeMs} ${mtimeMs}`)
    }
  } catch {
    return null
  }
  while (parts.length > ALWAYS.length && parts.at(-1) === '') parts.pop()
  return parts.join('|')
}
