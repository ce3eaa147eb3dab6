/** Creates a run directory, and reads and writes its `status.json` and `endpoint.json`. */
import { chmodSync, chownSync, existsSync, mkdirSync, readdirSync, statSync, writeFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { refuseBucketMount } from '../base/bucket-mounts.ts'
import { errnoOf, messageOf, RankzeroError } from '../base/errors.ts'
import { readJson, writeJson } from './json-file.ts'
import { endpointPath, ledgerPath, statusPath } from './run-paths.ts'
import { makeDirectory } from './durable.ts'
import type { Endpoint, RunStatus } from '../record/run-status.ts'

/** A user who may read the ledger may read the status, which shows nothing more. */
export const readersOf = (ledger: string): number =>
  0o600 | ((statSync(ledger, { throwIfNoEntry: false })?.mode ?? 0) & 0o044)

/** Tells a file from its copies, also on other nodes that mount it. '' if it does not exist. */
export const inodeOf = (path: string): string => identityOf(path).inode

/** Changes when the file is written. */
export const stampOf = (path: string): string => identityOf(path).stamp

/** Both of them, with one lookup. */
export function identityOf(path: string): { inode: string; stamp: string } {
  const found = statSync(path, { bigint: true, throwIfNoEntry: false })
  if (found === undefined) return { inode: '', stamp: '' }
  return { inode: found.ino.toString(), stamp: `${found.size}:${found.ctimeNs}` }
}

/** @throws RankzeroError LEDGER, NOT_WRITABLE, naming the directory. */
export function createRunDirectory(dir: string): void {
  refuseBucketMount(dir)
  try {
    mkdirSync(dirname(dir), { recursive: true })
    // Not recursive: on a read-only file system that says ENOENT instead of EROFS.
    if (!existsSync(dir)) {
      mkdirSync(dir)
      inheritGroup(dir)
    }
    if (!existsSync(join(dir, 'log'))) mkdirSync(join(dir, 'log'))
    // An acknowledgement is worth nothing in a directory whose name may be lost.
    makeDirectory(dir)
    hideFromGit(dirname(dir))
  } catch (error) {
    const isDenied = ['EACCES', 'EPERM'].includes(errnoOf(error)) && existsSync(dirname(dir))
    throw new RankzeroError(
      isDenied ? 'NOT_WRITABLE' : 'LEDGER',
      `cannot create the run directory ${dir}: ${messageOf(error)}`,
      'set --dir or RANKZERO_DIR to a writable directory',
      { cause: error },
    )
  }
}

/** In a team's directory without the setgid bit, the files of a run would get the user's primary group. */
function inheritGroup(dir: string): void {
  const [parent, own] = [statSync(dirname(dir)), statSync(dir)]
  if ((parent.mode & 0o3020) !== 0o020) return
  try {
    chownSync(dir, -1, parent.gid)
    chmodSync(dir, (own.mode & 0o777) | 0o2000)
  } catch {
    // This user is not in that group, or the file system has fixed modes.
  }
}

/**
 * The default directory appears inside the user's project, where `git add .` would commit checkpoints and
 * linters would walk through runs. A directory that also holds files of the user is left as it is.
 */
export function hideFromGit(parent: string): void {
  const path = join(parent, '.gitignore')
  if (basename(parent) !== 'rankzero' || existsSync(path)) return
  try {
    const isOwn = (name: string): boolean => name !== '.git' && /^(\.|\d{8}-\d{6})/.test(name)
    if (readdirSync(parent).every(isOwn)) writeFileSync(path, '# Created by rankzero.\n*\n', { flag: 'wx' })
  } catch {
    // Another run was faster, or the disk is full, which the ledger reports.
  }
}

export function writeStatus(dir: string, status: RunStatus): void {
  writeJson(statusPath(dir), status, { mode: readersOf(ledgerPath(dir)) })
}

/** Null: not written yet. */
export const readStatus = (dir: string): RunStatus | null => readJson<RunStatus>(statusPath(dir))
export const readEndpoint = (dir: string): Endpoint | null => readJson<Endpoint>(endpointPath(dir))

/** The ID of the newest run below `parent` that was last served for a rendezvous ID, also after its end. */
export function runOfMeeting(parent: string, meeting: string): string | null {
  try {
    const names = readdirSync(parent).sort()
    return names.findLast((name) => readEndpoint(join(parent, name))?.meeting === meeting) ?? null
  } catch {
    return null
  }
}
