/**
 * Reads SQLite's write-ahead log (<https://sqlite.org/fileformat2.html#the_write_ahead_log>) without its
 * shared-memory index, so that a reader takes no lock and writes no file.
 */
import { closeSync, openSync, readSync, statSync } from 'node:fs'
import { errnoOf } from '../base/errors.ts'
import { Malformed } from './btree.ts'
import { WAL_READ_FRAMES } from './limits.ts'

const HEADER_BYTES = 32
const FRAME_HEADER_BYTES = 24
/** Its lowest bit is set if the checksums are of big-endian words. */
const MAGIC = 0x377f0682

type Sums = readonly [number, number]

/** The committed pages of the log. `refresh` reads only the frames that were added since the last call. */
export class Wal {
  /** Changes when the log restarts; '' if there is none. */
  generation = ''
  /** The size of the database in pages, as of the last commit. */
  count = 0
  /** The offset after the last commit. */
  end = HEADER_BYTES
  readonly #path: string
  readonly #offsets = new Map<number, number>()
  #fd = -1
  #header: Buffer = Buffer.alloc(HEADER_BYTES)
  #sums: Sums = [0, 0]

  constructor(database: string) {
    this.#path = `${database}-wal`
  }

  refresh(): void {
    this.#reopen()
    const header = this.#read(0, HEADER_BYTES)
    if (!isValid(header)) return this.#restart(null)
    if (!header.equals(this.#header) || !this.#hasLastCommit()) this.#restart(header)
    this.#scan()
  }

  /** Undefined if the log does not have it. @throws Malformed if the writer has reused its place. */
  page(number: number): Buffer | undefined {
    const at = this.#offsets.get(number)
    if (at === undefined) return undefined
    const frame = this.#read(at, this.#frameBytes)
    if (frame.length === this.#frameBytes && this.#isOwn(frame)) return frame.subarray(FRAME_HEADER_BYTES)
    throw new Malformed(`page ${number} is no longer in the write-ahead log`)
  }

  close(): void {
    if (this.#fd >= 0) closeSync(this.#fd)
    this.#fd = -1
  }

  get #frameBytes(): number {
    return FRAME_HEADER_BYTES + this.#header.readUInt32BE(8)
  }

  /** The file may have been removed, or replaced by a newer copy. */
  #reopen(): void {
    this.close()
    try {
      // An exception costs more than the call, and most ledgers have no log.
      if (statSync(this.#path, { throwIfNoEntry: false }) !== undefined) this.#fd = openSync(this.#path, 'r')
    } catch (error) {
      if (errnoOf(error) !== 'ENOENT') throw error
    }
  }

  #restart(header: Buffer | null): void {
    this.#header = header ?? Buffer.alloc(HEADER_BYTES)
    this.generation = header?.toString('hex', 16) ?? ''
    this.#sums = sumsAt(this.#header, 24)
    this.#offsets.clear()
    this.end = HEADER_BYTES
    this.count = 0
  }

  /** A commit whose sync failed is overwritten, and an older copy of the file is shorter. */
  #hasLastCommit(): boolean {
    if (this.end === HEADER_BYTES) return true
    const frame = this.#read(this.end - this.#frameBytes, this.#frameBytes)
    return frame.length === this.#frameBytes && areEqual(sumsAt(frame, 16), this.#sums)
  }

  #scan(): void {
    const size = this.#frameBytes
    const open = new Map<number, number>()
    // It starts with one frame, because most calls find nothing new.
    for (let [at, sums, frames] = [this.end, this.#sums, 1]; ; frames = WAL_READ_FRAMES) {
      const bytes = this.#read(at, frames * size)
      for (let from = 0; from < frames * size; from += size, at += size) {
        const frame = bytes.subarray(from, from + size)
        if (frame.length < size || !this.#isOwn(frame)) return
        sums = sum(this.#header, frame.subarray(0, 8), sums)
        sums = sum(this.#header, frame.subarray(FRAME_HEADER_BYTES), sums)
        if (!areEqual(sums, sumsAt(frame, 16))) return
        open.set(frame.readUInt32BE(0), at)
        if (frame.readUInt32BE(4) === 0) continue
        for (const [page, offset] of open) this.#offsets.set(page, offset)
        open.clear()
        this.count = frame.readUInt32BE(4)
        this.end = at + size
        this.#sums = sums
      }
    }
  }

  /** Frames of earlier generations stay in the file, with other salts. */
  #isOwn(frame: Buffer): boolean {
    return frame.compare(this.#header, 16, 24, 8, 16) === 0
  }

  #read(at: number, length: number): Buffer {
    const bytes = Buffer.allocUnsafe(length)
    return bytes.subarray(0, this.#fd < 0 ? 0 : readSync(this.#fd, bytes, 0, length, at))
  }
}

function isValid(header: Buffer): boolean {
  if (header.length < HEADER_BYTES || (header.readUInt32BE(0) & ~1) !== MAGIC) return false
  const size = header.readUInt32BE(8)
  const isPageSize = size >= 512 && size <= 65_536 && (size & (size - 1)) === 0
  return isPageSize && areEqual(sum(header, header.subarray(0, 24), [0, 0]), sumsAt(header, 24))
}

function sum(header: Buffer, bytes: Buffer, before: Sums): Sums {
  const isLittleEndian = (header[3]! & 1) === 0
  const words = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
  let [first, second] = before
  for (let at = 0; at < bytes.length; at += 8) {
    first = (first + words.getInt32(at, isLittleEndian) + second) | 0
    second = (second + words.getInt32(at + 4, isLittleEndian) + first) | 0
  }
  return [first, second]
}

const sumsAt = (bytes: Buffer, at: number): Sums => [bytes.readInt32BE(at), bytes.readInt32BE(at + 4)]
const areEqual = (a: Sums, b: Sums): boolean => a[0] === b[0] && a[1] === b[1]
