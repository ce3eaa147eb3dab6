/**
 * Ledger, the pages of a file that another process may be writing, without a lock.
 *
 * In: a path. Out: what a function finds in the pages of one commit (`snapshot`), or in pages of which some
 * may be newer (`look`).
 * Invariant: the file is opened anew for each look, since a network file system brings what another node
 * wrote only then; the file of the first look stays the one that is read, should its name go to another
 * (`isReplaced`).
 */
import { closeSync, fstatSync, openSync, readSync, type BigIntStats } from 'node:fs'
import { monotonicMs } from '../base/clock.ts'
import { LEDGER_BUSY_MS, LEDGER_CHUNKS, LEDGER_CHUNK_BYTES } from './limits.ts'
import { Malformed, type Pages } from './btree.ts'
import { NO_UNDO, readUndo, type Undo } from './undo.ts'
import { Wal } from './wal.ts'

const MAGIC = 'SQLite format 3\0'
/** SQLite locks bytes of this page, which is never used: where locks are mandatory (SMB) none can be read. */
const LOCKED_AT = 2 ** 30

/** With codes of SQLite, for its own words (sqlite.ts). */
class ViewError extends Error {
  readonly code: string
  constructor(code: string, message: string) {
    super(message)
    this.code = code
  }
}

export class View implements Pages {
  readonly size: number
  readonly count: number
  readonly undo: Undo
  /** Another one: the file has changed, as far as its file system tells. */
  readonly stamp: string
  /** The same, but for commits to the write-ahead log, which change no page that this view reads. */
  readonly base: string
  readonly hasLog: boolean
  readonly #fd: number
  readonly #stats: BigIntStats
  readonly #wal: Wal | null
  readonly #chunks = new Map<number, Buffer>()

  constructor(fd: number, stats: BigIntStats, undo: Undo, wal: Wal | null) {
    const { size, mtimeNs } = stats
    this.#fd = fd
    this.#stats = stats
    this.undo = undo
    this.#wal = wal
    this.base = `${size} ${mtimeNs} ${undo.id} ${wal?.generation}`
    this.stamp = `${this.base} ${wal?.end}`
    this.hasLog = undo.id !== '' || (wal?.count ?? 0) > 0
    const head = size === 0n ? null : this.#chunk(0)
    if (head !== null && head.toString('latin1', 0, MAGIC.length) !== MAGIC) {
      throw new ViewError('SQLITE_NOTADB', 'file is not a database')
    }
    // 1 stands for 65,536.
    const bytes = head?.readUInt16BE(16) ?? 0
    this.size = bytes === 1 ? 65_536 : bytes
    this.count = this.size === 0 ? 0 : Math.max(Math.ceil(Number(size) / this.size), wal?.count ?? 0)
  }

  /** The database file by itself. */
  withoutLog(): View {
    return this.hasLog ? new View(this.#fd, this.#stats, NO_UNDO, null) : this
  }

  page(number: number): Buffer {
    const before = this.#wal?.page(number) ?? this.undo.pages.get(number)
    if (before !== undefined) return before
    const at = (number - 1) * this.size
    const from = at % LEDGER_CHUNK_BYTES
    if (number < 1 || at === LOCKED_AT) throw new Malformed(`page ${number} is invalid or reserved`)
    const page = this.#chunk((at - from) / LEDGER_CHUNK_BYTES).subarray(from, from + this.size)
    if (page.length < this.size) throw new Malformed(`page ${number} is not in the file`)
    return page
  }

  #chunk(index: number): Buffer {
    const known = this.#chunks.get(index)
    if (known !== undefined) return known
    const bytes = Buffer.allocUnsafe(LEDGER_CHUNK_BYTES)
    const at = index * LEDGER_CHUNK_BYTES
    const skip = at === LOCKED_AT ? this.size : 0
    const read = bytes.subarray(0, skip + readSync(this.#fd, bytes, skip, bytes.length - skip, at + skip))
    this.#chunks.set(index, read)
    if (this.#chunks.size > LEDGER_CHUNKS) this.#chunks.delete(this.#chunks.keys().next().value!)
    return read
  }
}

export class Viewer {
  /** At the last look, another file had its name. The logs of that name are not its own then. */
  isReplaced = false
  readonly #path: string
  readonly #wal: Wal
  #fd: number

  constructor(path: string) {
    this.#path = path
    this.#wal = new Wal(path)
    this.#fd = openSync(path, 'r')
  }

  /** Pages of the last commit, and perhaps some of later ones. */
  look(): View {
    const undo = readUndo(this.#path)
    this.#openAnew()
    // In this order, a checkpoint of commits that the view lacks changes the stamp of the next view.
    const stats = fstatSync(this.#fd, { bigint: true })
    if (!this.isReplaced) this.#wal.refresh()
    return new View(this.#fd, stats, this.isReplaced ? NO_UNDO : undo, this.#wal)
  }

  /** What is committed, and nothing else. @throws SQLITE_BUSY: the file never stood still for so long. */
  snapshot<T>(read: (view: View) => T): T {
    for (const until = monotonicMs() + LEDGER_BUSY_MS; ;) {
      const view = this.look()
      let got: T | undefined
      let fault: unknown = null
      try {
        got = read(view)
      } catch (error) {
        fault = error
      }
      const after = this.look()
      // While a transaction writes, the pages that it changes are read from its journal.
      const isOne = view.undo.id === after.undo.id && (view.undo.id !== '' || view.base === after.base)
      if (isOne && fault === null) return got as T
      if (isOne && (view.undo.id !== '' || view.stamp === after.stamp)) throw fault
      if (monotonicMs() > until) throw new ViewError('SQLITE_BUSY',
        'the file changes faster than it can be read')
    }
  }

  close(): void {
    if (this.#fd >= 0) closeSync(this.#fd)
    this.#fd = -1
    this.#wal.close()
  }

  #openAnew(): void {
    let fd = -1
    try {
      fd = openSync(this.#path, 'r')
      const [now, before] = [fstatSync(fd, { bigint: true }), fstatSync(this.#fd, { bigint: true })]
      this.isReplaced = now.dev !== before.dev || now.ino !== before.ino
      if (!this.isReplaced) [fd, this.#fd] = [this.#fd, fd]
    } catch {
      // It was moved, or closed to us: what is open is still that file.
      this.isReplaced = true
    } finally {
      if (fd >= 0) closeSync(fd)
    }
  }
}
