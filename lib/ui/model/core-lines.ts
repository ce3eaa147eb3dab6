/**
 * What the ranks said, a million lines of it, found by any part of a line. Pure.
 *
 * In: lines in order of time. Out: those that fit, by their place among them.
 * Invariants: lines lie joined in long texts, since a million strings would take several times the memory and
 * the time of a search; a search goes on from where the one before ended.
 */
import { DEFAULT_ROLE } from '../../record/index.ts'
import type { Line, LinesWanted } from '../types.ts'

/** Lines of one text: few enough that adding one costs little. */
const CHUNK_LINES = 4096

interface Chunk {
  text: string
  /** Of each line, the place behind its last character. */
  ends: Uint32Array
  times: Float64Array
  /** Places in `#speakers`. */
  who: Uint32Array
}

type Speaker = Pick<Line, 'ranks' | 'stream' | 'role'>

export class ConsoleLines {
  length = 0
  /** Whether `trim` has dropped any. */
  isTrimmed = false
  readonly #chunks: Chunk[] = []
  /** The last ones, which are no chunk yet. */
  #open: { line: Line; who: number }[] = []
  readonly #speakers: Speaker[] = []
  readonly #places = new Map<string, number>()
  #found: { key: string; places: number[]; next: number } = { key: '', places: [], next: 0 }

  add(line: Line): void {
    const { ranks, stream, role } = line
    const name = `${stream ?? ''} ${ranks} ${role ?? ''}`
    let who = this.#places.get(name)
    if (who === undefined) {
      this.#places.set(name, who = this.#speakers.length)
      this.#speakers.push({ ranks, stream, ...(role !== undefined && { role }) })
    }
    this.#open.push({ line, who })
    this.length++
    if (this.#open.length === CHUNK_LINES) this.#close()
  }

  /** Drops the oldest chunks, as long as `count` lines remain. */
  trim(count: number): void {
    while (this.length - CHUNK_LINES >= count) {
      this.#chunks.shift()
      this.length -= CHUNK_LINES
      this.#found = { key: '', places: [], next: 0 }
      this.isTrimmed = true
    }
  }

  /** Places of the lines that fit, in order. */
  find({ text, rank, role = '' }: LinesWanted): readonly number[] {
    const key = JSON.stringify([text, rank, role])
    if (this.#found.key !== key) this.#found = { key, places: [], next: 0 }
    const { places, next } = this.#found
    const speaks = this.#speakers.map(({ ranks, role: own = DEFAULT_ROLE }) =>
      (role === '' || role === own) && (rank === null || isAmong(rank, ranks)))
    const first = Math.floor(next / CHUNK_LINES)
    for (let at = first; at < this.#chunks.length; at++) {
      searchIn(this.#chunks[at]!, text, speaks, at * CHUNK_LINES, next, places)
    }
    const closed = this.#chunks.length * CHUNK_LINES
    const wanted = text.toLowerCase()
    for (const [at, { line, who }] of this.#open.entries()) {
      if (closed + at < next || !speaks[who]!) continue
      if (line.line.toLowerCase().includes(wanted)) places.push(closed + at)
    }
    this.#found.next = this.length
    return places
  }

  at(place: number): Line {
    const chunk = this.#chunks[Math.floor(place / CHUNK_LINES)]
    const row = place % CHUNK_LINES
    if (chunk === undefined) return this.#open[row]!.line
    const begin = row === 0 ? 0 : chunk.ends[row - 1]! + 1
    const line = chunk.text.slice(begin, chunk.ends[row])
    return { time: chunk.times[row]!, line, ...this.#speakers[chunk.who[row]!]! }
  }

  timeOf(place: number): number {
    return this.#chunks[Math.floor(place / CHUNK_LINES)]?.times[place % CHUNK_LINES] ?? this.at(place).time
  }

  #close(): void {
    const ends = new Uint32Array(CHUNK_LINES)
    let end = -1
    for (const [at, { line }] of this.#open.entries()) ends[at] = end += line.line.length + 1
    this.#chunks.push({
      ends, text: this.#open.map(({ line }) => line.line).join('\n'),
      times: Float64Array.from(this.#open, ({ line }) => line.time),
      who: Uint32Array.from(this.#open, ({ who }) => who),
    })
    this.#open = []
  }
}

/** Those of a few lines that fit. */
export function matching(lines: readonly Line[], wanted: LinesWanted): Line[] {
  const all = new ConsoleLines()
  for (const line of lines) all.add(line)
  return all.find(wanted).map((place) => all.at(place))
}

/** Adds the places from `from` on of lines that have `wanted` in them. */
function searchIn(
  { text, ends, who }: Chunk, wanted: string, speaks: readonly boolean[], first: number, from: number,
  places: number[],
): void {
  const begin = Math.max(0, from - first)
  if (wanted === '') {
    for (let row = begin; row < ends.length; row++) if (speaks[who[row]!]!) places.push(first + row)
    return
  }
  const pattern = new RegExp(wanted.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&'), 'gi')
  pattern.lastIndex = begin === 0 ? 0 : ends[begin - 1]! + 1
  let row = begin
  for (let match = pattern.exec(text); match !== null; match = pattern.exec(text)) {
    while (ends[row]! < match.index) row++
    if (speaks[who[row]!]!) places.push(first + row)
    pattern.lastIndex = ends[row++]!
    if (row >= ends.length) return
  }
}

/** `ranks`: as in `0-3,7`. */
const isAmong = (rank: number, ranks: string): boolean => ranks.split(',').some((part) => {
  const [from = 0, to = from] = part.split('-').map(Number)
  return from <= rank && rank <= to
})
