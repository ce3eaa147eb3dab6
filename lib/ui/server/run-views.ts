/**
 * Keeps the requested charts and heatmaps of one run current.
 *
 * The history changes in place, so each pass first advances it and then reads. A run without
 * derived files is replayed in slices, like a live run that grows quickly, so its charts fill as it is read.
 */
import { monotonicMs } from '../../base/clock.ts'
import type { Ledger } from '../../ledger/index.ts'
import { changesSince, marksOf, type Marks } from '../../query/charts/changes.ts'
import type { StepRange } from '../../query/core-ranges.ts'
import { HistoryReader, type History } from '../../query/history.ts'
import type { Family } from '../../state/model.ts'
import { REPLAY_SLICE, UI_VIEW_UNSEEN_MS } from '../limits.ts'
import { AxisView } from './axis-view.ts'
import type { RunFollower, Subscriber } from './run-follower.ts'
import { metricOf, refresh, type View } from './views.ts'

/** Selects views with `RunViews.view`. It is called again each time the history has advanced. */
export type Need = (history: History) => View[]

export class RunViews implements Subscriber {
  /** Null before the first read. */
  history: History | null = null
  /** Whether it has reached the end of the ledger at least once. */
  isCaughtUp = false
  readonly #follower: RunFollower
  readonly #onReplay: Need
  readonly #views = new Map<string, { view: View; isKept: boolean }>()
  /** Of the requests that wait. */
  readonly #needs = new Set<Need>()
  #reader: HistoryReader | null = null
  #marks: Marks | null = null
  #isReplayed = false

  /** @param onReplay The views to fill during a long replay, so that no later request has to repeat it. */
  constructor(follower: RunFollower, onReplay: Need) {
    this.#follower = follower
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
  async update(need: Need): Promise<void> {
    const isMet = (): boolean => !this.#isReplayed && need(this.history!).every(({ isCurrent }) => isCurrent)
    this.#needs.add(need)
    try {
      while ((await this.#follower.catchUp(this)) && !isMet());
    } finally {
      this.#needs.delete(need)
    }
  }

  *read(ledger: Ledger): Generator<void, void> {
    const reader = (this.#reader ??= new HistoryReader(ledger))
    const history = yield* reader.advance({}, REPLAY_SLICE)
    const { isAtEnd } = reader
    this.history = history
    this.#invalidate(ledger, history)
    this.#isReplayed ||= !isAtEnd
    const ahead = this.#isReplayed ? this.#onReplay(history) : []
    const needed = [...this.#needs].flatMap((need) => need(history))
    yield* refresh(ledger, history, new Set([...ahead, ...needed]))
    yield* AxisView.readAxes(ledger, history, [...new Set(needed.filter((one) => one instanceof AxisView))])
    if (!isAtEnd) return
    this.#isReplayed = false
    this.isCaughtUp = true
    const oldest = monotonicMs() - UI_VIEW_UNSEEN_MS
    for (const [key, { view, isKept }] of this.#views) {
      if (!isKept && view.usedAt < oldest) this.#views.delete(key)
    }
  }

  #invalidate(ledger: Ledger, history: History): void {
    if (this.#marks?.pos === history.pos) return
    const changes = changesSince(ledger, this.#marks, history)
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
