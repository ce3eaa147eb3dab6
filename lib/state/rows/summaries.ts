/**
 * Keeps the best row and the aggregate of metrics as rows close, and tracks those for which they, or the last
 * row, are unknown because closed rows have changed. Pure.
 *
 * The aggregator recomputes them from the ledger (query/summaries.ts) and stores the result in a `summary`
 * note, so that a replay arrives at the same status.
 */
import { mapValues, withRow, type Aggregate } from './aggregates.ts'
import { betterOf } from './best.ts'
import type { Merge } from './merge.ts'
import { keepsValues, valueOf } from './mesh.ts'
import { reduce, type View } from './reduce.ts'
import type { Metrics } from '../metrics.ts'
import type { Family, Member, Metric } from '../model.ts'
import { amendNewest } from './newest.ts'
import { isCutAt } from '../rewinds/cuts.ts'
import type { Summary, SummaryBody } from '../types.ts'

export class Summaries {
  /** With the ledger position of the last change. */
  readonly stale = new Map<Metric, number>()
  /** Of the metrics that have summary kinds. That of a stale one is outdated. */
  readonly aggregates = new Map<Metric, Aggregate>()
  /** The view that each of those was computed with. */
  private readonly views = new Map<Metric, View>()
  /** The rows that have closed since a metric became stale. A summary has those up to its position. */
  private readonly closedSince = new Map<Metric, { pos: number; step: number; value: number }[]>()

  /** The ledger position of the entry that is being applied. */
  pos = 0
  private readonly metrics: Metrics

  constructor(metrics: Metrics) {
    this.metrics = metrics
  }

  /** Whether all of its rows are needed, and not only the last one. */
  needsRows(metric: Metric): boolean {
    return this.metrics.bestOf(metric) !== null || this.metrics.summaryKindsOf(metric).length > 0
  }

  /** Those of a family that need their rows; asked once for many steps. */
  wantedIn(family: Family): Metric[] {
    const { hasBests, hasSummaryKinds } = this.metrics
    return hasBests || hasSummaryKinds ? family.metrics.filter((metric) => this.needsRows(metric)) : []
  }

  /** Call it before the rows close. */
  closing(wanted: readonly Metric[], step: number, merge: Merge): void {
    const { metrics } = this
    for (const metric of wanted) {
      if (metric.family.sealed.has(step)) continue
      const [sample, view, how] = [merge.column(metric, step), metrics.viewOf(metric), metrics.bestOf(metric)]
      const value = sample.n === 0 ? null : valueOf(sample, reduce(sample), view)
      if (how !== null) metric.best = betterOf(metric.best, step, value, how)
      if (value === null || metrics.summaryKindsOf(metric).length === 0) continue
      this.views.set(metric, view)
      if (this.stale.has(metric)) this.closedSince.get(metric)?.push({ pos: this.pos, step, value })
      else this.aggregates.set(metric, withRow(this.aggregates.get(metric) ?? null, step, value))
    }
  }

  /** An aggregate covers the rows from before its declaration too, as in wandb. */
  redefined(all: readonly Metric[]): void {
    const { metrics, views } = this
    for (const metric of metrics.hasSummaryKinds ? all : []) {
      if (metrics.summaryKindsOf(metric).length === 0) {
        this.aggregates.delete(metric)
        views.delete(metric)
      } else if (metric.family.sealed.top >= 0) {
        if (!keepsValues(views.get(metric) ?? null, metrics.viewOf(metric))) this.changed(metric)
        views.set(metric, metrics.viewOf(metric))
      }
    }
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
    else if (displaces || this.stale.has(metric) || this.needsRows(metric)) this.changed(metric)
    if (displaces) metric.newest = null
    amendNewest(metric, step, member, value, weight)
  }

  /** Closed rows from `step` on may have changed or vanished. */
  rewound({ metrics }: Family, step: number): void {
    for (const metric of metrics) {
      if ((metric.newest?.step ?? -1) >= step) metric.newest = null
      if (metric.shown || this.needsRows(metric)) this.changed(metric)
    }
  }

  /** From here on, `metric.best` is the best of the rows that close after this change. */
  changed(metric: Metric): void {
    metric.best = null
    metric.isBestKnown = false
    this.stale.set(metric, this.pos)
    if (this.metrics.summaryKindsOf(metric).length > 0) this.closedSince.set(metric, [])
  }

  /** A summary of a metric that has changed again since it was read is ignored. */
  apply({ pos, metrics: summaries }: SummaryBody, members: readonly Member[]): void {
    const { metrics } = this
    for (const { metric: id, best, last, aggregate } of summaries) {
      const metric = metrics.list[id]
      if (metric === undefined || (this.stale.get(metric) ?? Infinity) > pos) continue
      this.stale.delete(metric)
      metric.isBestKnown = true
      this.restoreAggregate(metric, aggregate, pos)
      const how = metrics.bestOf(metric)
      if (best !== null && how !== null) metric.best = betterOf(metric.best, best.step, best.value, how)
      if (last === null || last.step < (metric.newest?.step ?? -1)) continue
      metric.newest = null
      for (const [member, value, weight] of last.points) {
        amendNewest(metric, last.step, members[member]!, Number(value), Number(weight))
      }
    }
  }

  private restoreAggregate(metric: Metric, stored: Summary['aggregate'], pos: number): void {
    const later = this.closedSince.get(metric)?.filter((row) => row.pos > pos) ?? []
    this.closedSince.delete(metric)
    const aggregate = later.reduce<Aggregate | null>(
      (all, { step, value }) => withRow(all, step, value),
      stored === undefined ? null : mapValues(stored, Number),
    )
    if (aggregate === null) this.aggregates.delete(metric)
    else this.aggregates.set(metric, aggregate)
  }
}
