import { ConsoleReader } from '../../launch/console-reader.ts'
import { UI_LINES_MAX } from '../limits.ts'
import { uncoloured } from '../../record/lines.ts'
import type { RunStatus } from '../../record/run-status.ts'
import { rankText } from '../../state/metadata/params.ts'
import { ConsoleLines } from '../model/core-lines.ts'
import type { StepClock } from '../model/core-clock.ts'
import type { LinesAnswer, LinesAsked } from '../types.ts'
import type { Subscriber } from './run-follower.ts'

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

  answer({ first, step, most, ...wanted }: LinesAsked, clock: StepClock, isPart: boolean): LinesAnswer {
    const lines = this.#lines
    const places = lines.find(wanted)
    const begin = Math.max(0, Math.min(places.length - 1, first ?? (step === null ? places.length - most
      : firstFrom(places, (place) => lines.timeOf(place) >= clock.timeAt(step)))))
    return {
      first: begin, found: places.length, total: lines.length, isPart,
      isCut: lines.length >= UI_LINES_MAX,
      lines: places.slice(begin, begin + most).map((place) => {
        const line = lines.at(place)
        return { ...line, step: Math.floor(clock.stepAt(line.time)) }
      }),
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

/** Place of the first that `isThere`; all behind it are. */
function firstFrom(places: readonly number[], isThere: (place: number) => boolean): number {
  let [low, high] = [0, places.length]
  while (low < high) {
    const middle = (low + high) >> 1
    if (isThere(places[middle]!)) high = middle
    else low = middle + 1
  }
  return low
}
