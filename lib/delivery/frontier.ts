/**
 * Tells a backend which steps are complete. A step's rows, corrections, histograms and images reach a backend
 * by separate streams and at different times, so each round waits until all of them have caught up.
 */
import type { Frontier } from '../backend/port.ts'
import { sideStreamOf } from '../state/accounting/delivered.ts'
import type { State } from '../state/index.ts'
import { forOpenBlocks } from '../state/rows/blocks.ts'
import type { BackendSender, BackendSenderOptions } from './backend-sender.ts'
import { Progress } from './core-progress.ts'
import { FRONTIER_HOLD_MS, FRONTIER_LOOK_MS, FRONTIER_ROUND_MS } from './limits.ts'

type Sender = Pick<BackendSender<unknown>, 'name' | 'flush'>

export interface FrontierOptions extends Pick<BackendSenderOptions, 'state' | 'commit'> {
  backend: string
  /** Those of all backends; the list grows. */
  senders: readonly Sender[]
  passed: (frontier: Frontier) => void
}

export class FrontierWatch {
  readonly #options: FrontierOptions
  readonly #progress = new Progress()
  /** The last two looks. A round takes the lower step, so a value may follow the next step's by a moment. */
  #looks: Frontier[] = []
  #lookedAt = -Infinity
  #round: { frontier: Frontier; waits: Generator<void, void> } | null = null
  #roundAt = -Infinity
  #passed: Frontier = { step: 0, ahead: [] }
  #toldAt = -Infinity

  constructor(options: FrontierOptions) {
    this.#options = options
  }

  get isInRound(): boolean {
    return this.#round !== null
  }

  /** @param now Monotonic time in ms. */
  tick(now: number): void {
    if (now - this.#lookedAt >= FRONTIER_LOOK_MS) {
      this.#lookedAt = now
      this.#looks = [this.#progress.look(this.#options.state, now), ...this.#looks.slice(0, 1)]
      if (this.#round === null && now - this.#roundAt >= FRONTIER_ROUND_MS) this.#begin(now)
    }
    if (this.#round === null) return
    const { frontier, waits } = this.#round
    if (waits.next().done === true || now - this.#roundAt >= FRONTIER_HOLD_MS) {
      this.#round = null
      this.#passed = frontier
    } else if (now - this.#toldAt < 2 * FRONTIER_ROUND_MS) return
    // During a long wait, the backend hears the old frontier, and so knows that the job is alive.
    this.#toldAt = now
    this.#options.passed(this.#passed)
  }

  #begin(now: number): void {
    const [latest, earlier] = this.#looks
    if (latest === undefined || earlier === undefined) return
    const step = Math.min(latest.step, earlier.step)
    this.#round = { frontier: { ...latest, step }, waits: this.#waits(this.#passed.step, step) }
    this.#roundAt = now
  }

  /** Yields until the backend has all that the ledger now holds of the steps `from` to `below`. */
  *#waits(from: number, below: number): Generator<void, void> {
    if (below <= from) return
    const { state, backend, senders, commit } = this.#options
    // A rank that is late for a row may still define a rate, whose values then open further rows.
    yield* untilClosed(state, from, below)
    while (state.rates.isPending(from, below)) yield
    yield* untilClosed(state, from, below)
    const { merge } = state.inside()
    const { amendedAt } = merge
    while (amendedAt !== Infinity && merge.amendedAt === amendedAt) yield
    if (state.runMetadata.hasCounts) {
      let isApplied = false
      commit({ backend: sideStreamOf(backend, 'counts'), is: 'passed', from, below }, () => {
        isApplied = true
      })
      while (!isApplied) yield
    }
    const streams = [backend, sideStreamOf(backend, 'counts'), sideStreamOf(backend, 'assets')]
    const own = senders.filter(({ name }) => streams.includes(name))
    const flushes = own.map((sender) => sender.flush())
    while (!flushes.every((isFlushed) => isFlushed())) yield
  }
}

/** Rows that open later do not count, or a lagging role could hold the steps forever. */
function* untilClosed(state: State, from: number, below: number): Generator<void, void> {
  const { latestAt } = state
  while (hasOpenRow(state, from, below, latestAt)) yield
}

function hasOpenRow(state: State, from: number, below: number, at: number): boolean {
  let isFound = false
  for (const family of state.inside().metrics.families) {
    forOpenBlocks(family, ({ step, firstAt }) => {
      isFound ||= step >= from && step < below && firstAt <= at
    })
    for (const step of family.held?.keys() ?? []) isFound ||= step >= from && step < below
  }
  return isFound
}
