/**
 * Where a journal goes, and its files: created under temporary names, locked, filled, renamed into sight
 * last.
 *
 * In: origin, environment, what statfs tells. Out: a WriterPlace, or JOURNAL when no directory takes one.
 * Invariants: nothing is mapped that could fault later (only allocated tmpfs; ext4 and xfs on request);
 * shared memory is used only while it has room for everyone; the lock file is opened once in the owner and
 * never again; a disk that does not answer is passed over.
 */
import { closeSync, existsSync, fstatSync, openSync, readSync, renameSync } from 'node:fs'
import { userInfo } from 'node:os'
import { join } from 'node:path'
import { SHARED_MEMORY } from '../base/platform.ts'
import { answersSync } from '../base/subprocess.ts'
import { RankzeroError, messageOf } from '../base/errors.ts'
import { whyNotOurs } from '../base/files.ts'
import { homeDirectory } from '../base/home.ts'
import { RING_BYTES, SEGMENT_BYTES, SHM_FACTOR, SHM_FREE_BYTES_MIN } from './limits.ts'
import { native } from '../base/native.ts'
import { HEADER, HOST_FITS, LOCK_NONE, LOCK_POSIX, encodeHeader } from './format.ts'
import { makeDirectory, removeFile, temporarySuffix, writeWhole } from './process.ts'
import type { JournalOptions } from './types.ts'

/** What the writer of one instance has. */
export interface WriterPlace {
  instance: string
  path: string
  /** The mapping of header and ring, or null: then `fd` is the header's file. */
  map: ArrayBuffer | null
  headerBytes: number
  fd: number
  directories: string[]
  overflowCap: number
  /** What the files were made of; null: there are none. */
  options: JournalOptions | null
  mayUse(directory: string): boolean
  /** Frees lock and mapping. */
  release(): void
}

const NOTHING = new Uint8Array(0)

/** What new files begin with; of a new journal only the directories. */
interface Kept {
  cells: Uint8Array
  ring: Uint8Array
  directories: string[]
}

/**
 * Instances whose lock this process holds: it must not test them itself, closing the test would free the
 * lock.
 */
const held = new Set<string>()
export const heldHere = (instance: string): boolean => held.has(instance)

export const journalName = (instance: string): string => `${instance}.jnl`
export const lockName = (instance: string): string => `${instance}.lock`
export const answersPath = (journal: string): string => journal.replace(/(\.jnl)?$/, '.answers')

export function shmDir(env: NodeJS.ProcessEnv): string {
  const given = env['RANKZERO_SHM_DIR']
  // A URL is reported where the settings are read.
  if (given && !given.includes('://')) return given
  return `${SHARED_MEMORY}/rankzero-${process.getuid?.() ?? userInfo().username}`
}

/** By its name alone: asking the file system is what may hang. */
export const isInMemory = (directory: string): boolean => directory.startsWith(`${SHARED_MEMORY}/`)

/** Where journals and segments go when shared memory does not take them. */
export function pendingDirs(dir: string): string[] {
  const home = homeDirectory()
  return [join(dir, '.pending'), ...home === null ? [] : [join(home, '.rankzero', 'pending')]]
}

/**
 * Room in shared memory for `bytes` of each local rank, with others living there too (NCCL, data loaders).
 */
function roomy(directory: string, bytes: number, ranks: number): boolean {
  const { free } = native.statfs(directory)
  return free >= SHM_FREE_BYTES_MIN || free >= SHM_FACTOR * bytes * ranks
}

/** The directories that may take a journal, in the order in which they are tried. */
const placesOf = (o: JournalOptions): string[] => [shmDir(o.env), ...pendingDirs(o.origin.dir)]

/** Those on disks, which may hang. */
export const disksOf = (o: JournalOptions): string[] => placesOf(o).filter((one) => !isInMemory(one))

/** Where an instance has no files: nothing is written, and what is logged is counted as lost. */
export function nowhere({ origin: { instance }, overflowCap }: JournalOptions): WriterPlace {
  const none = { map: null, headerBytes: 0, fd: -1, directories: [], options: null }
  return { instance, path: '', overflowCap, ...none, mayUse: () => false, release: () => {} }
}

/** `answers`: whether a disk does. @throws RankzeroError JOURNAL when no directory takes a journal. */
export function findPlace(
  o: JournalOptions, answers: (directory: string) => boolean = answersSync, kept: Kept | null = null,
): WriterPlace {
  const shm = shmDir(o.env)
  const ranks = Math.max(1, o.localWorldSize)
  const ringBytes = kept?.ring.length ?? o.ringBytes ?? RING_BYTES
  const pending = pendingDirs(o.origin.dir)
  const refusals: string[] = []
  const mayUse = (directory: string): boolean => directory !== shm || roomy(shm, SEGMENT_BYTES, ranks)
  if (!HOST_FITS) {
    throw new RankzeroError('JOURNAL', 'this machine is big-endian', 'run on a little-endian machine')
  }
  for (const directory of placesOf(o)) {
    try {
      if (!isInMemory(directory) && !answers(directory)) throw new Error('the file system is not responding')
      own(directory, o.say)
      if (directory === shm && !roomy(shm, ringBytes, ranks)) throw new Error('not enough free space')
      const mapped = directory === shm && mayMap(shm, o.env) ? ringBytes : 0
      const directories = directory === shm ? [shm, ...pending] : pending
      return create(o, directory, mapped, mayUse, kept ?? { cells: NOTHING, ring: NOTHING, directories })
    } catch (error) {
      refusals.push(`${directory}: ${messageOf(error)}`)
    }
  }
  throw new RankzeroError(
    'JOURNAL',
    `cannot create a journal in any of these directories (${refusals.join('; ')})`,
    'make one of them writable, or set RANKZERO_SHM_DIR or RANKZERO_DIR to a writable directory',
  )
}

/** The file system decides what may be mapped: elsewhere a store may stall for write-back or fault. */
function mayMap(directory: string, env: NodeJS.ProcessEnv): boolean {
  const { type } = native.statfs(directory)
  return type === 'tmpfs' || (env['RANKZERO_SHM_DIR'] !== undefined && (type === 'ext4' || type === 'xfs'))
}

/** A name in /dev/shm can be taken by anyone first: use only what is ours. */
function own(directory: string, say: JournalOptions['say']): void {
  makeDirectory(directory)
  const why = whyNotOurs(directory)
  if (why === null) return
  say?.(`using another directory for the journal: ${why}`)
  throw new Error(why)
}

/** False when somebody has deleted its file. */
export function isNamed({ path, map, fd }: WriterPlace): boolean {
  return path === '' || (map === null ? fstatSync(fd).nlink > 0 : existsSync(path))
}

/**
 * The same journal in files of its own again, which somebody has deleted, and `place` released; null: no
 * directory takes them, and `place` is as it was.
 */
export function remake(place: WriterPlace): WriterPlace | null {
  const { instance, options, map, fd, headerBytes, directories } = place
  if (options === null) return null
  try {
    const bytes = map === null ? Buffer.alloc(fstatSync(fd).size) : new Uint8Array(map)
    if (map === null) readSync(fd, bytes, 0, bytes.length, 0)
    const cells = bytes.subarray(HEADER.owner, HEADER.text)
    // Segments go to any of these disks, too, and nobody asks before.
    const fresh = findPlace(options, () => true, { cells, ring: bytes.subarray(headerBytes), directories })
    place.release()
    held.add(instance)
    return fresh
  } catch {
    return null
  }
}

function create(
  o: JournalOptions, directory: string, ringBytes: number, mayUse: WriterPlace['mayUse'],
  { cells, ring, directories }: Kept,
): WriterPlace {
  const { instance } = o.origin
  const path = join(directory, journalName(instance))
  const lock = join(directory, lockName(instance))
  const suffix = temporarySuffix()
  const lockFd = native.lockFile(lock + suffix)
  const files = [lock + suffix, path + suffix, lock]
  let map: ArrayBuffer | null = null
  let fd = -1
  try {
    const lockMode = lockFd === null ? LOCK_NONE : LOCK_POSIX
    const header = { origin: o.origin, ringBytes, directories, lockMode }
    let page = encodeHeader(header)
    map = ringBytes > 0 ? native.mapCreate(path + suffix, page.length + ringBytes) : null
    if (map === null) page = encodeHeader({ ...header, ringBytes: ring.length })
    page.set(cells, HEADER.owner)
    if (map === null) {
      fd = openSync(path + suffix, 'wx+', 0o600)
      writeWhole(fd, page)
      writeWhole(fd, ring)
    } else {
      new Uint8Array(map).set(page)
      new Uint8Array(map).set(ring, page.length)
    }
    if (lockFd !== null) renameSync(lock + suffix, lock)
    renameSync(path + suffix, path)
    held.add(instance)
    const release = (): void => releaseAll(instance, lockFd, fd, map)
    const segments = { directories, overflowCap: o.overflowCap, mayUse }
    return { instance, path, map, headerBytes: page.length, fd, ...segments, options: o, release }
  } catch (error) {
    releaseAll(instance, lockFd, fd, map)
    for (const file of files) removeFile(file)
    throw error
  }
}

function releaseAll(instance: string, lockFd: number | null, fd: number, map: ArrayBuffer | null): void {
  if (map !== null) native.unmap(map)
  if (fd >= 0) closeSync(fd)
  if (lockFd !== null) closeSync(lockFd)
  held.delete(instance)
}
