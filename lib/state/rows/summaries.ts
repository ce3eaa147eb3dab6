/**
 * Tracks the metrics whose last or best row is unknown because closed rows have changed. Pure.
 *
 * The aggregator recomputes them from the ledger (query/summaries.ts) and stores the result in a `summary`
 * note, so that a replay arrives at the same status.
 */
import { betterOf } from './best.ts'
import type { Metrics } from '../metrics.ts'
import type { Family, Member, Metric } from '../model.ts'
import { amendNewest } from './newest.ts'
import { isCutAt } from '../rewinds/cuts.ts'
import type { SummaryBody } from '../types.ts'

export class Summaries {
  /** With the ledger position of the last change. */
  readonly stale = new Map<Metric, number>()

  /** The ledger position of the entry that is being applied. */
  pos = 0
  private readonly metrics: Metrics

  constructor(metrics: Metrics) {
    this.metrics = metrics
  }

  /** A late value changes a closed row. */
  amended(metric: Metric, step: number, member: Member, value: number, weight: number): void {
    const {
      newest,
      family: { cuts },
    } = metric
    const launch = member.launch!
    // Values that are in the last row already may have to leave it.
    const displaces =
      newest?.step === step &&
      ((launch.kind !== 'pool' && newest.launch !== launch) || isCutAt(cuts, member, step))
    if (launch.kind === 'legacy' && !this.stale.has(metric)) metric.isBestKnown = false
    else if (displaces || this.stale.has(metric) || this.metrics.bestOf(metric) !== null) this.changed(metric)
    if (displaces) metric.newest = null
    amendNewest(metric, step, member, value, weight)
  }

  /** Closed rows from `step` on may have changed or vanished. */
  rewound({ metrics }: Family, step: number): void {
    for (const metric of metrics) {
      if ((metric.newest?.step ?? -1) >= step) metric.newest = null
      if (metric.shown || this.metrics.bestOf(metric) !== null) this.changed(metric)
    }
  }

  /** From here on, `metric.best` is the best of the rows that close after this change. */
  private changed(metric: Metric): void {
    metric.best = null
    metric.isBestKnown = false
    this.stale.set(metric, this.pos)
  }

  /** A summary of a metric that has changed again since it was read is ignored. */
  apply({ pos, metrics: summaries }: SummaryBody, members: readonly Member[]): void {
    const { metrics } = this
    for (const { metric: id, best, last } of summaries) {
      const metric = metrics.list[id]
      if (metric === undefined || (this.stale.get(metric) ?? Infinity) > pos) continue
      this.stale.delete(metric)
      metric.isBestKnown = true
      const how = metrics.bestOf(metric)
      if (best !== null && how !== null) metric.best = betterOf(metric.best, best.step, best.value, how)
      if (last === null || last.step < (metric.newest?.step ?? -1)) continue
      metric.newest = null
      for (const [member, value, weight] of last.points) {
        amendNewest(metric, last.step, members[member]!, Number(value), Number(weight))
      }
    }
  }
}
