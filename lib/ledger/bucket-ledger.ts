/** The entries of a run that only its bucket has, and a ledger of nothing else. */
import { existsSync, readdirSync, rmSync, statSync } from 'node:fs'
import { dirname } from 'node:path'
import { RankzeroError } from '../base/errors.ts'
import { cachePath, lastOf, readPacked, type Head, type Header, type Unpacked } from './bucket-head.ts'
import { DAMAGED, type DamagedBody, type Entry } from './entries.ts'
import { sourceOfRun } from './source.ts'
import { CHUNKS_AHEAD, CHUNKS_AHEAD_MAX, CHUNKS_KEPT } from './limits.ts'

type Chunk = Unpacked<Header>

/** Reads chunks from the run directory, and downloads those that are not there. */
export class Chunks {
  readonly #dir: string
  /** The last one was used most recently. */
  #kept: Chunk[] = []
  /** Files are named LAST-FIRST. */
  #files: { name: string; first: number; last: number }[] = []
  #ahead = CHUNKS_AHEAD
  #lookups = 0

  constructor(dir: string) {
    this.#dir = dir
  }

  /** From position `from` to `last`. A `readAhead` of 1 downloads no more than the first entry needs. */
  *entries(from: number, last: number, readAhead?: number): Generator<Entry> {
    for (let pos = from; pos <= last;) {
      const chunk = this.#onDisk(pos) ?? this.#download(pos, readAhead === 1 && pos === from)
      const end = Math.min(last, typeof chunk === 'number' ? chunk : lastOf(chunk))
      if (typeof chunk === 'number') {
        const body: DamagedBody = { what: `entries ${pos} to ${end} are missing or damaged in the bucket` }
        yield { pos, at: 0, type: 'note', kind: DAMAGED, body }
      } else {
        yield* chunk.entries.slice(pos - chunk.header.first, end + 1 - chunk.header.first)
      }
      pos = end + 1
    }
  }

  /** A number is the last position of a gap. */
  #download(pos: number, isLookup: boolean): Chunk | number {
    // So many lookups are a scan by an index, which is cheaper with chunks that it does not need.
    const count = isLookup && ++this.#lookups <= CHUNKS_AHEAD ? 1 : this.#ahead
    if (count > 1) this.#ahead = Math.min(2 * this.#ahead, CHUNKS_AHEAD_MAX)
    const gapEnd = sourceOfRun(this.#dir).download({ is: 'chunks', dir: this.#dir, pos, count })
    return typeof gapEnd === 'number' ? gapEnd : (this.#onDisk(pos) ?? pos)
  }

  #onDisk(pos: number): Chunk | null {
    const kept = this.#kept.find((one) => one.header.first <= pos && pos <= lastOf(one))
    const chunk = kept ?? this.#read(pos) ?? this.#list().#read(pos)
    if (chunk !== null) this.#kept = [...this.#kept.filter((one) => one !== chunk), chunk].slice(-CHUNKS_KEPT)
    return chunk
  }

  #read(pos: number): Chunk | null {
    const file = this.#files.find(({ first, last }) => first <= pos && pos <= last)
    if (file === undefined) return null
    const path = cachePath(this.#dir, 'chunks', file.name)
    const chunk = readPacked(path)
    // It was verified when it was downloaded, so the bucket has it intact.
    if (chunk === null) rmSync(path, { force: true })
    return chunk
  }

  #list(): this {
    const folder = cachePath(this.#dir, 'chunks')
    this.#files = (existsSync(folder) ? readdirSync(folder) : []).flatMap((name) => {
      const [, last, first] = /^(\d+)-(\d+)$/.exec(name) ?? []
      return last === undefined ? [] : { name, first: Number(first), last: Number(last) }
    })
    return this
  }
}

/** A read-only ledger that follows the downloaded head of its run. */
export class BucketLedger {
  readonly id: string
  readonly path: string
  readonly #dir: string
  readonly #chunks: Chunks
  #head: Unpacked<Head>
  #stamp = ''

  /** `path`: where the run directory would have its own ledger. */
  constructor(path: string) {
    this.path = path
    this.#dir = dirname(path)
    this.#chunks = new Chunks(this.#dir)
    const head = this.#readHead()
    if (head === null) {
      const folder = cachePath(this.#dir)
      throw new RankzeroError('LEDGER', `the downloaded files in ${folder} are damaged`, `delete ${folder}`)
    }
    if (head.header.unfinished === 'rm') {
      const { run } = head.header
      throw new RankzeroError('NO_SUCH_RUN', `run ${run} is partly deleted`, `run rankzero rm ${run} again`)
    }
    this.#head = head
    this.id = head.header.meta['ledger'] ?? ''
  }

  *entries(fromPos = 1, readAhead?: number): Generator<Entry> {
    const newer = this.#readHead()
    if (newer?.header.id === this.#head.header.id) this.#head = newer
    const { header, entries } = this.#head
    yield* this.#chunks.entries(fromPos, header.first - 1, readAhead)
    yield* entries.slice(Math.max(0, fromPos - header.first))
  }

  meta(): Record<string, string> {
    return this.#head.header.meta
  }

  term(): number {
    return Number(this.meta()['term'] ?? 0)
  }

  append(): never {
    throw new RankzeroError('LEDGER', `the run in ${this.#dir} was opened read-only`, 'resume the run')
  }

  readonly setMeta = (): never => this.append()
  readonly fence = (): never => this.append()

  close(): void {}

  /** Null if it has not changed. It also downloads the list of the derived files that the head names. */
  #readHead(): Unpacked<Head> | null {
    const path = cachePath(this.#dir, 'head')
    const stats = statSync(path, { bigint: true, throwIfNoEntry: false })
    const stamp = `${stats?.ino} ${stats?.mtimeNs}`
    const head = stamp === this.#stamp ? null : readPacked<Head>(path)
    const index = head?.header.index?.key
    if (index !== undefined && !existsSync(cachePath(this.#dir, encodeURIComponent(index)))) {
      sourceOfRun(this.#dir).download({ is: 'index', dir: this.#dir })
    }
    this.#stamp = stamp
    return head
  }
}

/** The entries of a local ledger that continues those of a bucket after position `base`. */
export function* afterChunks(
  chunks: Chunks,
  base: number,
  own: (fromPos: number) => Iterable<Entry>,
  fromPos: number,
  readAhead?: number,
): Generator<Entry> {
  yield* chunks.entries(fromPos, base, readAhead)
  yield* own(base + 1)
}
