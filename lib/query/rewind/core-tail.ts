/** Finds the metrics of one training step, in the calls that a cut would discard. Pure. */
import { greatest } from '../../base/extremes.ts'
import type { CallShape, Metric } from '../../state/model.ts'
import type { Logged } from './scan.ts'

interface Span {
  /** The places of its first and last calls. */
  first: number
  last: number
  /** Consecutive values of one step count once. */
  count: number
  step: number
}

/** The calls of one process, from some moment until it goes back. */
export class Tail {
  readonly #spans = new Map<CallShape, Span>()
  readonly #firstSteps = new Map<Metric, number>()
  /** The metric that was first to get a second step, and the place of that call. */
  #recurring: { metric: Metric; at: number } | null = null
  readonly #isSecond: ((metric: Metric, step: number) => boolean) | undefined
  #calls = 0

  /** @param isSecond Decides which value counts as the second, instead of the first one at another step.
   *   Everything before it is then needed. */
  constructor(isSecond?: (metric: Metric, step: number) => boolean) {
    this.#isSecond = isSecond
  }

  get recurs(): boolean {
    return this.#recurring !== null
  }

  get shapes(): CallShape[] {
    return [...this.#spans.keys()]
  }

  add({ shape, step }: Logged): void {
    const at = this.#calls++
    const span = this.#spans.get(shape) ?? { first: at, last: at, count: 1, step }
    this.#spans.set(shape, span)
    if (step !== span.step) span.count++
    Object.assign(span, { last: at, step })
    if (this.#recurring !== null) return
    for (const metric of shape.metrics) {
      const first = this.#firstSteps.get(metric) ?? step
      this.#firstSteps.set(metric, first)
      if (this.#isSecond?.(metric, step) ?? first !== step) this.#recurring ??= { metric, at }
    }
  }

  /**
   * The metrics between the first two values of the recurring one, and the most frequent metrics.
   *
   * @param isKnown Whether the metric was logged before this tail. One that was not, and begins after the
   *   recurring metric has ended, is of a later phase or a final test.
   */
  needed(isKnown: (metric: Metric) => boolean): Metric[] {
    const spans = new Map<Metric, Omit<Span, 'step'>>()
    for (const [{ metrics }, { first, last, count }] of this.#spans) {
      for (const metric of metrics) {
        const known = spans.get(metric) ?? { first, last, count: 0 }
        spans.set(metric, { ...known, last: Math.max(known.last, last), count: known.count + count })
      }
    }
    const { metric: recurring, at = Infinity } = this.#recurring ?? {}
    const period = recurring && spans.get(recurring)
    if (period === undefined) return [...spans.keys()]
    const phase = [...spans].filter(([metric, { first }]) => first <= period.last || isKnown(metric))
    const most = greatest(phase.map(([, { count }]) => count))
    const start = this.#isSecond === undefined ? period.first : 0
    const isBetween = ({ first }: Omit<Span, 'step'>): boolean => start <= first && first < at
    return phase.filter(([, span]) => isBetween(span) || span.count === most).map(([metric]) => metric)
  }
}
