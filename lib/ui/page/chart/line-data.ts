/** The columns that a chart draws for a run or a group, raw or smoothed. */
import { groupCurve, type GroupCurve } from '../../model/core-groups.ts'
import { smoothed, type Smoothing } from '../../model/core-smoothing.ts'
import type { Curve } from '../curves.ts'

export interface LineData {
  /** Ascending. All other columns have one entry per x. */
  xs: Float64Array
  ys: Float64Array
  /** The values before smoothing; null without smoothing. */
  raw: Float64Array | null
  /** The extremes of the ranks or of each step range, or a group's mean ± std. */
  band: { low: Float64Array; high: Float64Array } | null
  /** NaN for a group on another axis than the step, since its runs reach an x at different steps. */
  firstSteps: Float64Array
  lastSteps: Float64Array
  /** The run's curve, or those of the group's runs. */
  curves: readonly Curve[]
  group: GroupCurve | null
}

/** A group's runs are smoothed one by one, so that its band is the spread of their smoothed lines. */
export function smoothedLine<T extends LineData>(line: T, axis: string, smoothing: Smoothing): T {
  const smoothOf = ({ xs, columns, axis: by }: Curve): Float64Array =>
    smoothed(xs, columns.value, smoothing, { steps: by && columns.step, rows: columns.rows })
  const [curve] = line.curves
  if (line.group === null && curve !== undefined) return { ...line, ys: smoothOf(curve), raw: line.ys }
  const band = meanOf(line.curves, axis === 'step', smoothOf)
  return { ...line, ys: band.mean, raw: line.ys, band }
}

export function ofRun(curve: Curve): LineData {
  const { value, step, lastStep, low, high, min, max } = curve.columns
  const band = hasRankBand(curve) ? { low: min, high: max } : { low, high }
  return {
    xs: curve.xs,
    ys: value,
    raw: null,
    band: band.high.some((one, at) => one > band.low[at]!) ? band : null,
    firstSteps: step,
    lastSteps: lastStep,
    curves: [curve],
    group: null,
  }
}

/** Comparisons do not load the ranks' extremes, and a sum over ranks lies outside them. */
function hasRankBand({ columns: { low, high, min, max, expected } }: Curve): boolean {
  const exceeds = (a: number, b: number): boolean => a > b + 1e-6 * Math.abs(b) + 1e-12
  return (
    expected.some((ranks) => ranks > 1) &&
    !high.some((one, at) => exceeds(one, max[at]!) || exceeds(min[at]!, low[at]!))
  )
}

function meanOf(
  curves: readonly Curve[],
  isByStep: boolean,
  valuesOf: (curve: Curve) => Float64Array,
): GroupCurve {
  return groupCurve(
    curves.map((curve) => {
      const { xs, width, columns } = curve
      return {
        xs,
        values: valuesOf(curve),
        ...(isByStep && { width, rows: columns.rows, firstSteps: columns.step, lastSteps: columns.lastStep }),
      }
    }),
  )
}

export function ofGroup(curves: readonly Curve[], isByStep: boolean): LineData {
  const group = meanOf(curves, isByStep, ({ columns }) => columns.value)
  const unknown = group.xs.map(() => NaN)
  return {
    xs: group.xs,
    ys: group.mean,
    raw: null,
    band: group,
    firstSteps: isByStep ? group.firstSteps : unknown,
    lastSteps: isByStep ? group.lastSteps : unknown,
    curves,
    group,
  }
}
