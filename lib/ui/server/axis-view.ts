/** The values of an x axis at single steps, where the buckets of its chart do not determine them. */
import type { Ledger } from '../../ledger/index.ts'
import { readValuesAt, type Lookup } from '../../query/charts/values-at.ts'
import { ALL_STEPS, lastAtMost, type StepRange } from '../../query/core-ranges.ts'
import type { History } from '../../query/history.ts'
import { AXIS_VALUES_CACHED } from '../limits.ts'
import { exactXOf, finiteOrNaN, xInBuckets, type ExactX } from '../model/core-exact-x.ts'
import { metricOf, View, type ChartView } from './views.ts'

export class AxisView extends View {
  readonly #values = new Map<number, number>()
  readonly #wanted = new Map<number, Omit<Lookup, 'metric'>>()

  constructor(name: string) {
    super(name, ALL_STEPS)
  }

  override get isCurrent(): boolean {
    return this.#wanted.size === 0
  }

  override invalidate(changed: readonly StepRange[]): void {
    // A row also gives its x to later steps.
    const first = changed[0]?.[0] ?? Infinity
    for (const step of this.#values.keys()) if (step >= first) this.#values.delete(step)
    for (const step of this.#wanted.keys()) if (step >= first) this.#wanted.delete(step)
  }

  /**
   * The x values that are known now. The next `readAxes` reads the others.
   *
   * @param whole The axis's chart of all steps.
   * @param detail Its finer chart, if the view is zoomed.
   */
  lookUp(steps: readonly number[], whole: ChartView, detail: ChartView | null): ExactX {
    if (!whole.isCurrent) return exactXOf(steps, (step) => this.#values.get(step))
    const coarse = whole.chart.cut(ALL_STEPS, Infinity).columns
    const fine = detail?.isCurrent === true ? detail.chart.cut(ALL_STEPS, Infinity).columns : null
    return exactXOf(steps, (step) => {
      const isZoomed = fine !== null && step >= (fine.step[0] ?? Infinity) && step <= (detail?.steps[1] ?? -1)
      const axis = isZoomed ? fine : coarse
      // Charts leave out the rows that wait for ranks, but the export takes its x from them too.
      const x = (step < whole.openFrom ? xInBuckets(axis, step) : undefined) ?? this.#values.get(step)
      if (x !== undefined) return x
      const at = lastAtMost(axis.step, step)
      const first = axis.step[at] ?? whole.openFrom
      const meanGap = ((axis.lastStep[at] ?? first) - first) / (axis.rows[at] ?? 1)
      const floor = axis.finite[at] === axis.rows[at] ? first : 0
      this.#wanted.set(step, { step, floor, reach: Math.max(1, Math.ceil(2 * meanGap)) })
      return undefined
    })
  }

  /** Call it before a request's first `lookUp`: each zoom adds values. */
  trim(): void {
    if (this.#values.size > AXIS_VALUES_CACHED) this.#values.clear()
  }

  /** Reads the missing values of all these views together. */
  static *readAxes(ledger: Ledger, history: History, views: readonly AxisView[]): Generator<void, void> {
    const lookups = views.flatMap((view) => {
      const metric = metricOf(history, view.name)
      if (metric !== undefined) return [...view.#wanted.values()].map((one) => ({ ...one, metric, view }))
      view.#wanted.clear()
      return []
    })
    const found = yield* readValuesAt(ledger, history, lookups)
    for (const one of lookups) {
      one.view.#values.set(one.step, finiteOrNaN(found.get(one)))
      one.view.#wanted.delete(one.step)
    }
  }
}
