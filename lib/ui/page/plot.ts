/** The axes, scales and zoom gesture of a chart, which are uPlot's part. */
import uPlot from 'uplot'
import { greatest, least } from '../../base/extremes.ts'
import { metricOfAxis } from '../model/core-axis.ts'
import type { View } from '../model/core-link.ts'
import { evenTicks, logTicks, type Range } from '../model/core-scale.ts'
import { isInBytes, stepLabels, tickLabels, timeLabels } from '../model/core-units.ts'
import { styleOf, type Line } from './chart/lines.ts'
import { paint } from './chart/paint.ts'
import { widestOf } from './ruler.ts'

export { styleOf }

export const HEIGHT_PX = 190
const FONT = '11px system-ui'
/** Between the y labels and the plot area, and between two x labels (CSS pixels). */
const [Y_GAP_PX, X_GAP_PX] = [8, 24]
const Y_TICK_PX = 26
export const DRAG_MIN_PX = 4
const WHOLE_STEPS = Array.from({ length: 48 }, (_, at) => [1, 2, 5][at % 3]! * 10 ** Math.floor(at / 3))
const TIME_STEPS_S = [
  [0.001, 0.01, 0.1, 0.2, 0.5, 1, 2, 5, 10, 15, 30],
  [1, 2, 5, 10, 15, 30].map((minutes) => minutes * 60),
  [1, 2, 3, 6, 12].map((hours) => hours * 3600),
  [1, 2, 5, 10, 30, 100, 1000, 10_000].map((days) => days * 86_400),
].flat()

// uPlot's enum of distributions exists only at compile time.
// oxlint-disable-next-line typescript/no-unsafe-enum-assignment
const LOG_SCALE: uPlot.Scale = { distr: 3, clamp: () => NaN }

/** Everything that determines the picture of a chart. */
export interface Scene {
  /** The metric, or the search of a combined chart. Options and pins are kept by it. */
  name: string
  title: string
  metrics: readonly string[]
  /** The metric whose unit the y axis has; '' if the metrics' units differ. */
  metric: string
  /** The toolbar's smoothing; 0 if the lines are not smoothed. */
  smoothing: number
  /** Whether the y range leaves out values as outliers. */
  hidesOutliers: boolean
  /** As `axisOf` names it. */
  axis: string
  lines: readonly Line[]
  /** The values that rewinds have abandoned, if the view shows them. */
  abandoned: readonly Line[]
  /** What the chart lacks, such as `1 run without epoch`. */
  omissions: readonly string[]
  isLog: boolean
  isLogX: boolean
  x: Range
  y: Range
}

export const drawnLines = ({ lines, abandoned }: Scene): readonly Line[] =>
  abandoned.length === 0 ? lines : [...lines, ...abandoned]

export interface Gestures {
  zoom(from: number, to: number): void
}

export const axisStyle = (): uPlot.Axis => ({
  stroke: styleOf('--dim'),
  grid: { stroke: styleOf('--grid'), width: 1 },
  ticks: { show: false },
  font: FONT,
})

/** Zoomed steps stay in view as a run goes on. Otherwise the chart follows the run. */
export function xRangeOf(
  lines: readonly Line[],
  axis: string,
  { from, to, span }: Pick<View, 'from' | 'to' | 'span'>,
): Range {
  if (span?.[0] === axis && from !== null) return [span[1], span[2]]
  const drawn = lines.filter(({ xs }) => xs.length > 0)
  const ends = drawn.flatMap(({ xs, firstSteps, lastSteps }) =>
    axis === 'step' ? [firstSteps[0]!, lastSteps.at(-1)!] : [xs[0]!, xs.at(-1)!])
  const first = (axis === 'step' ? from : null) ?? least(ends)
  const last = (axis === 'step' ? to : null) ?? greatest(ends)
  if (!Number.isFinite(first) || !Number.isFinite(last)) return [from ?? 0, (from ?? 0) + 1]
  if (last > first) return [first, last]
  const margin = axis === 'step' ? 1 : Math.abs(first) / 10 || 1
  return [first - margin, first + margin]
}

/** The extremes of what the lines draw; null if nothing. Values outside `fences` do not count. */
export function extentOf(
  lines: readonly Line[],
  isLog: boolean,
  fences: Range = [-Infinity, Infinity],
): Range | null {
  let [low, high] = [Infinity, -Infinity]
  for (const column of lines.flatMap(({ ys, raw, band }) => [ys, raw, band?.low, band?.high])) {
    for (const value of column ?? []) {
      if (!Number.isFinite(value) || (isLog && value <= 0) || value < fences[0] || value > fences[1]) continue
      low = Math.min(low, value)
      high = Math.max(high, value)
    }
  }
  return low > high ? null : [low, high]
}

/** uPlot only gets the corners: a shared x column for runs with different x values would be quadratic. */
export const dataOf = ({ x, y }: Scene): uPlot.AlignedData => [x, y]

/** @param scene Returns the current scene. Its axis, `isLog` and `isLogX` must not change. */
export function optionsOf(
  scene: () => Scene,
  width: number,
  height: number,
  gestures?: Gestures,
): uPlot.Options {
  const { isLog, isLogX } = scene()
  return {
    width,
    height,
    legend: { show: false },
    series: [{}, { paths: () => null, points: { show: false } }],
    // The last x label is centered on its tick, which may be at the right edge.
    padding: [8, () => Math.max(12, Math.ceil(xLabelWidth(scene()) / 2)), 0, 0],
    scales: {
      x: { time: false, range: () => scene().x, ...(isLogX && LOG_SCALE) },
      y: { range: () => scene().y, ...(isLog && LOG_SCALE) },
    },
    axes: [xAxisOf(scene), yAxisOf(scene)],
    cursor: {
      x: false,
      y: false,
      points: { show: false },
      drag: { x: true, y: false, setScale: false },
      bind: { dblclick: () => null },
    },
    hooks: {
      setSelect: [
        (plot) => {
          const { left, width: dragged } = plot.select
          plot.setSelect({ left: 0, top: 0, width: 0, height: 0 }, false)
          if (dragged >= DRAG_MIN_PX)
            gestures?.zoom(plot.posToVal(left, 'x'), plot.posToVal(left + dragged, 'x'))
        },
      ],
      draw: [(plot) => paint(plot, drawnLines(scene()), uPlot.pxRatio)],
    },
  }
}

export function xLabels(axis: string, ticks: readonly number[]): string[] {
  if (axis === 'step') return stepLabels(ticks)
  return axis === 'time' ? timeLabels(ticks) : tickLabels(ticks, metricOfAxis(axis) ?? '')
}

/** uPlot needs it before it picks the ticks, so it is measured on ticks that are at least as fine. */
const xLabelWidth = ({ axis, x }: Scene): number =>
  widthOf(xLabels(axis, evenTicks(x, 20))) || widthOf(xLabels(axis, x))

function xAxisOf(scene: () => Scene): uPlot.Axis {
  return {
    ...axisStyle(),
    size: 26,
    space: () => Math.max(48, xLabelWidth(scene()) + X_GAP_PX),
    values: (_, ticks) => xLabels(scene().axis, ticks),
    ...(scene().axis === 'step' && { incrs: WHOLE_STEPS }),
    ...(scene().axis === 'time' && { incrs: TIME_STEPS_S }),
    ...(scene().isLogX && {
      space: 0,
      splits: (plot) => logTicks(scene().x, Math.max(3, Math.floor(plot.width / 80))),
      filter: (_, ticks) => ticks,
    }),
  }
}

function yAxisOf(scene: () => Scene): uPlot.Axis {
  return {
    ...axisStyle(),
    gap: Y_GAP_PX,
    // uPlot drops the axis unless one of its own increments fits, as none does for values near 1e-20.
    incrs: [10],
    space: 0,
    splits: (plot) => {
      const { y, isLog, metric } = scene()
      const most = Math.max(3, Math.min(10, Math.floor(plot.height / Y_TICK_PX) - 1))
      return isLog ? logTicks(y, most) : evenTicks(y, most, isInBytes(metric) ? 1024 : 1)
    },
    filter: (_, ticks) => ticks,
    values: (_, ticks) => tickLabels(ticks, scene().metric),
    // Half of the first x label extends under this axis.
    size: (_, labels: string[] | null) =>
      Math.ceil(Math.max(widthOf(labels ?? []) + Y_GAP_PX + 2, xLabelWidth(scene()) / 2, 34)),
  }
}

const widthOf = (labels: readonly string[]): number => widestOf(labels, FONT)
