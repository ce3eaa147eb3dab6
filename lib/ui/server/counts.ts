import { wallMs } from '../../base/clock.ts'
import { COUNTS_KEPT_BYTES_MAX, COUNTS_STEPS_MAX, COUNTS_STEPS_MIN } from '../limits.ts'
import type { Ledger } from '../../ledger/index.ts'
import { ALL_STEPS, type StepRange } from '../../query/core-ranges.ts'
import { CountsReader } from '../../query/counts.ts'
import type { CountsType } from '../../record/index.ts'
import {
  KeptSteps,
  shownConfusion,
  shownHistogram,
  type ShownConfusion,
  type ShownHistogram,
} from '../model/core-counts.ts'
import type { CountsAnswer, CountsAsked } from '../types.ts'
import type { Subscriber } from './run-follower.ts'

/** The histograms and confusion matrices of one run, read once, then only what is new. */
export class RunCounts implements Subscriber {
  readonly #reader = new CountsReader((name, type, step) => this.#touch(name, type, step))
  readonly #kept = { histogram: new Map<string, KeptSteps>(), confusion: new Map<string, KeptSteps>() }
  /** What has changed since the last look at memory. */
  readonly #new = new Set<KeptSteps>()
  /** Numbers the passes. It starts at the time, so that it exceeds what a page has from an earlier reader. */
  #now = Math.floor(wallMs())
  #accepted = 0
  #isReading = false
  readonly #steps: StepRange

  constructor(steps = ALL_STEPS) {
    this.#steps = steps
  }

  answer({ type, name, since }: CountsAsked, isPart: boolean): CountsAnswer {
    const kept = this.#kept[type].get(name)
    const changed = kept?.steps(since).flatMap((step) => this.#shown(type, name, step) ?? []) ?? []
    // What is being read now may change until it is read whole.
    const now = this.#isReading ? this.#now - 1 : this.#now
    // The page keeps every step that is listed, so those that a rewind has superseded must not be.
    const isRewound = this.#reader.state.timeline.rewinds.size > 0
    const steps = (kept?.steps() ?? []).filter((step) => !isRewound || this.#reader.has(type, name, step))
    return { now, steps, width: kept?.width ?? 1, changed, isPart }
  }

  /** Null: nobody has it whose counts count. */
  #shown(type: CountsType, name: string, step: number): ShownHistogram | ShownConfusion | null {
    if (type === 'histogram') {
      const found = this.#reader.histogram(name, step)
      return found && shownHistogram({ ...found, ranks: found.ranks.length })
    }
    const found = this.#reader.confusion(name, step)
    return found && shownConfusion(step, found.ranks.length, found)
  }

  #touch(name: string, type: CountsType, step: number): boolean {
    if (step < this.#steps[0] || step > this.#steps[1]) return false
    let kept = this.#kept[type].get(name)
    if (kept === undefined) this.#kept[type].set(name, (kept = new KeptSteps(COUNTS_STEPS_MAX[type])))
    kept.touch(step, this.#now)
    this.#new.add(kept)
    return true
  }

  *read(ledger: Ledger): Generator<void, void> {
    this.#now++
    this.#isReading = true
    for (const reading = this.#reader.read(ledger); reading.next().done !== true;) {
      if ([...this.#new].some(({ size, most }) => size > 2 * most)) this.#thin()
      yield
    }
    this.#isReading = false
    const accepted = this.#reader.accepted()
    if (accepted !== this.#accepted) for (const { kept } of this.#all()) kept.touchAll(this.#now)
    this.#accepted = accepted
    if (this.#new.size > 0) this.#thin()
  }

  #all(): { type: CountsType; name: string; kept: KeptSteps }[] {
    const types: CountsType[] = ['histogram', 'confusion']
    return types.flatMap((type) => [...this.#kept[type]].map(([name, kept]) => ({ type, name, kept })))
  }

  #thin(): void {
    const all = this.#all()
    for (;;) {
      for (const { type, name, kept } of all) {
        if (this.#new.has(kept)) for (const step of kept.thin()) this.#reader.forget(type, name, step)
      }
      this.#new.clear()
      const [largest] = all
        .flatMap(({ kept }) => (kept.most > COUNTS_STEPS_MIN ? [kept] : []))
        .sort((a, b) => b.records - a.records)
      if (this.#reader.size <= COUNTS_KEPT_BYTES_MAX || largest === undefined) return
      largest.most /= 2
      this.#new.add(largest)
    }
  }
}
