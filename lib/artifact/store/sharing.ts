/**
 * Permissions of a store that several Unix users share. rankzero/_base/store.py has the same rules.
 *
 * A new store is open to those who may write to the runs directory, and otherwise private. After that the
 * mode of the store decides the modes of its files, so that one user's strict umask does not lock the others
 * out of the registry. Contents also keep to their writer's umask, until another user logs the same bytes.
 */
import {
  accessSync, chmodSync, chownSync, closeSync, constants, existsSync, fchmodSync, lstatSync, mkdirSync,
  openSync, rmSync, statSync, type Stats,
} from 'node:fs'
import { dirname } from 'node:path'
import { errnoOf } from '../../base/errors.ts'
import { whyNotOurs } from '../../base/files.ts'
import { temporaryPath } from '../../base/temporary.ts'

const [SETGID, STICKY, GROUP_WRITE, OTHER_WRITE] = [0o2000, 0o1000, 0o020, 0o002]

/** The `rwx` bits of the group and of others, each if it may write. */
const writersOf = (mode: number): number =>
  (mode & GROUP_WRITE ? 0o070 : 0) | (mode & OTHER_WRITE ? 0o007 : 0)

/** Like /tmp: anyone can create a name there first, so being there shows no trust. */
const isPublic = ({ mode }: Stats): boolean => (mode & STICKY) !== 0 && (mode & OTHER_WRITE) !== 0

export interface Modes {
  group: number
  directory: number
  /** Of files that are changed in place, such as the registry. */
  file: number
  /** The most that contents get. They are replaced, but never changed. */
  content: number
}

export function modesOf(store: string): Modes {
  const { mode, gid: group } = statSync(store)
  const writers = writersOf(mode)
  if (writers === 0) return { group, directory: 0o700, file: 0o600, content: 0o600 }
  const directory = 0o700 | writers
  return { group, directory: directory | SETGID, file: directory & 0o666, content: directory & 0o444 }
}

/**
 * Gives a new content its mode, before it is renamed to `path`.
 * @param draft It has been created under its writer's umask.
 */
export function setContentMode(draft: string, path: string): void {
  const replaced = lstatSync(path, { throwIfNoEntry: false })
  const { mode, uid } = statSync(draft)
  // Whoever could read the content that it replaces must still be able to.
  const earlier = replaced === undefined ? 0 : replaced.uid === uid ? replaced.mode : 0o044
  const wanted = modesOf(dirname(path)).content & (0o600 | mode | earlier)
  if (wanted !== (mode & 0o777)) setMode(() => chmodSync(draft, wanted))
}

/** The mode of the copies in a snapshot: that of shared files, for those whom the umask lets read. */
export function copyModeOf(directory: string): number {
  const { file } = modesOf(directory)
  if (file === 0o600) return file
  // Reading the umask would change it for a moment, also for other threads.
  const probe = temporaryPath(`${directory}/`)
  closeSync(openSync(probe, 'wx', file))
  const readers = statSync(probe).mode & 0o044
  rmSync(probe)
  return file & (0o600 | readers | readers >> 1)
}

/** Creates the store if it is missing. @throws Error if it cannot be created, or must not be used. */
export function ensureStore(store: string): void {
  if (lstatSync(store, { throwIfNoEntry: false }) === undefined) makeShared(store)
  const why = whyNotOurs(store) === null ? null : whyNotShared(store)
  if (why !== null) throw new Error(why)
}

/** Creates a directory in the runs directory, open to those who may write there. */
export function makeShared(path: string): void {
  mkdirSync(dirname(path), { recursive: true })
  const runs = statSync(dirname(path))
  const writers = isPublic(runs) ? 0 : writersOf(runs.mode)
  if (tryMkdir(path, 0o700 | writers) && writers !== 0) share(path, runs.gid, SETGID | 0o700 | writers)
}

function share(directory: string, group: number, mode: number): void {
  try {
    if (statSync(directory).gid !== group) chownSync(directory, -1, group)
  } catch {
    // We are not in that group, and our own group was given no access.
    if ((mode & OTHER_WRITE) === 0) return setMode(() => chmodSync(directory, 0o700))
  }
  setMode(() => chmodSync(directory, mode))
}

function whyNotShared(store: string): string | null {
  const [runs, stats] = [statSync(dirname(store)), statSync(store)]
  const isOwn = stats.uid === process.getuid?.() && lstatSync(store).uid === stats.uid
  const isTooOpen = (stats.mode & OTHER_WRITE) !== 0 && (isPublic(runs) || (runs.mode & OTHER_WRITE) === 0)
  if (!stats.isDirectory() || isTooOpen || (isPublic(runs) && !isOwn)) return whyNotOurs(store)
  if (writersOf(stats.mode) !== 0 && mayEnter(store)) return null
  const both = `${dirname(store)}/.{assets,artifacts,meet}`
  return `${store} belongs to user ${stats.uid} and is not shared with user ${process.getuid?.()}. Its owner `
    + `can share it: chgrp -fR ${runs.gid} ${both}; chmod -fR g+rwX ${both}; chmod g+s ${store}`
}

function mayEnter(path: string): boolean {
  try {
    accessSync(path, constants.R_OK | constants.X_OK)
    return true
  } catch {
    return false
  }
}

/** `mkdir -p` that gives each new directory the group and mode of the store. */
export function makeDirectories(path: string, modes: Modes): void {
  if (existsSync(path)) return
  makeDirectories(dirname(path), modes)
  const { group, directory } = modes
  if (tryMkdir(path, directory) && directory !== 0o700) share(path, group, directory)
}

/** Creates a file with exactly this mode, and returns its descriptor. @throws EEXIST if it exists. */
export function createFile(path: string, mode: number): number {
  const fd = openSync(path, 'wx', mode)
  setMode(() => fchmodSync(fd, mode))
  return fd
}

/** An existing file is not opened: closing it would release this process's locks on it. */
export function ensureFile(path: string, mode: number): void {
  try {
    if (!existsSync(path)) closeSync(createFile(path, mode))
  } catch (error) {
    if (errnoOf(error) !== 'EEXIST') throw error
  }
}

function tryMkdir(path: string, mode: number): boolean {
  try {
    mkdirSync(path, mode)
    return true
  } catch (error) {
    if (errnoOf(error) === 'EEXIST') return false
    throw error
  }
}

function setMode(chmod: () => void): void {
  try {
    chmod()
  } catch {
    // SMB, FAT and object storage mounts have fixed modes.
  }
}
