/** The charts of the values of one metric that rewinds and restarts have replaced. */
import type { Ledger } from '../../ledger/index.ts'
import { orderOf } from '../../query/core-order.ts'
import type { StepRange } from '../../query/core-ranges.ts'
import { withMerged } from '../../query/core-repeats.ts'
import { rowBuckets } from '../../query/charts/core-row-buckets.ts'
import type { History } from '../../query/history.ts'
import { abandonedIn } from '../../query/rewind/core-branches.ts'
import { rowPlanOf } from '../../query/tables/tables.ts'
import type { Metric } from '../../state/model.ts'
import { Chart } from '../model/core-chart.ts'
import { onAggregatorClock, readWindow } from './points.ts'
import { View } from './views.ts'

export class AbandonedView extends View {
  /** By branch. */
  readonly charts = new Map<number, Chart>()
  readonly #most: number

  constructor(name: string, steps: StepRange, most: number) {
    super(name, steps)
    this.#most = most
  }

  override *refresh(ledger: Ledger, history: History, metric: Metric): Generator<void, void> {
    const from = this.#sharedBoundary()
    const window = yield* readWindow(
      ledger,
      history,
      [metric],
      [Math.max(from, this.steps[0]), this.steps[1]],
    )
    const { order, branches } = abandonedIn(
      orderOf(window.recordsOf(metric)),
      metric.family,
      history.timeline,
    )
    const [merged, { expected }] = [
      withMerged(order, metric, history, true),
      rowPlanOf(history, metric, order),
    ]
    const rows = Map.groupBy(branches.keys(), (row) => branches[row] ?? 0)
    for (const branch of new Set([...this.charts.keys(), ...rows.keys()])) {
      const chart = this.charts.get(branch) ?? new Chart(this.#most)
      const buckets = rowBuckets(
        metric,
        history.metrics.viewOf(metric),
        merged,
        expected,
        rows.get(branch) ?? [],
      )
      chart.replace(from, onAggregatorClock(buckets, history), 1)
      this.charts.set(branch, chart)
    }
    this.staleFrom = window.next
  }

  /** The highest step from which all charts can be replaced. */
  #sharedBoundary(): number {
    for (let from = this.staleFrom; ;) {
      const start = from
      for (const chart of this.charts.values()) from = chart.boundary(from)
      if (from === start) return from
    }
  }
}
