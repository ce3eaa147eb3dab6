import { monotonicMs } from '../../base/clock.ts'
import { ConsoleReader } from '../../launch/console-reader.ts'
import { UI_LINES_MAX, UI_SLICE_MS } from '../limits.ts'
import { uncoloured } from '../../record/lines.ts'
import type { RunStatus } from '../../record/run-status.ts'
import { rankText } from '../../state/metadata/params.ts'
import { ConsoleLines } from '../model/core-lines.ts'
import type { StepClock } from '../model/core-clock.ts'
import type { LinesAnswer, LinesAsked } from '../types.ts'
import { within } from './within.ts'

/** The lines of one run, read once, then only what is new. */
export class RunConsole {
  readonly #reader: ConsoleReader
  readonly #lines = new ConsoleLines()
  #reading: Promise<void> | null = null
  #isDone = false

  constructor(dir: string, isLive: boolean) {
    this.#reader = new ConsoleReader(dir, isLive)
  }

  async advance({ ranks, state, updatedAt }: RunStatus, ms: number): Promise<boolean> {
    if (this.#isDone) return true
    const now = { ranks, isThere: updatedAt !== 0, isOver: state === 'ended' }
    this.#reading ??= this.#read(now).finally(() => { this.#reading = null })
    return within(ms, this.#reading)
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

  async #read(now: { ranks: number; isThere: boolean; isOver: boolean }): Promise<void> {
    let begun = monotonicMs()
    for (const block of this.#reader.read(now)) {
      if (block !== 'busy' && this.#lines.length < UI_LINES_MAX) {
        this.#lines.add({ ...block, ranks: rankText(block.ranks), line: uncoloured(block.line) })
      } else if (monotonicMs() - begun > UI_SLICE_MS) {
        await new Promise(setImmediate)
        begun = monotonicMs()
      }
    }
    this.#isDone = now.isOver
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
