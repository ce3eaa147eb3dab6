import { constants } from 'node:fs'
import { copyFile, mkdir, open, rename, rm, type FileHandle } from 'node:fs/promises'
import { dirname } from 'node:path'
import { Mutex } from 'async-mutex'
import { messageOf } from '../../base/errors.ts'
import { WANDB_READ_BYTES, WANDB_TAIL_BYTES } from './limits.ts'
import { syncNames } from '../append-file.ts'
import { Message } from '../core-proto-read.ts'
import type { Cursor, Outcome } from '../port.ts'
import { unpacked } from './core-batches.ts'
import { framed, LOG_HEAD, LogReader, type LogRecord } from './core-log.ts'
import { MARK, marked, nothingRecord } from './core-records.ts'

/** What the last record of each batch says beside its content. */
interface Mark {
  /** By stream, the last item that is in the file; for live delivery also its `Totals`. */
  upTo: Record<string, number>
  /** The file is closed; `from`: where the records that say so begin. `status`: null: not for good. */
  over?: { status: string | null; from: number }
}

/** How much live delivery has to send, and the points that sorting the file has skipped. */
export type Totals = { points?: number; assets?: number; downsampled?: number }

/** The last records: those of `exit` say that the run is over. */
export interface Ending {
  before: Uint8Array
  exit: readonly Uint8Array[]
}

/** What a closed file is made of. */
export interface Closing {
  status: string
  /** Writes what is in the old file, in the order in which W&B wants it. `read`: from a record on. */
  rewrite: (read: (at: number) => AsyncIterable<LogRecord>, out: LogWriter) => Promise<Totals>
  last: () => Ending
}

/**
 * A run's file, which grows while the run goes on: several streams in one file, each item once.
 *
 * Invariants: one thing at a time; a batch ends with a mark that says how far each stream is, and what has no
 * mark behind it was not written to its end, and goes when the file is opened. So a batch that comes again
 * after a crash is known, and needs no cursor that is older than the file.
 */
export class RunFile {
  private readonly path: string
  private readonly first: () => Uint8Array[] | null
  private file: FileHandle | null = null
  private end = 0
  private mark: Mark = { upTo: {} }
  /** Bytes beyond its end may be there. */
  private isTorn = false
  /** Another process may have the file by now. */
  private isReleased = false
  private readonly queue = new Mutex()

  /** `first`: what the file begins with; null: that is not known yet. */
  constructor(path: string, first: () => Uint8Array[] | null) {
    this.path = path
    this.first = first
  }

  /** It grows: it is neither closed nor over. */
  get isGrowing(): boolean {
    return this.file !== null && this.mark.over === undefined
  }

  get size(): number {
    return this.end
  }

  /** Grows with each row, histogram and asset. */
  get written(): number {
    const { rows = 0, counts = 0 } = this.mark.upTo
    return rows + counts + (this.total('assets') ?? 0)
  }

  /** Null until the file is open. */
  total(of: keyof Totals): number | null {
    return this.file === null ? null : this.mark.upTo[`total ${of}`] ?? 0
  }

  /** The status with which it is closed; null if it is not, or not for good. */
  get closedAs(): string | null {
    return this.mark.over?.status ?? null
  }

  /** It has an exit record, so `wandb sync` would not take the run for a failed one. */
  get hasEnded(): boolean {
    return this.mark.over !== undefined
  }

  /** About `bytes` of records, from the one at `at`. @throws Error if they cannot be read. */
  async read(at: number, bytes: number): Promise<LogRecord[]> {
    const records: LogRecord[] = []
    const outcome = await this.tried(async () => {
      for await (const record of recordsOf(await this.opened(), at, this.end)) {
        records.push(record)
        if (record.end - at >= bytes) break
      }
      if (at !== this.end && records.length === 0) throw new Error(`is damaged at byte ${at}`)
    })
    if ('message' in outcome) throw new Error(outcome.message)
    return records
  }

  /** With the cursor of a stream: what it has delivered must be there. */
  open(stream: string, cursor: Cursor): Promise<Outcome> {
    return this.tried(async () => {
      await this.opened()
      const [there, wanted] = [this.mark.upTo[stream] ?? 0, Number(cursor?.['n'] ?? 0)]
      if (there >= wanted) return
      throw new Error(
        `has only ${there} of the ${wanted} ${stream} that were delivered: restore the original file`)
    })
  }

  async write(stream: string, batch: Uint8Array, added: Totals = {}): Promise<Outcome> {
    const { n, records } = unpacked(batch)
    const outcome = await this.tried(async () => {
      await this.opened()
      if (n <= (this.mark.upTo[stream] ?? 0)) return
      await this.append(records, { ...this.totalsWith(added), [stream]: n })
    })
    return outcome.is === 'done' ? { is: 'done', cursor: { n } } : outcome
  }

  /** What may be there twice. */
  tell(records: readonly Uint8Array[], added: Totals = {}): Promise<Outcome> {
    return this.tried(async () => {
      await this.opened()
      await this.append(records, this.totalsWith(added))
    })
  }

  /** The run is over, though not all of it is here: the file can be used as it is. */
  pause({ before, exit }: Ending): Promise<Outcome> {
    return this.tried(async () => {
      await this.opened()
      if (this.mark.over !== undefined) return
      const { upTo } = this.mark
      await this.append([before], upTo)
      await this.append(exit, upTo, { status: null, from: this.end })
    })
  }

  /** The file as it stays, unless more comes one day; nothing, where it is closed so already. */
  finish({ status, rewrite, last }: Closing): Promise<Outcome> {
    return this.tried(async () => {
      const old = await this.opened()
      if (this.mark.over?.status === status) return
      const unfinished = `${this.path}.new`
      const file = await open(unfinished, 'w+')
      const out = new LogWriter(file)
      let mark: Mark
      try {
        const upTo = this.totalsWith(await rewrite((at) => recordsOf(old, at, this.end), out))
        const { before, exit } = last()
        await out.add(marked(before, JSON.stringify({ upTo } satisfies Mark)))
        await out.flush()
        mark = { upTo, over: { status, from: out.end } }
        for (const record of exit.slice(0, -1)) await out.add(record)
        await out.add(marked(exit.at(-1)!, JSON.stringify(mark)))
        await out.flush()
        await file.datasync()
        await this.changed()
        await rename(unfinished, this.path)
      } catch (error) {
        await file.close()
        await rm(unfinished, { force: true })
        throw error
      }
      this.file = file
      this.end = out.end
      this.mark = mark
      this.isTorn = false
      await old.close()
      await syncNames(this.path, this.path)
    })
  }

  close(): Promise<Outcome> {
    return this.tried(async () => {
      const { file } = this
      this.file = null
      this.isReleased = true
      await file?.close()
    })
  }

  private totalsWith(added: Totals): Mark['upTo'] {
    const upTo = { ...this.mark.upTo }
    for (const [of, count] of Object.entries(added)) upTo[`total ${of}`] = (upTo[`total ${of}`] ?? 0) + count
    return upTo
  }

  private async opened(): Promise<FileHandle> {
    if (this.file !== null) return this.file
    if (this.isReleased) throw new Error('is closed')
    const { path } = this
    const first = this.first()
    if (first === null) throw new Error("the run's metadata is not available yet")
    const made = await mkdir(`${dirname(path)}/files`, { recursive: true })
    const file = await open(path, constants.O_RDWR | constants.O_CREAT, 0o666)
    try {
      const { size } = await file.stat()
      const found = await lastMark(file, size)
      if (found === null) {
        // Cut off as it was begun, or damaged: in that case somebody may still want it.
        if (size > LOG_HEAD.length) await copyFile(path, `${path}.damaged`)
        await file.truncate(0)
        await write(file, LOG_HEAD, 0)
        this.end = LOG_HEAD.length
        this.mark = { upTo: {} }
        await syncNames(path, made ?? path)
      } else {
        // Truncating always sets the modification time, by which an upload tells that the file has changed.
        if (size > found.end) await file.truncate(found.end)
        this.end = found.end
        this.mark = found.mark
      }
      this.file = file
      if (found === null) await this.append(first, {})
      return file
    } catch (error) {
      this.file = null
      await file.close()
      throw error
    }
  }

  private async append(
    records: readonly Uint8Array[], upTo: Mark['upTo'], over?: Mark['over'],
  ): Promise<void> {
    const file = this.file!
    const before = this.mark.over
    if (before !== undefined) {
      // The run goes on: W&B would take nothing that comes after its end.
      this.mark = { upTo: this.mark.upTo }
      this.end = before.from
      this.isTorn = true
      await this.changed()
    }
    if (this.isTorn) await file.truncate(this.end)
    const mark: Mark = { upTo, ...over && { over } }
    const last = marked(records.at(-1) ?? nothingRecord(), JSON.stringify(mark))
    const bytes = framed([...records.slice(0, -1), last], this.end)
    this.isTorn = true
    await write(file, bytes, this.end)
    await file.datasync()
    this.isTorn = false
    this.end += bytes.length
    this.mark = mark
  }

  /** W&B's own program marks what it has brought to its server, and leaves it out from then on. */
  private changed(): Promise<void> {
    return rm(`${this.path}.synced`, { force: true })
  }

  private tried(work: () => Promise<void>): Promise<Outcome> {
    return this.queue.runExclusive(work).then(
      (): Outcome => ({ is: 'done' }),
      (error: unknown): Outcome => ({ is: 'later', message: `${this.path}: ${messageOf(error)}` }))
  }
}

/** Records one after another, from the begin of a file. */
export class LogWriter {
  end = 0
  private readonly file: FileHandle
  private waiting: Uint8Array[] = []
  private bytes = 0

  constructor(file: FileHandle) {
    this.file = file
  }

  async add(record: Uint8Array): Promise<void> {
    this.waiting.push(record)
    this.bytes += record.length
    if (this.bytes >= WANDB_READ_BYTES) await this.flush()
  }

  async flush(): Promise<void> {
    if (this.end === 0) {
      await write(this.file, LOG_HEAD, 0)
      this.end = LOG_HEAD.length
    }
    const bytes = framed(this.waiting, this.end)
    this.waiting = []
    this.bytes = 0
    await write(this.file, bytes, this.end)
    this.end += bytes.length
  }
}

async function write(file: FileHandle, bytes: Uint8Array, place: number): Promise<void> {
  for (let at = 0; at < bytes.length;) {
    at += (await file.write(bytes, at, bytes.length - at, place + at)).bytesWritten
  }
}

/** `at`: where a record or a block begins. Ends where they are whole no more. */
async function* recordsOf(file: FileHandle, at: number, end: number): AsyncGenerator<LogRecord> {
  const reader = new LogReader(at)
  for (let place = at; place < end && !reader.isBroken;) {
    const { bytesRead, buffer } = await file.read(
      Buffer.allocUnsafe(Math.min(WANDB_READ_BYTES, end - place)), 0, null, place)
    if (bytesRead === 0) return
    place += bytesRead
    yield* reader.read(buffer.subarray(0, bytesRead))
  }
}

/** Null: there is none. It is near the end, or the file is small or damaged. */
async function lastMark(file: FileHandle, size: number): Promise<{ mark: Mark; end: number } | null> {
  for (const bytes of WANDB_TAIL_BYTES) {
    // Blocks are whole in pieces of this size.
    const begin = Math.max(0, Math.floor((size - bytes) / WANDB_READ_BYTES) * WANDB_READ_BYTES)
    let found: { mark: Mark; end: number } | null = null
    for await (const { data, end } of recordsOf(file, Math.max(begin, LOG_HEAD.length), size)) {
      const mark = markOf(data)
      if (mark !== null) found = { mark, end }
    }
    if (found !== null || begin === 0) return found
  }
  return null
}

function markOf(data: Buffer): Mark | null {
  try {
    const record = new Message(data)
    if (record.has(MARK)) return JSON.parse(record.text(MARK)) as Mark
  } catch {
    // Whole, and yet no record of ours.
  }
  return null
}

