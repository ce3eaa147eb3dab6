import { ConsoleReader } from '../../reader/console-reader.ts'
import { UI_LINES_MAX } from '../limits.ts'
import { DEFAULT_ROLE } from '../../record/index.ts'
import { uncoloured } from '../../record/lines.ts'
import type { RunStatus } from '../../record/run-status.ts'
import { rankText } from '../../state/metadata/params.ts'
import { ConsoleLines } from '../model/core-lines.ts'
import type { StepClock } from '../model/core-clock.ts'
import { firstWhere } from '../model/core-progress.ts'
import type { LinesAnswer, LinesAsked, PlacedLine } from '../types.ts'
import type { Subscriber } from './run-follower.ts'
import type { ReachedBy } from './run-reader.ts'

/**
 * The lines of one run, read once, then only what is new.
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

  constructor(dir: string, status: RunStatus) {
    this.#dir = dir
    this.status = status
  }

  answer(asked: LinesAsked, clock: StepClock, reachedBy: ReachedBy, isPart: boolean): LinesAnswer {
    const { first, step, around = null, most } = asked
    const lines = this.#lines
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
    const wanted = around !== null ? placeAt(around) - (most >> 1)
      : first ?? (step === null ? places.length - most : placeOfStep(step))
    const begin = Math.max(0, Math.min(places.length - 1, wanted))
    return {
      first: begin, found: places.length, total: lines.length, isPart,
      isCut: lines.length >= UI_LINES_MAX,
      lines: places.slice(begin, begin + most).map(placed),
    }
  }

  * read(): Generator<void, void> {
    const { ranks, state, updatedAt, launches = [] } = this.status
    const isOver = state === 'ended' || state === 'interrupted'
    // A whole attempt can pass between two requests.
    const phase = JSON.stringify([isOver && state, launches.at(-1)?.startedAt])
    if (this.#reading?.phase !== phase) {
      this.#reading = { phase, reader: new ConsoleReader(this.#dir, !isOver) }
      this.#lines = new ConsoleLines()
    }
    for (const block of this.#reading.reader.read({ ranks, isThere: updatedAt !== 0, isOver })) {
      if (block === 'busy') yield
      else if (this.#lines.length < UI_LINES_MAX) {
        this.#lines.add({ ...block, ranks: rankText(block.ranks), line: uncoloured(block.line) })
      }
    }
  }
}
