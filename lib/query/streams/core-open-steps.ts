/**
 * When the counts of one name at one step are whole, so that they can be sent as one. Pure.
 *
 * In: who logs which step, and when, in ledger order. Out: the steps that are due, once a pass, ascending as
 * far as they come so. Invariants: it follows from the ledger alone, so a restart decides the same; a rank is
 * done with a step when it has logged two later ones, or has ended: what it logs now may be said again.
 * A `passed` note releases steps earlier. A rank that returns to a step that was due begins a new pass, in
 * which that step and the later ones are due again.
 */
import { JOIN_TIMEOUT_MS } from '../../base/limits.ts'
import type { Rank } from '../../state/model.ts'
import { StepSet, type Run } from '../../state/steps.ts'

/** Ranks are given by `Rank.index`. */
export interface SavedOpenSteps {
  firstAt: number
  closed: Run[]
  open: number[]
  ranks: (Omit<Progress, 'rank'> & { rank: number })[]
  done: number
  pass: Pass
}

/** The two highest steps of a rank in its pass. */
interface Progress { rank: Rank; last: number; before: number; pass: number }

/** `above`: the highest step before it. A rank that goes on beyond that has not returned. */
interface Pass { number: number; above: number }

export class OpenSteps {
  /** Those that were due. */
  closed = new StepSet()
  /** Ascending. */
  private readonly open: number[] = []
  /** Who logs the name. */
  private readonly ranks: Progress[] = []
  private pass: Pass = { number: 0, above: -1 }
  private readonly places = new Map<Rank, number>()
  /** So many of `ranks` are done with the first open step. */
  private done = 0
  private readonly firstAt: number

  /** `at`: time of its first record, ms. */
  constructor(at: number) {
    this.firstAt = at
  }

  static restore(saved: SavedOpenSteps, ranks: readonly Rank[]): OpenSteps {
    const steps = new OpenSteps(saved.firstAt)
    for (const [start, stride, count] of saved.closed) {
      for (let i = 0; i < count; i++) steps.closed.add(start + stride * i)
    }
    for (const step of saved.open) steps.open.push(step)
    for (const one of saved.ranks) {
      const rank = ranks[one.rank]!
      steps.places.set(rank, steps.ranks.push({ ...one, rank }) - 1)
    }
    steps.done = saved.done
    steps.pass = saved.pass
    return steps
  }

  save(): SavedOpenSteps {
    const { firstAt, open, done, pass } = this
    const ranks = this.ranks.map((one) => ({ ...one, rank: one.rank.index }))
    return { firstAt, closed: this.closed.toRuns(), open, ranks, done, pass }
  }

  /** @param mayReturn Whether a step can be due again. */
  hear(rank: Rank, step: number, mayReturn: boolean): void {
    const place = this.places.get(rank)
      ?? this.ranks.push({ rank, last: -1, before: -1, pass: this.pass.number }) - 1
    this.places.set(rank, place)
    const one = this.ranks[place]!
    if (mayReturn && step <= one.last) this.returnTo(one, step)
    if (step > one.last) [one.last, one.before] = [step, one.last]
    else if (step < one.last && step > one.before) one.before = step
    if (this.closed.has(step)) return
    let [low, high] = [0, this.open.length]
    while (low < high) {
      const middle = (low + high) >>> 1
      if (this.open[middle]! < step) low = middle + 1
      else high = middle
    }
    if (this.open[low] === step) return
    this.open.splice(low, 0, step)
    if (low === 0) this.done = 0
  }

  /** The first rank to return begins the pass, and the others join it. */
  private returnTo(one: Progress, step: number): void {
    if (one.pass === this.pass.number) {
      if (!this.closed.has(step)) return
      this.pass = { number: one.pass + 1, above: Math.max(this.closed.top, this.open.at(-1) ?? -1) }
      const earlier = this.closed.toRuns().filter(([start]) => start < step)
      this.closed = StepSet.of(earlier.map(([start, stride, count]) =>
        [start, stride, Math.min(count, Math.ceil((step - start) / stride))]))
    }
    Object.assign(one, { last: -1, before: -1, pass: this.pass.number })
    this.done = 0
  }

  /**
   * `isOver`: nobody logs any more; `isTooMuch`: what is open needs more memory than it may. `passed`: steps
   * that all ranks have just left. A name that has none of them counts something else, and keeps waiting.
   */
  * due(
    at: number, isOver: boolean, isTooMuch: () => boolean, passed?: { from: number; below: number },
  ): Generator<number> {
    const isPassed = passed !== undefined && this.open.some((one) => one >= passed.from && one < passed.below)
    const below = isPassed ? passed.below : 0
    while (this.open.length > 0) {
      const step = this.open[0]!
      if (step >= below && !isOver && !isTooMuch() && !this.isWhole(step, at)) return
      this.open.shift()
      this.done = 0
      this.closed.add(step)
      yield step
    }
  }

  /** Before all ranks have had the time to join, nobody knows who logs it. */
  private isWhole(step: number, at: number): boolean {
    if (at - this.firstAt < JOIN_TIMEOUT_MS) return false
    const isDone = ({ rank, before, pass }: Progress): boolean =>
      before > (pass === this.pass.number ? step : Math.max(step, this.pass.above)) || rank.current === null
    while (this.done < this.ranks.length && isDone(this.ranks[this.done]!)) this.done++
    return this.done === this.ranks.length
  }
}
