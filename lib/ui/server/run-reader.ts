/** The charts, heatmaps and step clock of one run. Each is read on demand and then only where it changes. */
import assert from 'node:assert/strict'
import { endsWithin, monotonicMs } from '../../base/clock.ts'
import { AT } from '../../query/charts/core-buckets.ts'
import { ALL_STEPS, type StepRange } from '../../query/core-ranges.ts'
import { seriesOf } from '../../query/core-series-names.ts'
import type { History } from '../../query/history.ts'
import { roleOf } from '../../state/membership/roles.ts'
import type { Member } from '../../state/model.ts'
import { columnOf, type Chart } from '../model/core-chart.ts'
import { StepClock } from '../model/core-clock.ts'
import type { ExactX } from '../model/core-exact-x.ts'
import type { RankMap } from '../model/core-frame.ts'
import {
  coarsened, metricExtents, refined, stepExtents, timeExtents, type Extents, type LogScale,
} from '../model/core-log-x.ts'
import type { Reached } from '../model/core-progress.ts'
import type { Basis } from '../model/core-rank-map.ts'
import type { Columns, Cut } from '../model/core-series.ts'
import { CLOCK_BUCKETS, PRELOADED_BUCKETS, PRELOADED_METRICS_MAX } from '../limits.ts'
import { AbandonedView } from './abandoned-view.ts'
import { AxisView } from './axis-view.ts'
import { isExact, leadOf, ProgressView } from './progress.ts'
import type { RunFollower } from './run-follower.ts'
import { RunViews } from './run-views.ts'
import { StepView } from './step-view.ts'
import type { AbandonedAsked, RankValue, SeriesAsked } from '../types.ts'
import { ChartView, isOfSystem, MapView, type ChartSpec } from './views.ts'

/** How one chart of a request is answered. */
interface Plan {
  /** The requested range in the metric's own steps. */
  steps: StepRange
  /** All steps, merged over ranks. */
  whole: ChartView
  /** Finer buckets or a single rank. Null: `whole` is enough, or has not been read yet. */
  detail: ChartView | null
}

/** The step that the first of some ranks had reached at a time; null if it is unknown. */
export type ReachedBy = (role: string, ranks: readonly number[], time: number) => Reached | null

export class RunReader {
  /** Whether charts include the rows that still wait for ranks, because nothing will close them. */
  includesOpenRows = false
  readonly #views: RunViews
  /** Buckets per chart, for the charts that a replay fills in advance. */
  readonly #preloaded = new Map<string, number>()
  #lead: ChartView | null = null
  #clock = { of: null as Chart['buckets'] | null, clock: new StepClock() }

  constructor(follower: RunFollower) {
    this.#views = new RunViews(follower, (history) => this.#preload(history))
  }

  /** Whether the whole ledger has been read at least once. */
  get isCaughtUp(): boolean {
    return this.#views.isCaughtUp
  }

  /** When each process started, by instance: ms since the epoch. It waits at most `ms` for the ledger. */
  async starts(ms: number): Promise<Map<string, number>> {
    await endsWithin(ms, this.#views.update(() => []))
    const members = this.#views.history?.members.list ?? []
    return new Map(members.map(({ instance, started }) => [instance, started]))
  }

  /** Maps steps to times, for console lines and system metrics. `isPart`: it took longer than `ms`. */
  async clock(ms: number): Promise<{ clock: StepClock; isPart: boolean }> {
    const isDone = await endsWithin(ms, this.#views.update((history) => this.#clockViews(history)))
    return { clock: this.#currentClock(), isPart: !isDone }
  }

  /**
   * `isPart`: it took longer than `ms`, and some steps are unknown.
   *
   * @param hasGoneBack Otherwise the step clock estimates the steps of a large run better than samples do.
   */
  async progress(ms: number, hasGoneBack: boolean): Promise<{ reachedBy: ReachedBy; isPart: boolean }> {
    const views = new Map<string, ProgressView>()
    const isDone = await endsWithin(ms, this.#views.update((history) => {
      for (const role of history.members.roles.keys()) {
        const name = leadOf(history, role)
        if (name === null || !(hasGoneBack || isExact(history, name))) continue
        views.set(role, this.#views.view(JSON.stringify(['progress', name]), () => new ProgressView(name)))
      }
      return [...views.values()]
    }))
    const reachedBy: ReachedBy = (role, ranks, time) => {
      const [view, { history }] = [views.get(role), this.#views]
      return view?.isCurrent === true && history !== null ? view.reachedBy(history, role, ranks, time) : null
    }
    return { reachedBy, isPart: !isDone }
  }

  async rankValues(metric: string, steps: StepRange): Promise<RankValue[]> {
    const view = (): StepView =>
      this.#views.view(JSON.stringify(['step', metric, steps]), () => new StepView(metric, steps))
    await this.#views.update(() => [view()])
    return view().values
  }

  /** One cut per metric. After `ms` it returns what it has, with `isPart`. */
  async cuts(asked: SeriesAsked, ms: number): Promise<{ cuts: Cut[]; isPart: boolean }> {
    const { cuts, isPart } = await this.#read(asked, ms)
    return { cuts: cuts.map((cut, at) => this.#shown(asked.metrics[at] ?? '', cut)), isPart }
  }

  /**
   * Like `cuts`, for a logarithmic x axis.
   *
   * @param startedAt The origin of the time axis, in ms since the epoch.
   */
  async logCuts(
    asked: SeriesAsked, startedAt: number | null, ms: number,
  ): Promise<{ cuts: Cut[]; isPart: boolean }> {
    const { metrics, x, logX, xMin = 0, most } = asked
    const deadline = monotonicMs() + ms
    let isPart = false
    const load = async (name: string, rank: number | null, scale: LogScale): Promise<Cut> => {
      // Past the deadline, it still gets the cached buckets, so a slow update does not coarsen a live chart.
      const read = async (steps?: StepRange): Promise<Cut> => {
        const left = Math.max(0, deadline - monotonicMs())
        const answer = await this.#read({ ...asked, metrics: [name], rank }, left, steps)
        isPart ||= answer.isPart
        assert(answer.cuts[0] !== undefined)
        return answer.cuts[0]
      }
      return refined(await read(), scale, read)
    }
    const axis =
      x === undefined ? null : this.#shown(x, await load(x, null, { extentsOf: (own) => own, xMin, most }))
    // A chart whose declared axis has no values uses the step.
    const by = axis !== null && axis.columns.step.length > 0 ? axis.columns : null
    const cuts = metrics.map(async (name) => {
      if (axis !== null && name === x && asked.rank === null) return { ...axis, width: 1 }
      const extentsOf = (own: Columns): Extents => {
        if (by === null && logX === 'time') return timeExtents(own, startedAt ?? own.time[0] ?? 0)
        const columns = isOfSystem(name) ? this.#withTrainingSteps(own) : own
        return by === null ? stepExtents(columns) : metricExtents(columns, by)
      }
      const scale = { extentsOf, xMin, most }
      const { columns, width } = await load(name, asked.rank, scale)
      // On other axes, many steps can share an x, such as those of an epoch. They must not become one point.
      const widthMax = by === null && logX === 'step' && width > 1 ? Infinity : width
      return this.#shown(name, coarsened(columns, scale, widthMax))
    })
    return { cuts: await Promise.all(cuts), isPart }
  }

  /** One cut per metric, in its own steps. `part` narrows those that were asked for. */
  async #read(asked: SeriesAsked, ms: number, part?: StepRange): Promise<{ cuts: Cut[]; isPart: boolean }> {
    const { metrics, most, rank } = asked
    const isDone = await endsWithin(ms, this.#views.update((history) => {
      const clock = metrics.some(isOfSystem) ? this.#clockViews(history) : []
      const plans = metrics.map((name) => this.#plan(name, asked, part))
      return [...clock, ...plans.flatMap(({ whole, detail }) => detail === null ? [whole] : [whole, detail])]
    }))
    const cuts = metrics.map((name) => {
      const { steps, whole, detail } = this.#plan(name, asked, part)
      const hasDetail = detail !== null && (rank !== null || detail.chart.buckets.length > 0)
      const { chart } = hasDetail || detail?.isCurrent === true ? detail : whole
      return chart.cut(steps, most)
    })
    return { cuts, isPart: !isDone }
  }

  /**
   * The exact values of x axes at some steps. After `ms` it returns those that it has, with `isPart`.
   *
   * @param wanted The steps, by the metric of the axis.
   * @param asked The request that the steps are from. Its charts of the axes tell most values.
   */
  async axisValues(
    wanted: ReadonlyMap<string, readonly number[]>, asked: SeriesAsked, ms: number,
  ): Promise<{ values: Map<string, ExactX>; isPart: boolean }> {
    const values = new Map<string, ExactX>()
    const viewOf = (name: string): AxisView =>
      this.#views.view(JSON.stringify(['axis', name]), () => new AxisView(name))
    const lookUp = (): (ChartView | AxisView)[] => [...wanted].flatMap(([name, steps]) => {
      const { whole, detail } = this.#plan(name, { ...asked, rank: null })
      values.set(name, viewOf(name).lookUp(steps, whole, detail))
      return [whole, viewOf(name)]
    })
    for (const name of wanted.keys()) viewOf(name).trim()
    const isKnown = lookUp().every(({ isCurrent }) => isCurrent)
    return { values, isPart: !isKnown && !(await endsWithin(ms, this.#views.update(lookUp))) }
  }

  /** One cut for each metric and branch. After `ms` it returns what it has, with `isPart`. */
  async abandoned(
    { metrics, from, to, most }: AbandonedAsked, ms: number,
  ): Promise<{ cuts: (Cut & { metric: string; branch: number })[]; isPart: boolean }> {
    const steps: StepRange = [Math.max(0, Math.floor(from)), Math.floor(to)]
    const views = (): AbandonedView[] =>
      metrics
        .filter((name) => !isOfSystem(name))
        .map((name) =>
          this.#views.view(
            JSON.stringify(['abandoned', name, steps, most]),
            () => new AbandonedView(name, steps, most),
          ),
        )
    const isDone = await endsWithin(ms, this.#views.update(views))
    const cuts = views().flatMap(({ name: metric, charts }) =>
      [...charts].map(([branch, chart]) => ({ metric, branch, ...chart.cut(steps, most) })))
    return { cuts: cuts.filter(({ columns }) => columns.step.length > 0), isPart: !isDone }
  }

  async map(metric: string, basis: Basis): Promise<RankMap> {
    const key = JSON.stringify(['map', metric, basis])
    const view = (): MapView => this.#views.view(key, () => new MapView(metric, basis))
    await this.#views.update(() => [view()])
    return view().builder.map(metric)
  }

  #plan(name: string, { from, to, most, rank }: SeriesAsked, part = ALL_STEPS): Plan {
    const whole = this.#whole(name, most)
    const [first, last] = isOfSystem(name) ? this.#inSeconds(whole.chart, [from, to]) : [from, to]
    const steps: StepRange = [Math.max(part[0], Math.floor(first)), Math.min(part[1], Math.floor(last))]
    const isWhole = steps[0] === 0 && steps[1] === Infinity
    const isEnough = isWhole || !whole.isCurrent || !this.isCaughtUp || whole.chart.resolves(steps, most)
    if (steps[0] > steps[1] || (rank === null && isEnough)) return { steps, whole, detail: null }
    const sealedOnly = rank === null && whole.spec.sealedOnly
    const detail = this.#chart(name, { steps, buckets: most, rank, sealedOnly })
    return { steps, whole, detail }
  }

  #whole(name: string, most: number): ChartView {
    const preloaded = this.#preloaded.get(name) ?? 0
    const buckets = Math.max(most, preloaded)
    // Rows of system metrics are sealed only when the run ends.
    const sealedOnly = !isOfSystem(name) && !this.includesOpenRows
    const spec = { steps: ALL_STEPS, buckets, rank: null, sealedOnly }
    return this.#chart(name, spec, preloaded >= most)
  }

  #chart(name: string, spec: ChartSpec, isKept = false): ChartView {
    return this.#views.view(JSON.stringify([name, spec]), () => new ChartView(name, spec), isKept)
  }

  #preload(history: History): ChartView[] {
    const { metrics, systems } = history
    const all = [...metrics.list, ...systems.list.filter(({ name }) => !name.startsWith('sys/rank/'))]
    const [most, total] = PRELOADED_BUCKETS
    const names = all.slice(0, PRELOADED_METRICS_MAX).map((metric) => seriesOf(metrics, metric))
    const buckets = Math.min(most, Math.floor(total / names.length))
    for (const name of names) if (!this.#preloaded.has(name)) this.#preloaded.set(name, buckets)
    return names.map((name) => this.#whole(name, 0))
  }

  /** The metric with the highest step, of the first role to log. Pool workers are at different steps. */
  #clockViews(history: History): ChartView[] {
    const { list } = history.members
    const hasLogged = (one: Member): boolean => one.launch !== null && one.unpack().highest >= 0
    const member = list.find((one) => hasLogged(one) && one.unpack().origin.pool !== true)
      ?? list.find(hasLogged)
    const name = leadOf(history, member === undefined ? null : roleOf(member.unpack().origin))
    if (name === null) return []
    const spec = { steps: ALL_STEPS, buckets: CLOCK_BUCKETS, rank: null, sealedOnly: false }
    // Without derived files, a chart of its own would cost another replay.
    this.#lead = this.#preloaded.has(name) ? this.#whole(name, 0) : this.#chart(name, spec)
    return [this.#lead]
  }

  #currentClock(): StepClock {
    const buckets = this.#lead?.chart.buckets ?? null
    if (buckets !== null && buckets !== this.#clock.of) {
      const both = (first: number, last: number): number[] => {
        const lasts = columnOf(buckets, last)
        return [...columnOf(buckets, first)].flatMap((one, place) => [one, lasts[place]!])
      }
      const clock = new StepClock(both(AT.firstStep, AT.lastStep), both(AT.firstTime, AT.lastTime))
      this.#clock = { of: buckets, clock }
    }
    return this.#clock.clock
  }

  /** The steps of a system metric that were sampled during these training steps. */
  #inSeconds({ buckets }: Chart, [from, to]: StepRange): StepRange {
    if (buckets.length === 0) return ALL_STEPS
    const began = buckets[AT.firstTime]! - 1000 * buckets[AT.firstStep]!
    const secondAt = (step: number): number => (this.#currentClock().timeAt(step) - began) / 1000
    return [from > 0 ? secondAt(from) : 0, to < Infinity ? secondAt(to) : to]
  }

  #shown(name: string, cut: Cut): Cut {
    return isOfSystem(name) ? this.#onTrainingSteps(cut) : cut
  }

  #withTrainingSteps(columns: Columns): Columns {
    const clock = this.#currentClock()
    const stepAt = (time: number): number => clock.stepAt(time)
    return { ...columns, step: columns.time.map(stepAt), lastStep: columns.lastTime.map(stepAt) }
  }

  /** A system metric has nodes instead of ranks, and NaN only means that a sensor has no reading. */
  #onTrainingSteps({ width, columns }: Cut): Cut {
    const hasValue = (_: number, place: number): boolean => !Number.isNaN(columns.value[place])
    const all = Object.entries(columns).map(([name, column]) => [name, column.filter(hasValue)])
    const shown = this.#withTrainingSteps(Object.fromEntries(all) as Columns)
    for (const name of ['minRank', 'maxRank'] as const) shown[name].fill(-1)
    for (const name of ['count', 'expected'] as const) shown[name].fill(1)
    shown.odd.fill(0)
    return { width, columns: shown }
  }
}
