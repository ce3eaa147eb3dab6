/** What a chart draws: the buckets of each run by what the charts go by, ascending. */
import { alignerOf } from '../model/core-align.ts'
import { type AxisSeries, isDeclared, metricOfAxis } from '../model/core-axis.ts'
import type { Span } from '../model/core-chart-options.ts'
import type { Sent } from '../model/core-frame.ts'
import { metricExtents, stepExtents, timeExtents, type Extents } from '../model/core-log-x.ts'
import { axisValueAt, axisValueNear, type AxisValue } from '../model/core-readout.ts'
import { FIELDS, newColumns, type Columns } from '../model/core-series.ts'
import type { RunLine } from '../types.ts'
import type { Shown } from './series.ts'
import { runs } from './store.ts'

export interface Curve {
  run: string
  /** A bucket of several rows lies in their middle, as its value is their mean. */
  xs: Float64Array
  columns: Columns
  /** Steps per bucket; 1 if that varies. */
  width: number
  /** The places whose x is estimated from a step range of the axis's metric. */
  approximate?: ReadonlySet<number>
  /** Set if x is a metric. */
  axis?: AxisSeries & { isDeclared: boolean }
}

/** Its axis, unless that was chosen in the x selector. */
export const declaredOf = (one: Curve | undefined): AxisSeries | null =>
  one?.axis?.isDeclared === true ? one.axis : null

export interface Curves {
  /** As `axisOf` names it. */
  axis: string
  runs: readonly Curve[]
  rank: Curve | null
  /** One for each run and branch. */
  abandoned?: readonly Curve[]
}

/** @param span Points outside it are dropped, if it is on this axis. */
export function curvesOf(shown: Shown, axis = shown.axis, span: Span | null = null): Curves {
  const { earlier = [], rank, abandoned = [] } = shown
  const align = alignerOf(shown.runs, (one) => extentsOf(one, axis, shown.by))
  const [sent, by] = [shown.runs.map(align), shown.by.map(align)]
  // By the run, not by the place: a saved page has no entry for a run without the metric.
  const curveOf = (one: Sent): Curve[] => {
    // An abandoned value has the x that its own branch logged, which later training may have changed.
    const own = abandoned.filter(
      ({ metric, branch }) => metric === metricOfAxis(axis) && branch === one.branch,
    )
    const parts = [...own, ...by, ...earlier].filter(({ run, length }) => run === one.run && length > 0)
    return one.length === 0 ? [] : [curve(one, axis, parts)]
  }
  const all = sent.flatMap(curveOf)
  // Nobody chose a declared axis in the selector, so it must not hide a whole run.
  if (isDeclared(axis) && all.some(({ xs }) => xs.length === 0)) return curvesOf(shown, 'step')
  const cut = (one: Curve): Curve => (span?.[0] === axis ? within(one, span) : one)
  const branches = abandoned.filter(({ metric }) => metric === sent[0]?.metric)
  return {
    axis,
    runs: all.map(cut),
    rank: rank === null ? null : (curveOf(rank).map(cut)[0] ?? null),
    abandoned: branches.flatMap(curveOf).map(cut),
  }
}

const startOf = ({ run, columns }: Pick<Sent, 'run' | 'columns'>): number =>
  runs.peek().get(run)?.startedAt ?? columns.time[0]!

function extentsOf(one: Sent, axis: string, by: readonly Sent[]): Extents {
  if (axis === 'step') return stepExtents(one.columns)
  if (axis === 'time') return timeExtents(one.columns, startOf(one))
  return metricExtents(one.columns, by.find(({ run }) => run === one.run)?.columns ?? newColumns(0))
}

/** Only what a logarithmic x axis can show. */
export function withPositiveX({ axis, runs: all, rank, abandoned = [] }: Curves): Curves {
  const cut = (one: Curve): Curve => within(one, [axis, Number.MIN_VALUE, Infinity])
  return { axis, runs: all.map(cut), rank: rank && cut(rank), abandoned: abandoned.map(cut) }
}

function within({ xs, columns, approximate = new Set(), ...rest }: Curve, [, from, to]: Span): Curve {
  const [begin, end] = [xs.filter((x) => x < from).length, xs.filter((x) => x <= to).length]
  const parts = FIELDS.map((field) => [field, columns[field].subarray(begin, end)])
  return {
    ...rest,
    xs: xs.subarray(begin, end),
    columns: Object.fromEntries(parts) as Columns,
    approximate: new Set([...approximate].filter((at) => at >= begin && at < end).map((at) => at - begin)),
  }
}

/** `by`: parts of the axis's series, later steps first. */
function curve({ run, columns, length, width, exactX }: Sent, axis: string, by: readonly Sent[]): Curve {
  if (axis === 'step') {
    const xs = columns.step.map((step, at) => (step + (columns.lastStep[at] ?? step)) / 2)
    return { run, xs, columns, width }
  }
  const restarts = runs.peek().get(run)?.restarts
  const began = startOf({ run, columns })
  const parts = by.map((part) => part.columns)
  const xAt = (place: number): AxisValue =>
    axis === 'time'
      ? { x: (middleTime(columns, place, restarts) - began) / 1000, isExact: true }
      : middleValue(columns, place, parts, exactX)
  // Times, too, need sorting: a restart without `resume()` logs early steps later.
  const all = Array.from({ length }, (_, place) => ({ place, ...xAt(place) }))
    .filter((one) => Number.isFinite(one.x))
    .sort((a, b) => a.x - b.x)
  const ordered = FIELDS.map((field) => [
    field,
    Float64Array.from(all, ({ place }) => columns[field][place]!),
  ])
  const metric = metricOfAxis(axis)
  return {
    run,
    width,
    ...(metric !== null && { axis: { metric, parts, exactX, isDeclared: isDeclared(axis) } }),
    xs: Float64Array.from(all, (one) => one.x),
    columns: Object.fromEntries(ordered) as Columns,
    approximate: new Set(all.flatMap(({ isExact }, at) => (isExact ? [] : [at]))),
  }
}

/** The middle of a bucket that spans a restart would be a time at which the job was down. */
function middleTime({ time, lastTime }: Columns, place: number, restarts: RunLine['restarts'] = []): number {
  const [first = NaN, last = NaN] = [time[place], lastTime[place]]
  return restarts.some(({ at }) => at > first !== at > last) ? first : (first + last) / 2
}

function middleValue(columns: Columns, place: number, parts: Columns[], exactX: Sent['exactX']): AxisValue {
  const [step = NaN, lastStep = NaN] = [columns.step[place], columns.lastStep[place]]
  const first = axisValueAt(parts, step, exactX)
  if (!(lastStep > step)) return first
  const x = axisValueNear(parts, (step + lastStep) / 2)
  const last = axisValueAt(parts, lastStep)
  return { x, isExact: first.isExact && last.isExact && first.x === x && last.x === x }
}

/** Of the last that is not beyond `wanted`; of the first, if all are. */
export function placeOf(ascending: Float64Array, wanted: number): number {
  let [low, high] = [0, ascending.length - 1]
  while (low < high) {
    const middle = (low + high + 1) >> 1
    if (ascending[middle]! <= wanted) low = middle
    else high = middle - 1
  }
  return low
}

/** The place of the newest step, which need not have the highest x. */
export const newestPlace = ({ columns: { step } }: Curve): number =>
  step.reduce((newest, one, at) => (one >= step[newest]! ? at : newest), 0)

/** The steps that contain every point with an x in this range; null if there is no such point. */
export function stepsWithin(curves: readonly Curve[], low: number, high: number): [number, number] | null {
  let [first, last] = [Infinity, -Infinity]
  for (const { xs, columns } of curves) {
    for (const [at, x] of xs.entries()) {
      if (x < low || x > high) continue
      first = Math.min(first, columns.step[at]!)
      last = Math.max(last, columns.step[at]!, columns.lastStep[at]!)
    }
  }
  return first > last ? null : [first, last]
}

/** System metrics are sampled by time, so their steps are interpolated. */
export const hasExactSteps = (metric: string): boolean => !metric.startsWith('sys/')
