/** One hold of a run in a bucket: takes it, and commits the entries of a local ledger. */
import { randomBytes } from 'node:crypto'
import { Mutex } from 'async-mutex'
import { monotonicMs } from '../base/clock.ts'
import { RankzeroError } from '../base/errors.ts'
import { BUCKET_COMMIT_MS } from '../base/limits.ts'
import { anchorOf } from '../derived/manifest.ts'
import { BUCKET_FORMAT, lastOf, portableMeta, type Head, type Unpacked } from '../ledger/bucket-head.ts'
import type { Entry, Ledger } from '../ledger/index.ts'
import { editsPath } from '../query/edits.ts'
import { chunkKey, hostOf, isLive, packed, readHead, replaceHead, type StoredHead } from './heads.ts'
import { CHUNK_BYTES, CHUNK_BYTES_MAX, RECENT_CHUNKS, WRITE_TRIES } from './limits.ts'
import type { Own } from './own.ts'
import { HEADS, tooManyWriters, type RunStore } from './store.ts'
import { launchesIn, textOf } from './views.ts'

export interface Source {
  run: string
  dir: string
  ledger: Ledger
  own: Own
  /** See `Head`. */
  isBrief?: true
  committed?: (head: Unpacked<Head>) => void
  /** The entries up to `pos` are uploaded. */
  onProgress?: (pos: number) => void
}

/** `status` describes the entries up to `pos`. Absent fields keep their values. */
export type Commit = { pos: number } & Pick<Head, 'isOpen' | 'unfinished' | 'hasConsole'> &
  Partial<Pick<Head, 'status' | 'merged'>>

interface Hold {
  etag: string | null
  /** What the next commit starts from. Its chunks are uploaded, but need not be committed. */
  header: Head
  isTaken: boolean
}

const sizeOf = (entry: Entry): number =>
  entry.type === 'batch' ? entry.data.length : JSON.stringify(entry.body).length

export class Writer {
  readonly store: RunStore
  readonly source: Source
  /** The derived files for the next commit, if they have changed. */
  index: Head['index'] = null
  readonly #mutex = new Mutex()
  #hold: Hold | null = null

  constructor(store: RunStore, source: Source) {
    this.store = store
    this.source = source
  }

  /**
   * Commits run one at a time, and `describe` is called when it is this one's turn. The first takes the run.
   *
   * @throws RankzeroError FENCED, for good; LOCK_HELD while another writer is live; UNAVAILABLE.
   */
  commit(describe: () => Commit): Promise<Head> {
    return this.#mutex.runExclusive(async () => {
      for (let tries = 0; tries < WRITE_TRIES; tries++) {
        const hold = (this.#hold ??= await this.#look())
        const index = this.index ?? hold.header.index
        const { pos, ...fields } = describe()
        const { entries, isAll } = await this.#uploadChunks(hold, pos, fields.isOpen)
        // A long backlog is committed in parts, so that the head shows that its writer lives.
        const changes = isAll ? { unfinished: undefined, ...fields, index } : { isOpen: fields.isOpen }
        const header = await this.#replace(hold, changes, entries)
        if (header !== null && isAll) return header
        if (header !== null) tries = 0
      }
      throw tooManyWriters(this.store, HEADS + this.source.run)
    })
  }

  async #look(): Promise<Hold> {
    const { run, dir, own, isBrief } = this.source
    await this.store.verify()
    const stored = await readHead(this.store, run)
    const head = stored?.head ?? null
    const term = (head?.header.term ?? 0) + 1
    const writer = `${term}-${randomBytes(4).toString('hex')}`
    const [ours, etag] = [{ term, writer, holder: own.holder, isBrief }, stored?.etag ?? null]
    if (head === null ? own.known !== null : !this.#continues(head)) throw this.#fenced(stored)
    const givesWay = head?.header.isBrief === true && isBrief !== true
    if (head !== null && head.header.holder !== own.holder && !givesWay && isLive(this.store, head.header)) {
      const why = `run ${run} is still running on ${hostOf(head.header)}`
      throw new RankzeroError('LOCK_HELD', why, 'wait for that job to end')
    }
    const before: Omit<Head, keyof typeof ours> = head?.header ?? {
      format: BUCKET_FORMAT,
      first: 1,
      run,
      id: randomBytes(8).toString('hex'),
      meta: {},
      at: 0,
      isOpen: false,
      writers: [],
      recent: [],
      index: null,
      status: null,
      edits: textOf(editsPath(dir)),
      launches: {},
      unfinished: 'copy',
    }
    const writers = before.writers.filter(([, first]) => first < before.first)
    writers.push([writer, before.first])
    return { etag, header: { ...before, ...ours, writers }, isTaken: false }
  }

  /** Whether the ledger has all entries of the head. Its last one is always in the head itself. */
  #continues(head: Unpacked<Head>): boolean {
    const [{ ledger }, last] = [this.source, head.entries.at(-1)]
    if (head.header.meta['ledger'] !== ledger.id || head.header.unfinished === 'rm') return false
    if (last === undefined) return true
    const [own] = last.pos > Number(ledger.meta()['base'] ?? 0) ? ledger.entries(last.pos, 1) : []
    return own?.pos === lastOf(head) && anchorOf(own) === anchorOf(last)
  }

  #fenced(stored: StoredHead | null): RankzeroError {
    const header = stored?.head?.header
    const isDeleted = header === undefined || header.unfinished === 'rm'
    const what = isDeleted ? 'was deleted from' : `was continued by ${hostOf(header)} in`
    const remedy = 'to keep the local data, continue from it with --fork-from'
    return new RankzeroError('FENCED', `run ${this.source.run} ${what} ${this.store.url}`, remedy)
  }

  /** Returns the entries for the head. A closed one keeps only the last, so that lists are cheap. */
  async #uploadChunks(
    hold: Hold,
    pos: number,
    isOpen: boolean,
  ): Promise<{ entries: Entry[]; isAll: boolean }> {
    const until = monotonicMs() + BUCKET_COMMIT_MS
    let [entries, bytes] = [[] as Entry[], 0]
    for (const entry of contiguous(this.source.ledger, hold.header.first, pos)) {
      const isDue = bytes >= CHUNK_BYTES_MAX || (entry.pos === pos && (bytes >= CHUNK_BYTES || !isOpen))
      if (isDue && entries.length > 0) {
        await this.#uploadChunk(hold, entries)
        if (entry.pos < pos && monotonicMs() > until) return { entries: [entry], isAll: false }
        ;[entries, bytes] = [[], 0]
      }
      entries.push(entry)
      bytes += sizeOf(entry)
    }
    return { entries, isAll: true }
  }

  async #uploadChunk(hold: Hold, entries: readonly Entry[]): Promise<void> {
    const { run, writer, first, recent } = hold.header
    const next = first + entries.length
    const data = await packed({ format: BUCKET_FORMAT, first }, entries)
    await this.store.write(chunkKey(run, writer, first, next - 1), data)
    hold.header = { ...hold.header, first: next, recent: [...recent, first].slice(-RECENT_CHUNKS) }
    this.source.onProgress?.(next - 1)
  }

  /** Null if it has to be tried again. */
  async #replace(hold: Hold, changes: Partial<Head>, entries: Entry[]): Promise<Head | null> {
    const { run, dir, ledger, committed } = this.source
    const meta = portableMeta(ledger.meta())
    const header = { ...hold.header, ...changes, meta, launches: launchesIn(dir), at: this.store.now() }
    const { isWritten, now } = await replaceHead(this.store, run, hold.etag, { header, entries })
    if (isWritten) {
      this.#hold = { etag: now.etag, header, isTaken: true }
      committed?.({ header, entries })
      return header
    }
    // An edit or a guest has changed the head, or an earlier commit has succeeded without an answer.
    if (now?.head?.header.writer === header.writer) {
      const { edits, rings } = now.head.header
      this.#hold = { etag: now.etag, header: { ...hold.header, edits, rings }, isTaken: true }
    } else if (hold.isTaken) throw this.#fenced(now)
    else this.#hold = null
    return null
  }
}

/** A ledger gives one note for a range of damaged entries. Here each of their positions gets it. */
export function* contiguous(ledger: Ledger, first: number, last: number): Generator<Entry> {
  let before: Entry | undefined
  for (const entry of first > last ? [] : ledger.entries(first)) {
    for (let pos = (before?.pos ?? Infinity) + 1; before && pos < entry.pos; pos++) yield { ...before, pos }
    if (entry.pos > last) return
    yield (before = entry)
    if (entry.pos === last) return
  }
}
