/** What a chart draws: the buckets of each run by what the charts go by, ascending. */
import { isDeclared } from '../core-axis.ts'
import type { Sent } from '../core-frame.ts'
import { FIELDS, type Columns } from '../core-series.ts'
import type { Shown } from './series.ts'
import { runs } from './store.ts'

export interface Curve {
  run: string
  xs: Float64Array
  columns: Columns
}

export interface Curves {
  /** As `axisOf` names it. */
  axis: string
  runs: readonly Curve[]
  rank: Curve | null
}

export function curvesOf(shown: Shown, axis = shown.axis): Curves {
  const { runs: sent, by, earlier = [], rank } = shown
  // By the run, not by the place: a saved page has no entry for a run without the metric.
  const curveOf = (one: Sent): Curve[] => {
    const parts = [...by, ...earlier].filter(({ run, length }) => run === one.run && length > 0)
    return one.length === 0 ? [] : [curve(one, axis, parts)]
  }
  const all = sent.flatMap(curveOf)
  // Nobody chose a declared axis in the selector, so it must not hide a whole run.
  if (isDeclared(axis) && all.some(({ xs }) => xs.length === 0)) return curvesOf(shown, 'step')
  return { axis, runs: all, rank: rank === null ? null : (curveOf(rank)[0] ?? null) }
}

/** `by`: parts of the axis's series, later steps first. */
function curve({ run, columns, length }: Sent, x: string, by: readonly Sent[]): Curve {
  if (x === 'step') return { run, xs: columns.step, columns }
  if (x === 'time') {
    const began = runs.peek().get(run)?.startedAt ?? columns.time[0]!
    return { run, xs: columns.time.map((at) => (at - began) / 1000), columns }
  }
  // The metric that charts go by has buckets of its own: its value at the same step, or the one before.
  const at = (step: number): number => {
    const part = by.find((one) => one.columns.step[0]! <= step)?.columns
    return part === undefined ? NaN : part.value[placeOf(part.step, step)]!
  }
  const all = Array.from({ length }, (_, place) => ({ place, x: at(columns.step[place]!) }))
    .filter((one) => Number.isFinite(one.x))
    .sort((a, b) => a.x - b.x)
  const ordered = FIELDS.map((field) => [
    field,
    Float64Array.from(all, ({ place }) => columns[field][place]!),
  ])
  return { run, xs: Float64Array.from(all, (one) => one.x), columns: Object.fromEntries(ordered) as Columns }
}

/** Of the last that is not beyond `wanted`; of the first, if all are. */
export function placeOf(ascending: Float64Array, wanted: number | null): number {
  if (wanted === null) return ascending.length - 1
  let [low, high] = [0, ascending.length - 1]
  while (low < high) {
    const middle = (low + high + 1) >> 1
    if (ascending[middle]! <= wanted) low = middle
    else high = middle - 1
  }
  return low
}

/** The place under the cursor; without one, that of the newest step, which need not have the highest x. */
export const placeAt = ({ xs, columns: { step } }: Curve, x: number | null): number =>
  x === null ? step.reduce((newest, one, at) => (one >= step[newest]! ? at : newest), 0) : placeOf(xs, x)

/** The steps that contain every point with an x in this range; null if there is no such point. */
export function stepsWithin(curves: readonly Curve[], low: number, high: number): [number, number] | null {
  const steps = curves.flatMap(({ xs, columns }) =>
    Array.from(columns.step).filter((_, at) => xs[at]! >= low && xs[at]! <= high),
  )
  if (steps.length === 0) return null
  return [steps.reduce((a, b) => Math.min(a, b)), steps.reduce((a, b) => Math.max(a, b))]
}
