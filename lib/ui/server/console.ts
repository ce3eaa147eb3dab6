import type { Block } from '../../query/streams/core-collapse.ts'
import { ConsoleReader } from '../../reader/console-reader.ts'
import { PROGRESS_BARS_SHOWN, UI_LINES_MAX, UI_TAIL_LINES } from '../limits.ts'
import { DEFAULT_ROLE } from '../../record/index.ts'
import { uncoloured } from '../../record/lines.ts'
import type { RunStatus } from '../../record/run-status.ts'
import { rankText } from '../../state/metadata/params.ts'
import { ConsoleLines, matching } from '../model/core-lines.ts'
import type { StepClock } from '../model/core-clock.ts'
import { firstWhere } from '../model/core-progress.ts'
import type { Line, LinesAnswer, LinesAsked, PlacedLine } from '../types.ts'
import type { Subscriber } from './run-follower.ts'
import type { ReachedBy } from './run-reader.ts'

/** Rounds up to one of a few sizes, because each is kept in memory. Infinity: the whole log. */
export const tailOf = ({ tail }: LinesAsked): number =>
  UI_TAIL_LINES.find((size) => size >= (tail ?? Infinity)) ?? Infinity

/**
 * The last `tail` lines of one run, read once, then only what is new.
 *
 * Following a live run collapses lines within a shorter window than `rankzero console` does. So the reading
 * starts over when the run stops, and again when it is resumed.
 */
export class RunConsole implements Subscriber {
  /** The newest status of the run. Set it before each pass. */
  status: RunStatus
  readonly #dir: string
  #reading: { phase: string; reader: ConsoleReader } | null = null
  #lines = new ConsoleLines()
  readonly #tail: number
  readonly #capacity: number
  #hasEarlier = false
  #progress: Line[] = []
  /** The lines around a time that `#lines` has dropped, and the time for which the next pass reads them. */
  #excerpt: { time: number; lines: ConsoleLines } | null = null
  #excerptWanted: number | null = null

  constructor(dir: string, status: RunStatus, tail: number, capacity = UI_LINES_MAX) {
    this.#tail = tail
    this.#capacity = capacity
    this.#dir = dir
    this.status = status
  }

  answer(asked: LinesAsked, clock: StepClock, reachedBy: ReachedBy, isPart: boolean): LinesAnswer {
    const { first, step, around = null, most } = asked
    const lines = this.#linesAt(around ?? (step === null ? Infinity : clock.timeAt(step)))
    if (lines === null) return { first: 0, found: 0, total: 0, isPart: true, isCut: true, lines: [] }
    const places = lines.find(asked)
    const placed = (place: number): PlacedLine => {
      const line = lines.at(place)
      const { role = DEFAULT_ROLE, ranks, time } = line
      const reached = reachedBy(role, ranks.split(/[,-]/).map(Number), time)
        ?? { step: Math.floor(clock.stepAt(time)), stepIs: 'about' }
      const launch = this.status.launches?.findLast((one) => one.role === role && one.startedAt <= time)
      return { ...line, ...reached, ...(launch !== undefined && { launch: launch.launch }) }
    }
    const placeAt = (time: number): number =>
      firstWhere(places.length, (at) => lines.timeOf(places[at]!) >= time)
    const placeOfStep = (wanted: number): number => {
      // A rank may have been ahead of the others.
      const time = clock.timeAt(wanted)
      const end = placeAt(time)
      const earlier = places.slice(Math.max(0, end - most), end).map(placed)
      const began = this.status.launches?.findLast(({ startedAt }) => startedAt <= time)?.startedAt ?? 0
      return end - earlier.length + earlier.findLastIndex((one) => one.step < wanted || one.time < began) + 1
    }
    const wanted = first ?? (around !== null ? placeAt(around) - (most >> 1)
      : step === null ? places.length - most : placeOfStep(step))
    const begin = Math.max(0, Math.min(places.length - 1, wanted))
    return {
      first: begin, found: places.length, total: lines.length, isPart,
      isCut: this.#lines.isTrimmed, hasEarlier: this.#hasEarlier && !this.#lines.isTrimmed,
      lines: places.slice(begin, begin + most).map(placed),
      progress: matching(this.#progress, asked).slice(0, PROGRESS_BARS_SHOWN),
    }
  }

  * read(): Generator<unknown, void> {
    const { ranks, state, updatedAt, launches = [] } = this.status
    const isOver = state === 'ended' || state === 'interrupted'
    // A whole attempt can pass between two requests.
    const phase = JSON.stringify([isOver && state, launches.at(-1)?.startedAt])
    if (updatedAt === 0) return
    if (this.#reading?.phase !== phase) {
      const reader = new ConsoleReader(this.#dir, !isOver)
      this.#hasEarlier = this.#tail < Infinity && (yield* reader.seekTail(this.#tail, ranks))
      this.#reading = { phase, reader }
      this.#lines = new ConsoleLines()
    }
    for (const block of this.#reading.reader.read({ ranks, isThere: true, isOver })) {
      if (block === 'busy') yield
      else append(this.#lines, block, this.#capacity)
    }
    // A bar that was open when its rank ended has become a line.
    const { length } = this.#lines
    const last = Array.from(
      { length: Math.min(length, 2 * ranks + 8) },
      (_, at) => this.#lines.at(length - 1 - at).line,
    )
    this.#progress = this.#reading.reader
      .openLines()
      .map((block) => ({ ...block, ranks: rankText(block.ranks), line: uncoloured(block.line) }))
      .filter(({ line }) => line.trim() !== '' && !last.includes(line))
    if (this.#excerptWanted !== null) yield* this.#readExcerpt(this.#excerptWanted)
  }

  /** Null: the next pass reads them. */
  #linesAt(time: number): ConsoleLines | null {
    if (!this.#lines.isTrimmed || time > this.#lines.timeOf(0)) return this.#lines
    if (this.#excerpt !== null) {
      const { lines, time: center } = this.#excerpt
      // In a live run, the estimated time of a step varies between requests.
      const isInside = lines.timeOf(0) < time && time < lines.timeOf(lines.length - 1)
      if (isInside || time === center) return lines
    }
    this.#excerptWanted = time
    return null
  }

  * #readExcerpt(time: number): Generator<void, void> {
    const [reader, lines] = [new ConsoleReader(this.#dir, false), new ConsoleLines()]
    const size = this.#capacity / 10
    let later = 0
    for (const block of reader.read({ ranks: this.status.ranks, isThere: true, isOver: true })) {
      if (block === 'busy') yield
      else if (block.time > time && ++later > size / 2) break
      else append(lines, block, size)
    }
    this.#excerpt = { time, lines }
    this.#excerptWanted = null
  }
}

function append(lines: ConsoleLines, block: Block, capacity: number): void {
  lines.add({ ...block, ranks: rankText(block.ranks), line: uncoloured(block.line) })
  lines.trim(capacity)
}
