/**
 * Finds how long a process kept the weights of a state that it had saved or loaded: until it first trained
 * (docs/contributing/merging.md#evaluations). Pure.
 */
import type { CallShape, Member, Metric } from '../../state/model.ts'
import type { Retrained } from '../../state/rewinds/retraining.ts'
import type { Logged } from './scan.ts'

export interface Place {
  seq: number
  /** By the aggregator's clock. */
  time: number
}

export interface IntervalFacts {
  member: Member
  /** The call of `state_dict()` or `load_state_dict()`. */
  start: Place
  /** The first step that the state had not reached. Infinity if it is not known. */
  nextStep: number
  /** The process would have reported an optimizer step. */
  awaitsUpdate: boolean
  /** False if nothing suggests that it trained at all. */
  mayTrain: boolean
  /** Whether the process had already logged this metric for these weights. */
  isSettled: (metric: Metric) => boolean
  retrained: Retrained | undefined
}

interface Call extends Logged {
  /** The seq of the call before it, or of the start. */
  previous: number
}

/** The first two steps of a metric. */
interface Calls {
  first: Call
  second?: Call
}

/** A script may log the values of an update after it has saved, and then does not repeat the first call. */
const againFrom = ({ first, second }: Calls, step: number): Call | undefined =>
  [first, second].find((call) => call !== undefined && call.step >= step)

export class Interval {
  readonly facts: IntervalFacts
  /** The next call with which the process went back. */
  next: Place = { seq: Infinity, time: Infinity }
  update: Place | undefined
  readonly #calls = new Map<Metric, Calls>()
  readonly #repeated = new Set<CallShape>()
  #lastSeq: number

  constructor(facts: IntervalFacts) {
    this.facts = facts
    this.#lastSeq = facts.start.seq
  }

  add(logged: Logged): void {
    if (this.update !== undefined) return
    const previous = this.#lastSeq
    this.#lastSeq = logged.seq
    if (this.#repeated.has(logged.shape)) return
    const call = { ...logged, previous }
    let isRepeated = true
    for (const metric of call.shape.metrics) {
      const calls = this.#calls.get(metric) ?? { first: call }
      this.#calls.set(metric, calls)
      if (call.step !== calls.first.step) calls.second ??= call
      isRepeated &&= calls.second !== undefined
    }
    if (isRepeated) this.#repeated.add(call.shape)
  }

  /** Where it ends. It has a step if that is a call of `log()`. */
  get end(): Place & { step?: number } {
    const { update, next, facts } = this
    if (update !== undefined && facts.awaitsUpdate) return update
    return this.#firstTraining() ?? update ?? next
  }

  /**
   * Without an optimizer, histograms and media may be of the first update, and precede its values. Those
   * after this seq are in doubt.
   */
  get certainUpTo(): number {
    const { end, update, facts } = this
    if (end === update || (end === this.next && (facts.awaitsUpdate || !facts.mayTrain))) return Infinity
    const calls = this.#calls.values().flatMap(({ first, second }) => [first, second ?? first])
    return calls.find(({ seq }) => seq === end.seq)?.previous ?? this.#lastSeq
  }

  #firstTraining(): Call | undefined {
    const { retrained = [], isSettled } = this.facts
    const byName = new Map(
      this.#calls.entries().map(([metric, calls]) => [metric.name, { metric, ...calls }]),
    )
    // A script may repeat its validation before it trains, so the metric that came last is the safest sign.
    const last = retrained.at(-1)
    if (last === undefined) return this.#firstOfLoop()
    const calls = byName.get(last.name)
    // The new attempt counts on from another step.
    if (calls?.second && !againFrom(calls, last.step)) return this.#firstOfLoop() ?? calls.first
    const found = retrained.flatMap(({ name, step }) => {
      const own = byName.get(name)

      return (own && (name === last.name || isSettled(own.metric)) && againFrom(own, step)) || []
    })
    const [first] = found.toSorted((a, b) => a.seq - b.seq)
    return first ?? (calls === undefined && this.#repeated.size > 0 ? this.#firstOfLoop() : undefined)
  }

  /** Without a later attempt to compare with, training is what repeats a metric. */
  #firstOfLoop(): Call | undefined {
    const { awaitsUpdate, mayTrain, isSettled } = this.facts
    const all = mayTrain ? [...this.#calls] : []
    // A CUDA graph replays optimizer steps that no hook sees.
    if (awaitsUpdate) return all.find(([metric, { second }]) => isSettled(metric) && second)?.[1].first
    let found: { first: Call; shownBy: Call } | undefined
    for (const [metric, { first, second }] of all) {
      const shownBy = isSettled(metric) ? first : second
      if (shownBy && shownBy.seq < (found?.shownBy.seq ?? Infinity)) found = { first, shownBy }
    }
    return found?.first
  }
}
