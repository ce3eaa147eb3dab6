/** What the server keeps of a run between requests, and how each part is brought up to date. */
import { least } from '../../base/extremes.ts'
import type { Ledger } from '../../ledger/index.ts'
import { ALL_STEPS, clipped, type StepRange } from '../../query/core-ranges.ts'
import type { History } from '../../query/history.ts'
import { readOverviews } from '../../query/charts/overview.ts'
import type { Metric } from '../../state/model.ts'
import { bucketsOf, Chart } from '../model/core-chart.ts'
import { RankMapBuilder, type Basis } from '../model/core-rank-map.ts'
import { MAP_COLUMNS_MAX, MAP_POINTS_MAX, MAP_SAMPLED_COLUMNS } from '../limits.ts'
import { addToMap, extentOf, rankBuckets, readWindow } from './points.ts'

/** Node agents sample these metrics. Their steps are seconds. */
export const isOfSystem = (name: string): boolean => name.startsWith('sys/')

/** Resolves a chart name, which is a metric name or `<metric>/role/<role>`. */
export function metricOf({ metrics, systems }: History, name: string): Metric | undefined {
  const [, base = '', role = ''] = /^(.*)\/role\/(.*)$/s.exec(name) ?? []
  return metrics.get(name) ?? systems.get(name) ?? metrics.get(base, role)
}

export abstract class View {
  readonly name: string
  readonly steps: StepRange
  /** The lowest step that must be read again. Infinity: the view is current. */
  staleFrom: number
  /** The lowest step whose row was left out because it still waited for ranks. */
  openFrom = Infinity
  /** When it was last needed, by the monotonic clock (ms). */
  usedAt = 0

  constructor(name: string, steps: StepRange) {
    this.name = name
    this.steps = steps
    this.staleFrom = steps[0]
  }

  get isCurrent(): boolean {
    return this.staleFrom === Infinity
  }

  /** For a view that shares no reading with others. */
  refresh?(ledger: Ledger, history: History, metric: Metric): Generator<void, void>

  /** Call it when the ledger has grown. */
  invalidate(changed: readonly StepRange[]): void {
    this.staleFrom = Math.min(this.staleFrom, this.openFrom, clipped(changed, this.steps)[0]?.[0] ?? Infinity)
  }
}

export interface ChartSpec {
  steps: StepRange
  buckets: number
  /** Null: merged over ranks. */
  rank: number | null
  /** Leaves out the rows that still wait for ranks. */
  sealedOnly: boolean
}

export class ChartView extends View {
  readonly spec: ChartSpec
  readonly chart: Chart

  constructor(name: string, spec: ChartSpec) {
    super(name, spec.steps)
    this.spec = spec
    this.chart = new Chart(spec.buckets)
  }
}

export class MapView extends View {
  readonly builder: RankMapBuilder

  constructor(name: string, basis: Basis) {
    super(name, ALL_STEPS)
    this.builder = new RankMapBuilder(MAP_COLUMNS_MAX, basis)
  }
}

interface Stale {
  view: ChartView
  metric: Metric
}

/** Updates merged charts completely, and rank curves and heatmaps by one window. It yields to pause. */
export function* refresh(ledger: Ledger, history: History, views: Iterable<View>): Generator<void, void> {
  const bySpec = new Map<string, Stale[]>()
  for (const view of views) {
    if (view.isCurrent) continue
    const metric = metricOf(history, view.name)
    if (metric === undefined) view.staleFrom = Infinity
    else if (view.refresh !== undefined) yield* view.refresh(ledger, history, metric)
    else if (view instanceof MapView) yield* refreshMap(ledger, history, view, metric)
    else if (view instanceof ChartView) {
      const key = JSON.stringify(view.spec)
      bySpec.set(key, [...(bySpec.get(key) ?? []), { view, metric }])
    }
  }
  for (const stale of bySpec.values()) {
    for (const group of sharingReads(history, stale)) yield* refreshCharts(ledger, history, group)
  }
}

/** Charts share a read unless that more than doubles the steps of one, as for metrics on different axes. */
function sharingReads(history: History, stale: readonly Stale[]): Stale[][] {
  const groups: Stale[][] = []
  for (const one of stale.toSorted((a, b) => a.view.staleFrom - b.view.staleFrom)) {
    const { staleFrom } = one.view
    const group = groups.at(-1) ?? []
    const extra = staleFrom - (group[0]?.view.staleFrom ?? -Infinity)
    if (extra === 0 || extra < extentOf(history, one.metric).last - staleFrom) group.push(one)
    else groups.push([one])
  }
  return groups
}

/** The highest step from which all of these charts can be replaced. */
function sharedStart(group: readonly Stale[]): number {
  for (let from = group[0]!.view.staleFrom; ;) {
    const lower = least(group.map(({ view }) => view.chart.boundary(from)))
    if (lower === from) return from
    from = lower
  }
}

function* refreshCharts(ledger: Ledger, history: History, group: readonly Stale[]): Generator<void, void> {
  const {
    steps: [first, last],
    buckets,
    rank,
    sealedOnly,
  } = group[0]!.view.spec
  const from = sharedStart(group)
  const steps: StepRange = [Math.max(first, from), last]
  const metrics = [...new Set(group.map(({ metric }) => metric))]
  if (rank === null) {
    const overviews = yield* readOverviews(ledger, history, metrics, { steps, buckets, sealedOnly })
    for (const { view, metric } of group) {
      const overview = overviews[metrics.indexOf(metric)]!
      view.chart.replace(from, bucketsOf(overview), overview.width)
      view.openFrom = sealedOnly ? overview.openFrom : Infinity
      view.staleFrom = Infinity
    }
    return
  }
  const window = yield* readWindow(ledger, history, metrics, steps)
  for (const { view, metric } of group) {
    view.chart.replace(from, rankBuckets(history, metric, window.orderOf(metric), rank), 1)
    view.staleFrom = window.next
    yield
  }
}

/** Beyond MAP_POINTS_MAX points, each column is computed from its first steps only. */
function* refreshMap(ledger: Ledger, history: History, view: MapView, metric: Metric): Generator<void, void> {
  const { builder } = view
  const { first, last, records } = extentOf(history, metric)
  const isSampled = records > MAP_POINTS_MAX && last < Infinity
  const from = builder.dropFrom(view.staleFrom)
  if (!isSampled) {
    const window = yield* readWindow(ledger, history, [metric], [from, Infinity])
    addToMap(builder, metric, window.orderOf(metric))
    view.staleFrom = window.next
    return
  }
  builder.widenTo((last - first + 1) / MAP_SAMPLED_COLUMNS)
  const { width } = builder
  const start = Math.max(first, from)
  const column = Math.floor(start / width) * width
  const end = Math.min(
    column + width,
    Math.max(first, column) + Math.ceil((width * MAP_POINTS_MAX) / records),
  )
  const window = start < end ? yield* readWindow(ledger, history, [metric], [start, end - 1]) : null
  if (window !== null) addToMap(builder, metric, window.orderOf(metric))
  view.staleFrom = Math.min(window?.next ?? Infinity, column + width > last ? Infinity : column + width)
}
