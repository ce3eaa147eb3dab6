/** Records printed output by default. A rate limit keeps it from displacing metrics. */
import { monotonicMs } from '../../base/clock.ts'
import { Capture } from './capture.ts'
import {
  OPEN_LINE_MS,
  OPEN_LINE_OTHER_RANKS_MS,
  OUTPUT_BURST_BYTES,
  OUTPUT_BYTES_PER_S,
  OUTPUT_LINE_BYTES,
} from '../limits.ts'
import type { Recorder } from '../recorder.ts'

/** The `capture` option of `init()`, or else the variable that `rankzero run` sets. */
export function captureOf(option: unknown, env: NodeJS.ProcessEnv): boolean | 'automatic' {
  if (option !== undefined && option !== null) return option === true
  return /^\s*(yes|1|true|on)\s*$/i.test(env['RANKZERO_CAPTURE'] ?? '') && 'automatic'
}

export const captureFor = (
  recorder: Recorder,
  rank: number,
  take: ConstructorParameters<typeof Capture>[0],
): Capture =>
  new Capture(take, {
    take: (line, stream) => recorder.openLine(line, stream),
    ms: rank === 0 ? OPEN_LINE_MS : OPEN_LINE_OTHER_RANKS_MS,
  })

export class OutputLog {
  readonly #recorder: Recorder
  readonly #say: (line: string) => void
  readonly #capture: Capture
  #allowance = OUTPUT_BURST_BYTES
  #refilledAt = monotonicMs()
  #skipped = 0
  #hasWarned = false

  constructor(recorder: Recorder, say: (line: string) => void, rank: number) {
    this.#capture = captureFor(recorder, rank, (line, stream) => this.#take(line, stream))
    this.#recorder = recorder
    this.#say = say
  }

  settle(): void {
    this.#capture.settle()
    this.#reportSkipped()
  }

  stop(): void {
    this.#capture.stop()
    this.#reportSkipped()
  }

  #take(line: string, stream: 'stdout' | 'stderr'): void {
    const now = monotonicMs()
    const refill = ((now - this.#refilledAt) / 1000) * OUTPUT_BYTES_PER_S
    this.#allowance = Math.min(OUTPUT_BURST_BYTES, this.#allowance + refill)
    this.#refilledAt = now
    const cost = line.length + OUTPUT_LINE_BYTES
    if (this.#allowance < cost) {
      this.#skipped++
      return
    }
    this.#allowance -= cost
    this.#recorder.printed(line, stream)
  }

  #reportSkipped(): void {
    if (this.#skipped === 0) return
    this.#recorder.printed(
      `[rankzero: ${this.#skipped} lines were printed too fast to be recorded]`,
      'stderr',
    )
    this.#skipped = 0
    if (this.#hasWarned) return
    this.#hasWarned = true
    this.#say(
      'this rank prints too fast, so some lines are missing from rankzero console and the Logs tab. ' +
        'Print less, or pass --no-capture to rankzero run.',
    )
  }
}
