/**
 * Which step a call of log() belongs to that names none.
 *
 * The rule: to the current step, which is that of the last call. Where one of its metrics has a value there
 * already, the next step begins. So such a value never takes the place of an earlier one, unless resume()
 * said that training went back. Of each metric the first and the last step with a value are known; a step
 * between them counts as taken. Metrics that were always logged together share these two numbers, which is
 * what makes the rule cheap: most calls have one pair.
 */
import { globMatcher } from '../record/glob.ts'
import { STEP_MAX } from './limits.ts'

/** From the first to the last step with a value; `last` is below `first` where there is none. */
export interface Span {
  first: number
  last: number
  /** How many metrics share it. */
  size: number
  /** The spans of each kind of call that has these metrics. */
  calls: Span[][]
}

const newSpan = (size: number): Span => ({ first: 0, last: -1, size, calls: [] })

export class Steps {
  #spans = new Map<string, Span>()

  /** Those of a kind of call, which is kept: the list grows when another has a part of the names. */
  spansOf(names: readonly string[]): Span[] {
    const spans = this.#separate(names)
    for (const span of spans) span.calls.push(spans)
    return spans
  }

  /** Spans that cover these metrics and no others. */
  #separate(names: readonly string[]): Span[] {
    const counts = new Map<Span, number>()
    const fresh = newSpan(0)
    for (const name of names) {
      const span = this.#spans.get(name)
      if (span === undefined) fresh.size++
      else counts.set(span, (counts.get(span) ?? 0) + 1)
    }
    const parts = new Map([...counts].map(([span, count]) => [span, partOf(span, count)]))
    for (const name of names) {
      const span = this.#spans.get(name)
      this.#spans.set(name, span === undefined ? fresh : parts.get(span)!)
    }
    return [...parts.values(), ...fresh.size > 0 ? [fresh] : []]
  }

  /** As spansOf, for a call that is not kept: it marks what shares a span with its metrics, too. */
  someOf(names: readonly string[]): Span[] {
    for (const name of names) if (!this.#spans.has(name)) this.#spans.set(name, newSpan(1))
    return [...new Set(names.map((name) => this.#spans.get(name)!))]
  }

  get isEmpty(): boolean {
    return this.#spans.size === 0
  }

  /** The first step from `current` on that is free for every metric with a value at `current`. */
  firstFree(current: number): number {
    let step = current
    for (const span of this.#spans.values()) if (isTaken(span, current)) step = Math.max(step, span.last + 1)
    return Math.min(step, STEP_MAX)
  }

  /** Training went back: what was logged from `step` on is going to be logged anew, in `globs` if given. */
  rewind(step: number, globs: readonly string[] = ['*']): void {
    const names = [...this.#spans.keys()].filter(globMatcher(globs))
    for (const span of this.#separate(names)) {
      if (span.last < step) continue
      span.last = step - 1
      span.first = Math.min(span.first, step)
    }
  }
}

/** The span of `size` of its metrics: itself for all, else a new one in every call that has them. */
function partOf(span: Span, size: number): Span {
  if (size === span.size) return span
  const part = { ...span, size, calls: [...span.calls] }
  span.size -= size
  for (const spans of span.calls) spans.push(part)
  return part
}

const isTaken = (span: Span, step: number): boolean => span.first <= step && step <= span.last

/** The metrics have a value at `step`. */
export function take(spans: readonly Span[], step: number): void {
  for (const span of spans) {
    if (step > span.last) {
      if (span.last < span.first) span.first = step
      span.last = step
    } else if (step < span.first) {
      span.first = step
    }
  }
}

/** The step of a call that names none, which takes it; `current` is -1 before the first. */
export function nextStep(spans: readonly Span[], current: number): number {
  const begun = current > 0 ? current : 0
  let step = begun
  for (const span of spans) if (isTaken(span, step)) step = span.last + 1
  if (step !== begun) {
    for (const span of spans) if (isTaken(span, step)) step = lastOf(spans) + 1
    // After the last of all steps there is none: the value takes the place of another.
    if (step > STEP_MAX) step = STEP_MAX
  }
  take(spans, step)
  return step
}

const lastOf = (spans: readonly Span[]): number => spans.reduce((last, span) => Math.max(last, span.last), -1)
