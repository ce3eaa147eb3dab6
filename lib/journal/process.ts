/**
 * Processes and files, as the journal needs them: is the owner still there (when it has no testable lock),
 * what was left half made.
 *
 * Invariants: a bare pid proves nothing, so the start time goes with it; what cannot be told counts as alive.
 */
import { mkdirSync, unlinkSync, writeSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { errnoOf } from '../base/errors.ts'
import { bootId, hostName, isRunning, namespaceInode, procStart } from '../base/platform.ts'
import type { Origin } from '../record/index.ts'

export { bootId, isRunning, procStart }

/** Inode of our pid namespace, 0 when unknown. */
export const pidNamespace = (): number => namespaceInode('pid')
export const networkNamespace = (): number => namespaceInode('net')

/** By pid and start time; a process of another host or pid namespace cannot be seen from here. */
export function livesAs(origin: Origin): boolean {
  if (origin.bootId !== '' && origin.bootId !== bootId()) return origin.node !== hostName()
  if (origin.pidns !== 0 && origin.pidns !== pidNamespace()) return true
  return isRunning(origin.pid, origin.procStart)
}

/** `<file>.<pidns>-<pid>-<start>.tmp`: half made by a process that can be recognised. */
export function temporarySuffix(): string {
  return `.${pidNamespace()}-${process.pid}-${procStart(process.pid)}.tmp`
}

const TEMPORARY = /^[0-9a-f]{32}\.(?:jnl|lock|\d+\.seg)\.(\d+)-(\d+)-(\d+)\.tmp$/

/**
 * Of `names` in `directory`, deletes what processes of this namespace left half made when they were killed.
 */
export function sweep(directory: string, names: readonly string[]): void {
  for (const name of names) {
    const match = TEMPORARY.exec(name)
    if (match === null || Number(match[1]) !== pidNamespace()) continue
    if (procStart(Number(match[2])) !== Number(match[3])) removeFile(join(directory, name))
  }
}

/**
 * mkdir -p, mode 0700. Node's own recursive mkdir never returns where mkdir answers ENOENT for ever (/proc,
 * /sys).
 */
export function makeDirectory(path: string): void {
  try {
    mkdirSync(path, 0o700)
  } catch (error) {
    if (errnoOf(error) === 'EEXIST') return
    if (errnoOf(error) !== 'ENOENT' || dirname(path) === path) throw error
    makeDirectory(dirname(path))
    mkdirSync(path, 0o700)
  }
}

/** @throws the system's error; a part may be there then. */
export function writeWhole(fd: number, bytes: Uint8Array): void {
  for (let done = 0; done < bytes.length;) done += writeSync(fd, bytes, done)
}

/** Deletes a file if it is there. */
export function removeFile(path: string): void {
  try {
    unlinkSync(path)
  } catch {
    // Gone already, or the directory is read-only: the next scan tries again.
  }
}
