/**
 * The rows that charts show. Charts say which metrics are on the screen; one request asks for all of them,
 * and again while a run goes on. What was drawn stays until its successor is there.
 */
import { effect, signal, type Signal } from '@preact/signals'
import { axisOf, metricOfAxis } from '../model/core-axis.ts'
import { LINE, type Sent } from '../model/core-frame.ts'
import type { View } from '../model/core-link.ts'
import { FIELDS } from '../model/core-series.ts'
import { loadOfSpan, type Load } from '../model/core-span.ts'
import type { RunLine, SeriesAsked } from '../types.ts'
import { chartedRun, client, news, NEWS_MS, outdatedCheck, view } from './store.ts'

/** Charts that come near the screen are asked for before they are on it. */
export const SIGHT = { rootMargin: '300px' }
/** A run that is still being read is asked for again after this (ms). */
const PART_MS = 250
/** Buckets of a chart: about two for each pixel of a chart of usual width; less where many runs share it. */
const BUCKETS = 800
const BUCKETS_OF_MANY = 300
const MANY = 10

export interface Shown {
  /** One per run, in the order of the runs. */
  runs: readonly Sent[]
  /** As `axisOf` names it. */
  axis: string
  /** The values of that axis, if it is a metric. */
  by: readonly Sent[]
  /** Its values before the steps in view, since the first rows in view may take their x from those. */
  earlier?: readonly Sent[]
  /** Of the rank that is looked at. */
  rank: Sent | null
  /** The abandoned branches of the metric and of its axis, if the view shows them. */
  abandoned?: readonly Sent[]
  /** True until all rows of the current view have arrived. Updates of live runs do not count. */
  isLoading: boolean
}

const NOTHING: Shown = { runs: [], axis: 'step', by: [], rank: null, isLoading: true }
type Asked = Omit<SeriesAsked, 'metrics' | 'rank'>

export class Rows {
  readonly ids: readonly string[]
  readonly #of = new Map<string, Signal<Shown>>()
  readonly #seen = new Map<string, number>()
  readonly #x: string
  readonly #isLogX: boolean
  readonly #stop: () => void
  /** Identifies the current view. Answers for another one are dropped. */
  #key = ''
  #isOutdated = (): boolean => false
  #requests = 0
  /** By metric: the number of the request that is shown. Answers can overtake each other. */
  readonly #answered = new Map<string, number>()
  #isClosed = false
  #timer: ReturnType<typeof setTimeout> | undefined

  /**
   * @param previous Its curves of the same runs stay on screen until the new ones arrive.
   * @param x The axis, if not the toolbar's.
   * @param isLogX Whether that axis is logarithmic.
   */
  constructor(ids: readonly string[], previous: Rows | null = null, x = '', isLogX = false) {
    this.#x = x
    this.#isLogX = isLogX
    this.ids = ids
    for (const [metric, shown] of previous === null ? [] : previous.#of) {
      const kept = shown.peek().runs.filter(({ run }) => ids.includes(run))
      this.#of.set(metric, signal({ ...shown.peek(), runs: kept, isLoading: true }))
    }
    this.#stop = effect(() => {
      const key = keyOf(view.value)
      const isFresh = news.value > 0 && this.#isOutdated()
      if (key !== this.#key) this.#markLoading()
      if (key !== this.#key || isFresh) this.soon()
      this.#key = key
    })
  }

  rows(metric: string): Signal<Shown> {
    let found = this.#of.get(metric)
    if (found === undefined) this.#of.set(metric, (found = signal(NOTHING)))
    return found
  }

  /** A chart came onto the screen, or left it. */
  show(metric: string, isSeen: boolean): void {
    const times = (this.#seen.get(metric) ?? 0) + (isSeen ? 1 : -1)
    if (times > 0) this.#seen.set(metric, times)
    else this.#seen.delete(metric)
    if (isSeen && times === 1) this.soon()
  }

  /** Several charts that come into sight are one request. */
  soon(ms = 30): void {
    clearTimeout(this.#timer)
    if (this.#isClosed) return
    this.#timer = setTimeout(() => void Promise.all([this.#load(false), this.#load(true)]), ms)
  }

  close(): void {
    this.#isClosed = true
    this.#stop()
    clearTimeout(this.#timer)
  }

  #markLoading(): void {
    for (const shown of this.#of.values()) {
      if (!shown.peek().isLoading) shown.value = { ...shown.peek(), isLoading: true }
    }
  }

  /** @param isOnSpan Whether to load the charts on the axis of `View.span`, or all others. */
  async #load(isOnSpan: boolean): Promise<void> {
    const now = view.peek()
    const { from, to, rank } = now
    const x = this.#x || now.x
    const span = from === null ? null : now.span
    const lines = this.ids.flatMap((id) => chartedRun(id) ?? [])
    const seen = [...this.#seen.keys()].map((metric) => [metric, axisOf(x, metric, lines)] as const)
    const axes = new Map(seen.filter(([, axis]) => (axis === span?.[0]) === isOnSpan))
    const metrics = [...axes.keys()]
    if (metrics.length === 0) return
    const request = ++this.#requests
    this.#isOutdated = outdatedCheck(this.ids)
    const key = keyOf(now)
    const by = [...new Set([...axes.values()].flatMap((axis) => metricOfAxis(axis) ?? []))]
    const asked: Asked = {
      from: from === null ? 0 : Math.floor(from),
      to: to === null ? Infinity : Math.ceil(to),
      most: this.ids.length > MANY ? BUCKETS_OF_MANY : BUCKETS,
      ...(this.#isLogX && {
        logX: [...axes.values()].every((axis) => axis === 'time') ? 'time' : 'step',
        xMin: isOnSpan ? Math.max(0, span?.[1] ?? 0) : 0,
      }),
    }
    const isMany = this.ids.length > 1
    const hasTimes = [...axes.values()].includes('time') || lines.some(({ restarts }) => restarts)
    const fields = isMany ? [...LINE, ...(hasTimes ? ['time', 'lastTime'] : [])] : FIELDS
    const load = isOnSpan ? await loadOfSpan(seriesOf, span!, lines, metrics, asked.most) : seriesOf
    const answer = await loadCharts(load, this.ids, axes, asked, null, fields)
    const before = { from: 0, to: asked.from - 1, most: asked.most }
    const earlier =
      by.length > 0 && asked.from > 0 && !isOnSpan ? await seriesOf(this.ids, by, before, null, fields) : null
    const isAlone = rank !== null && !isMany && !client.isSaved
    const its = isAlone ? await loadCharts(load, this.ids, axes, asked, rank, fields) : null
    const rewound = lines.filter((run) => now.showsAbandoned && mayHaveAbandoned(run)).map(({ id }) => id)
    const abandoned = await abandonedOf(rewound, [...new Set([...metrics, ...by])], asked)
    // Somebody has zoomed on meanwhile: the next answer is on its way.
    if (key !== this.#key) return
    const isPart = [answer, its, earlier, abandoned].some((one) => one?.isPart)
    if (isPart) this.soon(answer.isLost ? NEWS_MS : PART_MS)
    if (answer.isLost) return
    const of = (name: string | null, all: readonly Sent[]): Sent[] =>
      all.filter(({ metric }) => metric === name)
    for (const [metric, axis] of axes) {
      if (request < (this.#answered.get(metric) ?? 0)) continue
      this.#answered.set(metric, request)
      const shown = this.rows(metric)
      const series = answer.byAxis.get(metricOfAxis(axis)) ?? []
      const alone = its?.byAxis.get(metricOfAxis(axis))?.find((one) => one.metric === metric) ?? null
      shown.value = {
        runs: of(metric, series),
        axis,
        by: of(metricOfAxis(axis), series),
        earlier: of(metricOfAxis(axis), earlier?.series ?? []),
        rank: alone?.length === 0 ? null : alone,
        abandoned: abandoned.series.filter((one) => [metric, metricOfAxis(axis)].includes(one.metric)),
        isLoading: isPart && shown.peek().isLoading,
      }
    }
  }
}

const keyOf = ({ x, from, to, span, rank, showsAbandoned }: View): string =>
  JSON.stringify([x, from, to, span, rank, showsAbandoned])

export const mayHaveAbandoned = ({ rewinds, restarts }: RunLine): boolean =>
  rewinds !== undefined || restarts !== undefined

async function abandonedOf(
  ids: readonly string[],
  metrics: readonly string[],
  { from, to, most }: Asked,
): Promise<{ series: readonly Sent[]; isPart: boolean }> {
  // As in `seriesOf`, a failed request is repeated.
  const ask = (id: string) =>
    client.abandoned(id, { metrics, from, to, most }).catch(() => ({ series: [], isPart: true }))
  const answers = await Promise.all(ids.map(ask))
  return { series: answers.flatMap(({ series }) => series), isPart: answers.some(({ isPart }) => isPart) }
}

/**
 * One request for each metric that is an axis, and one for the charts by step or time.
 *
 * @param axes The axis of each chart.
 */
async function loadCharts(
  load: Load,
  ids: readonly string[],
  axes: ReadonlyMap<string, string>,
  asked: Asked,
  rank: number | null,
  fields: readonly string[],
): Promise<{ byAxis: Map<string | null, readonly Sent[]>; isPart: boolean; isLost: boolean }> {
  const requests = [...new Set([...axes.values()].map(metricOfAxis))].map(async (x) => {
    const charts = [...axes].filter(([, axis]) => metricOfAxis(axis) === x).map(([metric]) => metric)
    const metrics = x === null || rank !== null ? charts : [...new Set([...charts, x])]
    return { x, ...(await load(ids, metrics, { ...asked, x: x ?? undefined }, rank, fields)) }
  })
  const answers = await Promise.all(requests)
  return {
    byAxis: new Map(answers.map(({ x, series }) => [x, series])),
    isPart: answers.some(({ isPart }) => isPart),
    isLost: answers.some(({ isLost }) => isLost),
  }
}

async function seriesOf(
  ids: readonly string[],
  metrics: readonly string[],
  asked: Asked,
  rank: number | null,
  fields: readonly string[],
): Promise<{ series: readonly Sent[]; isPart: boolean; isLost: boolean }> {
  try {
    return { ...(await client.series(ids, { ...asked, metrics, rank }, fields)), isLost: false }
  } catch {
    // The list of runs says what is wrong with the server; a proxy may only have cut one connection.
    return { series: [], isPart: true, isLost: true }
  }
}
