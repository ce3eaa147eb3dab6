/**
 * Copies files into a snapshot, once for all ranks. snapshot.ts describes the directory.
 *
 * Ranks coordinate through hard links, which are atomic on NFS and independent of PIDs. Each rank writes only
 * its own inode and publishes it when complete, so a rank that stalls or dies cannot corrupt another's copy.
 */
import {
  chmodSync, closeSync, constants, copyFileSync, existsSync, linkSync, openSync, readFileSync, readSync,
  rmSync, statfsSync, statSync, writeFileSync, type BigIntStats,
} from 'node:fs'
import { dirname, join } from 'node:path'
import { monotonicMs, sleepSync } from '../../base/clock.ts'
import { errnoOf } from '../../base/errors.ts'
import { openPlain } from '../../base/files.ts'
import {
  ASSET_CHUNK_BYTES, SNAPSHOT_CHECK_BYTES, SNAPSHOT_POLL_MS, SNAPSHOT_RESERVE_BYTES, SNAPSHOT_STALL_MS,
} from '../limits.ts'
import type { InventoryFile } from '../../record/artifact.ts'
import { copyModeOf, createFile } from './sharing.ts'

export interface Source { file: string; facts: BigIntStats; entry: InventoryFile }

export class NoSpaceError extends Error {}

/** Changes with every write, rename and replacement. It has no device number, which differs between hosts. */
export const stampOf = ({ ino, size, mtimeNs, ctimeNs }: BigIntStats): string =>
  `${ino}-${size}-${mtimeNs}-${ctimeNs}`

export const keyOf = ({ scope, stamp }: InventoryFile): string => `${scope}-${stamp}`

/** Whether the path still has the bytes of `facts`. Ignores ctime, which a new hard link also changes. */
export function hasSameBytes(file: string, facts: BigIntStats): boolean {
  const now = statSync(file, { bigint: true, throwIfNoEntry: false })
  return now?.ino === facts.ino && now.size === facts.size && now.mtimeNs === facts.mtimeNs
}

/** @throws NoSpaceError unless `reserve` bytes stay free after `bytes` are written below `directory`. */
export function requireSpace(directory: string, bytes: number, reserve: number): void {
  const { bavail, bsize, blocks } = statfsSync(directory)
  // Some FUSE file systems report no size at all.
  if (blocks === 0 || bavail * bsize >= bytes + reserve) return
  const [needed, kept, free] = [bytes, reserve, bavail * bsize].map((count) => (count / 1e6).toFixed(1))
  throw new NoSpaceError(`not enough disk space in ${directory} (${needed} MB to copy, ${kept} MB reserved `
    + `for training, ${free} MB free)`)
}

/**
 * Copies the n-th source to `<directory>/<n>`, and returns the entries for the inventory.
 * @throws NoSpaceError or the system's error; an Error if a file of an unsharded artifact is being written.
 */
export function copyFiles(sources: readonly Source[], directory: string, sharded: boolean): InventoryFile[] {
  const copier = new Copier(sources, directory)
  const entries: InventoryFile[] = []
  // Files that another rank is copying are put off, so that the ranks share the work.
  for (let left = [...sources.keys()]; left.length > 0;) {
    left = left.filter((index) => {
      const entry = copier.take(sources[index]!, join(directory, `${index}`))
      if (entry?.state === 'busy' && !sharded) {
        throw new Error(
          `${sources[index]!.file} changed while it was being copied: log it after it is fully written`)
      }
      if (entry !== null) entries[index] = entry
      return entry === null
    })
    if (left.length > 0) sleepSync(SNAPSHOT_POLL_MS)
  }
  return entries
}

class Copier {
  readonly #sources: readonly Source[]
  readonly #snapshots: string
  readonly #mode: number
  readonly #reserve: number
  readonly #buffer = Buffer.allocUnsafe(ASSET_CHUNK_BYTES)
  readonly #withoutReflink = new Set<bigint>()
  /** Of each copy that another rank is making: its size, and when that last changed. */
  readonly #progress = new Map<string, { size: number; at: number }>()
  /** Bytes written since free space was checked; null before the first check. */
  #unchecked: number | null = null

  constructor(sources: readonly Source[], directory: string) {
    this.#sources = sources
    this.#snapshots = dirname(directory)
    this.#mode = copyModeOf(directory)
    this.#reserve = Math.min(SNAPSHOT_RESERVE_BYTES, sources.reduce((sum, { entry }) => sum + entry.size, 0))
  }

  /** Null: another rank is copying the file. */
  take(source: Source, target: string): InventoryFile | null {
    const shared = join(this.#snapshots, keyOf(source.entry))
    const reused = this.#reuse(shared, target)
    if (reused !== null) return { ...source.entry, state: 'copied', ...reused }
    if (this.#isInProgress(`${shared}.copying`)) return null
    try {
      if (!this.#reflink(source, target) && !this.#copy(source, target, shared)) return null
    } catch (error) {
      if (hasSameBytes(source.file, source.facts)) throw error
    }
    return { ...source.entry, state: hasSameBytes(source.file, source.facts) ? 'copied' : 'busy' }
  }

  #reuse(shared: string, target: string): Pick<InventoryFile, 'sha256'> | null {
    if (tryLink(`${shared}.copy`, target) === 'linked') return {}
    if (!existsSync(`${shared}.sha256`)) return null
    try {
      const sha256 = readFileSync(`${shared}.sha256`, 'latin1')
      const content = join(dirname(this.#snapshots), sha256)
      return /^[0-9a-f]{64}$/.test(sha256) && tryLink(content, target) === 'linked' ? { sha256 } : null
    } catch {
      return null
    }
  }

  /** A claim whose copy has stopped growing is removed: its rank was killed. */
  #isInProgress(claim: string): boolean {
    const size = statSync(claim, { throwIfNoEntry: false })?.size
    if (size === undefined) return false
    const last = this.#progress.get(claim)
    if (last?.size !== size) this.#progress.set(claim, { size, at: monotonicMs() })
    else if (monotonicMs() - last.at > SNAPSHOT_STALL_MS) {
      rmSync(claim, { force: true })
      this.#progress.delete(claim)
    }
    return true
  }

  #reflink({ file, facts }: Source, target: string): boolean {
    if (this.#withoutReflink.has(facts.dev)) return false
    try {
      copyFileSync(file, target, constants.COPYFILE_FICLONE_FORCE | constants.COPYFILE_EXCL)
    } catch {
      this.#withoutReflink.add(facts.dev)
      rmSync(target, { force: true })
      return false
    }
    chmodSync(target, this.#mode)
    return true
  }

  /** False: another rank was faster. Without hard links, each rank makes its own copy. */
  #copy(source: Source, target: string, shared: string): boolean {
    if (this.#unchecked === null) this.#checkSpace(this.#unclaimedBytes())
    closeSync(createFile(target, this.#mode))
    const claim = tryLink(target, `${shared}.copying`)
    try {
      if (claim === 'exists' || (claim === 'linked' && existsSync(`${shared}.copy`))) {
        rmSync(target)
        return false
      }
      const output = openSync(target, 'r+')
      try {
        this.#write(source, output)
      } finally {
        // NFS writes the data back on close, which must come before other hosts can link to it.
        closeSync(output)
      }
      if (hasSameBytes(source.file, source.facts)) tryLink(target, `${shared}.copy`)
      return true
    } finally {
      if (claim === 'linked') rmSync(`${shared}.copying`, { force: true })
    }
  }

  #write({ file, entry: { size } }: Source, output: number): void {
    const input = openPlain(file)
    try {
      for (let done = 0, count = 1; done < size && count > 0; done += count) {
        // Other ranks and jobs write to the same disk meanwhile.
        if (this.#unchecked! >= SNAPSHOT_CHECK_BYTES) this.#checkSpace(0)
        count = readSync(input, this.#buffer, 0, Math.min(this.#buffer.length, size - done), done)
        writeFileSync(output, this.#buffer.subarray(0, count))
        this.#unchecked! += count
      }
    } finally {
      closeSync(input)
    }
  }

  #unclaimedBytes(): number {
    const isClaimed = (entry: InventoryFile): boolean => ['copying', 'copy', 'sha256']
      .some((kind) => existsSync(join(this.#snapshots, `${keyOf(entry)}.${kind}`)))
    return this.#sources.reduce((sum, { entry }) => sum + (isClaimed(entry) ? 0 : entry.size), 0)
  }

  #checkSpace(bytes: number): void {
    requireSpace(this.#snapshots, bytes, this.#reserve)
    this.#unchecked = 0
  }
}

function tryLink(from: string, to: string): 'linked' | 'exists' | 'failed' {
  try {
    linkSync(from, to)
    return 'linked'
  } catch (error) {
    return errnoOf(error) === 'EEXIST' ? 'exists' : 'failed'
  }
}
