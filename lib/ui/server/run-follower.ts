/**
 * Follows one run's ledger and keeps the requested views of it current.
 *
 * The history changes in place, so one loop alternates between advancing it and reading. A run without
 * derived files is replayed in slices, like a live run that grows quickly, so its charts fill as it is read.
 */
import { monotonicMs } from '../../base/clock.ts'
import type { Ledger } from '../../ledger/index.ts'
import { changesSince, marksOf, type Marks } from '../../query/charts/changes.ts'
import type { StepRange } from '../../query/core-ranges.ts'
import { HistoryReader, type History } from '../../query/history.ts'
import { openToRead } from '../../query/index.ts'
import type { Family } from '../../state/model.ts'
import { REPLAY_SLICE, UI_SLICE_MS, UI_VIEW_UNSEEN_MS } from '../limits.ts'
import { metricOf, refresh, type View } from './views.ts'

/** Selects views with `RunFollower.view`. It is called again each time the history has advanced. */
export type Need = (history: History) => View[]

interface Waiter {
  need: Need
  resolve: () => void
  reject: (error: unknown) => void
}

export class RunFollower {
  /** Null before the first read. */
  history: History | null = null
  /** Whether it has reached the end of the ledger at least once. */
  isCaughtUp = false
  readonly #ledger: Ledger
  readonly #reader: HistoryReader
  readonly #onReplay: Need
  readonly #views = new Map<string, { view: View; isKept: boolean }>()
  #marks: Marks | null = null
  #waiters: Waiter[] = []
  #isReplayed = false
  #isRunning = false
  #isClosed = false

  /**
   * @param onReplay The views to fill during a long replay, so that no later request has to repeat it.
   * @throws RankzeroError LEDGER, DAMAGED.
   */
  constructor(dir: string, onReplay: Need) {
    this.#ledger = openToRead(dir)
    this.#reader = new HistoryReader(this.#ledger)
    this.#onReplay = onReplay
  }

  /** The view under `key`. Unless `isKept`, it is dropped once it has not been needed for a while. */
  view<One extends View>(key: string, make: () => One, isKept = false): One {
    const entry = this.#views.get(key) ?? { view: make(), isKept }
    this.#views.set(key, entry)
    entry.isKept ||= isKept
    entry.view.usedAt = monotonicMs()
    return entry.view as One
  }

  /** Resolves when the needed views include everything that the ledger holds now. */
  update(need: Need): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#waiters.push({ need, resolve, reject })
      if (!this.#isRunning) void this.#run()
    })
  }

  /** Reading stops at its next pause. */
  close(): void {
    this.#isClosed = true
    if (!this.#isRunning) this.#ledger.close()
  }

  async #run(): Promise<void> {
    this.#isRunning = true
    try {
      while (this.#waiters.length > 0 && !this.#isClosed) {
        const round = this.#round([...this.#waiters])
        for (let begun = monotonicMs(); !this.#isClosed && round.next().done !== true;) {
          if (monotonicMs() - begun <= UI_SLICE_MS) continue
          await new Promise(setImmediate)
          begun = monotonicMs()
        }
        await new Promise(setImmediate)
      }
      for (const { resolve } of this.#waiters.splice(0)) resolve()
    } catch (error) {
      for (const { reject } of this.#waiters.splice(0)) reject(error)
    }
    this.#isRunning = false
    if (this.#isClosed) this.#ledger.close()
  }

  *#round(waiters: readonly Waiter[]): Generator<void, void> {
    const history = yield* this.#reader.advance({}, REPLAY_SLICE)
    const { isAtEnd } = this.#reader
    this.history = history
    this.#invalidate(history)
    this.#isReplayed ||= !isAtEnd
    const ahead = this.#isReplayed ? this.#onReplay(history) : []
    const needed = waiters.flatMap(({ need }) => need(history))
    yield* refresh(this.#ledger, history, new Set([...ahead, ...needed]))
    if (!isAtEnd) return
    this.#isReplayed = false
    this.isCaughtUp = true
    const done = new Set(waiters.filter(({ need }) => need(history).every(({ isCurrent }) => isCurrent)))
    this.#waiters = this.#waiters.filter((one) => !done.has(one))
    for (const { resolve } of done) resolve()
    const oldest = monotonicMs() - UI_VIEW_UNSEEN_MS
    for (const [key, { view, isKept }] of this.#views) {
      if (!isKept && view.usedAt < oldest) this.#views.delete(key)
    }
  }

  #invalidate(history: History): void {
    if (this.#marks?.pos === history.pos) return
    const changes = changesSince(this.#ledger, this.#marks, history)
    const known = new Map<Family, StepRange[]>()
    for (const { view } of this.#views.values()) {
      const family = metricOf(history, view.name)?.family
      if (family === undefined) continue
      if (!known.has(family)) known.set(family, changes(family))
      view.invalidate(known.get(family)!)
    }
    this.#marks = marksOf(history)
  }
}
