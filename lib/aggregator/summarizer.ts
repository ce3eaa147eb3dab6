/**
 * Recomputes last and best values after closed rows have changed (state/summaries.ts). It reads the ledger in
 * short slices and pauses between readings, so that acknowledgements are not delayed.
 */
import { setImmediate } from 'node:timers/promises'
import { monotonicMs } from '../base/clock.ts'
import { messageOf } from '../base/errors.ts'
import { summarize } from '../query/summaries.ts'
import type { State } from '../state/index.ts'
import type { Committer } from './commit.ts'
import { SUMMARY_PART_MAX, SUMMARY_REST_MS, SUMMARY_SLICE_MS } from './limits.ts'

export interface SummarizerOptions {
  state: State
  committer: Committer
  clock: () => number
  report: (line: string) => void
}

export class Summarizer {
  readonly #options: SummarizerOptions
  #reading: Promise<void> | null = null
  #restUntil = 0
  #isClosed = false

  constructor(options: SummarizerOptions) {
    this.#options = options
  }

  tick(): void {
    if (monotonicMs() >= this.#restUntil) this.#start()
  }

  /** Once all rows are closed: the final status must have the final values. */
  async finish(): Promise<void> {
    await this.#reading
    this.#start()
    await this.#reading
  }

  close(): void {
    this.#isClosed = true
  }

  #start(): void {
    if (this.#reading !== null || this.#options.state.summaries.stale.size === 0) return
    const begun = monotonicMs()
    this.#reading = this.#read()
      .catch((error) => this.#options.report(`cannot recompute last and best values: ${messageOf(error)}`))
      .finally(() => {
        this.#reading = null
        this.#restUntil =
          monotonicMs() + Math.max(SUMMARY_REST_MS, (monotonicMs() - begun) / SUMMARY_PART_MAX)
      })
  }

  async #read(): Promise<void> {
    const { state, committer, clock } = this.#options
    const reading = summarize(committer.ledger, state)
    for (let until = monotonicMs() + SUMMARY_SLICE_MS; !this.#isClosed;) {
      const { done, value: body } = reading.next()
      if (done === true) {
        return new Promise((resolve) =>
          committer.push({ type: 'note', kind: 'summary', body, at: clock() }, resolve),
        )
      }
      if (monotonicMs() < until) continue
      await setImmediate()
      until = monotonicMs() + SUMMARY_SLICE_MS
    }
  }
}
