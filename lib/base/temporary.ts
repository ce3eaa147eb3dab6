/**
 * Names for files and directories that are written first and then renamed into place.
 *
 * Containers that share a volume also share PIDs, and often host names, so a name is made unique by random
 * bytes. The PID in it only lets a later process of the same PID namespace clean up without waiting.
 */
import { createHash, randomBytes } from 'node:crypto'
import {
  closeSync, fchmodSync, fstatSync, fsyncSync, lstatSync, openSync, readdirSync, renameSync, rmSync,
  writeFileSync,
} from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { wallMs } from './clock.ts'
import { TEMPORARY_IDLE_MS } from './limits.ts'
import { bootId, namespaceInode, pidExists } from './platform.ts'

/** `.<namespace>-<pid>-<random>.tmp` */
const SUFFIX = /^\.([0-9a-f]{12})-(\d+)-[0-9a-f]{12}\.tmp$/

let namespace: string | undefined

/** Identifies this PID namespace on this boot of this machine; random if /proc does not tell. */
function namespaceId(): string {
  namespace ??= createHash('sha256').update(`${bootId()}\n`)
    .update(String(namespaceInode('pid') || randomBytes(6).toString('hex'))).digest('hex').slice(0, 12)
  return namespace
}

/** A string that no other call returns, in any process, container or host. */
export const uniqueName = (): string => `${namespaceId()}-${process.pid}-${randomBytes(6).toString('hex')}`

/** An unused path that starts with `path`. `temporaryPath(`${dir}/`)` is a hidden entry of `dir`. */
export const temporaryPath = (path: string): string => `${path}.${uniqueName()}.tmp`

/** Whether `name` is the base name of a `temporaryPath` of a file named `prefix`. */
export const isTemporary = (name: string, prefix = ''): boolean =>
  name.startsWith(prefix) && SUFFIX.test(name.slice(prefix.length))

export interface ReplaceOptions {
  /** Exact permissions, whatever the umask. Default: 0666 less the umask. */
  mode?: number
  /** Sync the content to disk before it gets its name. */
  flush?: boolean
}

/** Writes a file atomically: readers see the old content or the new. A failure leaves nothing behind. */
export function replaceFile(path: string, data: string | Uint8Array, options: ReplaceOptions = {}): void {
  const { mode, flush = false } = options
  const temporary = temporaryPath(path)
  try {
    // By descriptor, because each further use of the path is a lookup on a shared file system.
    const fd = openSync(temporary, 'wx', mode === undefined ? 0o666 : 0o600)
    try {
      writeFileSync(fd, data)
      if (flush) fsyncSync(fd)
      if (mode !== undefined && (fstatSync(fd).mode & mode) !== mode) fchmodSync(fd, mode)
    } finally {
      closeSync(fd)
    }
    renameSync(temporary, path)
  } catch (error) {
    rmSync(temporary, { force: true })
    throw error
  }
}

/**
 * Removes the `temporaryPath(path)` entries of killed processes. A writer in another container or on another
 * host cannot be seen from here, so its entry stays until it has not been written to for TEMPORARY_IDLE_MS.
 * @throws the system's error if the directory cannot be listed.
 */
export function removeAbandoned(path: string): void {
  const [directory, prefix] = path.endsWith('/') ? [path, ''] : [dirname(path), basename(path)]
  for (const name of readdirSync(directory).filter((each) => isTemporary(each, prefix))) {
    const [, writerNamespace, pid] = SUFFIX.exec(name.slice(prefix.length))!
    const entry = join(directory, name)
    try {
      const isDead = writerNamespace === namespaceId() && !pidExists(Number(pid))
      if (isDead || wallMs() - lastWrite(entry) > TEMPORARY_IDLE_MS) rmSync(entry, { recursive: true })
    } catch {
      // Its writer has just renamed it, or it belongs to another user.
    }
  }
}

function lastWrite(path: string): number {
  const stats = lstatSync(path)
  const names = stats.isDirectory() ? readdirSync(path) : []
  return names.reduce((latest, name) => Math.max(latest, lastWrite(join(path, name))), stats.mtimeMs)
}
