/** Turns the rows of a chart's metrics and the view's settings into what the chart draws. */
import { useMemo } from 'preact/hooks'
import { least } from '../../../base/extremes.ts'
import { metricOfAxis } from '../../model/core-axis.ts'
import type { ChartOptions, Span } from '../../model/core-chart-options.ts'
import { fencesOf } from '../../model/core-outliers.ts'
import { fitRange, limitsError, type Range } from '../../model/core-scale.ts'
import { curvesOf, withPositiveX, type Curves } from '../curves.ts'
import { extentOf, xRangeOf, type Scene } from '../plot.ts'
import { isDark, styleOfGroup } from '../run-colours.ts'
import type { Rows, Shown } from '../series.ts'
import { view } from '../store.ts'
import { count, formatValue } from '../words.ts'
import { smoothedLine } from './line-data.ts'
import {
  abandonedLines,
  linesOf,
  looksOf,
  RANK_LINE,
  type ChartGroup,
  type Line,
  type Look,
} from './lines.ts'
import { optionsFor } from './options.ts'

/** One for each of OVERLAY_METRICS_MAX metrics, in pixels. */
const DASHES = [[], [6, 3], [1.5, 2.5], [9, 3, 2, 3], [13, 5], [6, 2, 1.5, 2, 1.5, 2]]

export function useScene(
  { name, title, metrics }: Pick<Scene, 'name' | 'title' | 'metrics'>,
  rows: Rows,
  groups: readonly ChartGroup[] | undefined,
): Scene {
  const shown = metrics.map((metric) => rows.rows(metric).value)
  const { from, to, smooth, ignoresOutliers } = view.value
  const span = from === null ? null : view.value.span
  const options = optionsFor(name)
  const { min, max, isRaw = false, isLog = view.value.isLog, isLogX = false } = options
  const curves = useMemo(
    () => onOneAxis(shown, span).map((one) => (isLogX ? withPositiveX(one) : one)),
    [JSON.stringify([metrics, span, isLogX]), ...shown.map(({ runs }) => runs)],
  )
  const looks = looksOf(rows.ids, groups)
  // The run list changes with every step of a live run; only a change of names or colors needs a new picture.
  const key = JSON.stringify([looks, isDark.value])
  const rawLines = useMemo(
    () =>
      metrics.flatMap((metric, at) =>
        linesOf(metric, curves[at]!, metrics.length > 1 ? looksOfMetric(looks, at) : looks),
      ),
    [curves, key],
  )
  const abandoned = useMemo(
    () =>
      groups?.length
        ? []
        : metrics.flatMap((one, at) => abandonedLines(one, curves[at]!, rows.ids.length > 1)),
    [curves, key],
  )
  const { axis } = curves.find(({ runs }) => runs.length > 0) ?? curves[0]!
  const linear = xRangeOf([...rawLines, ...abandoned], axis, { from, to, span })
  const x = isLogX ? positive(linear, rawLines) : linear
  const factor = isRaw ? 0 : smooth
  const lines = useMemo(
    () =>
      factor > 0 ? rawLines.map((line) => smoothedLine(line, axis, { factor, range: x, isLogX })) : rawLines,
    [rawLines, factor, ...x],
  )
  return useMemo(() => {
    const hasOneUnit = new Set(metrics.map((metric) => formatValue(1, metric))).size === 1
    return {
      name,
      title,
      metrics,
      axis,
      lines,
      abandoned,
      omissions: omissionsOf(shown, axis),
      isLog,
      isLogX,
      ...yScaleOf([...lines, ...abandoned], { ...options, isLog }, ignoresOutliers),
      metric: hasOneUnit ? metrics[0]! : '',
      smoothing: factor,
      x,
    }
  }, [name, lines, isLog, from, to, min, max, smooth, ignoresOutliers])
}

/** A run without a line must not be taken for one that lacks the metric. */
function omissionsOf(shown: readonly Shown[], axis: string): string[] {
  const x = metricOfAxis(axis)
  const sent = shown.flatMap(({ runs }) => runs)
  const axes = shown.flatMap(({ by, earlier = [] }) => [...by, ...earlier]).filter(({ length }) => length > 0)
  const withAxis = new Set(axes.map(({ run }) => run))
  const note = (some: typeof sent, what: string): string[] => {
    const { size } = new Set(some.map(({ run }) => run))
    return size === 0 ? [] : [`${count(size)} ${size === 1 ? 'run' : 'runs'} ${what}`]
  }
  return [
    ...note(
      sent.filter(({ isUnreadable }) => isUnreadable),
      'cannot be read',
    ),
    ...note(
      sent.filter(({ run, length }) => x !== null && length > 0 && !withAxis.has(run)),
      `without ${x}`,
    ),
  ]
}

function positive([from, to]: Range, lines: readonly Line[]): Range {
  const first = from > 0 ? from : least(lines.flatMap(({ xs }) => xs[0] ?? []))
  return first < to ? [first, to] : to > 0 ? [to / 10, to] : [1, 10]
}

function yScaleOf(
  lines: readonly Line[],
  { min, max, isLog }: ChartOptions & { isLog: boolean },
  ignoresOutliers: boolean,
): Pick<Scene, 'y' | 'hidesOutliers'> {
  const rangeOf = (some: readonly Line[], fences?: Range): Range =>
    fitRange(extentOf(some, isLog, fences), isLog, { min, max })
  if (ignoresOutliers) {
    const y = rangeOf(
      lines,
      fencesOf(
        lines.map(({ ys }) => ys),
        isLog,
      ),
    )
    return { y, hidesOutliers: String(y) !== String(rangeOf(lines)) }
  }
  return { y: rangeOf(lines), hidesOutliers: false }
}

/** Metrics that declare different axes meet on the step. */
function onOneAxis(shown: readonly Shown[], span: Span | null): Curves[] {
  const own = shown.map((one) => curvesOf(one, one.axis, span))
  const axes = new Set(own.filter(({ runs }) => runs.length > 0).map(({ axis }) => axis))
  return axes.size > 1 ? shown.map((one) => curvesOf(one, 'step')) : own
}

/** Color tells runs apart, and dashes metrics. A single run leaves color to its metrics. */
function looksOfMetric(looks: readonly Look[], at: number): Look[] {
  const isOneRun = looks.filter(({ id }) => id !== RANK_LINE).length === 1
  return looks.map((look) => {
    if (!isOneRun) return { ...look, dash: DASHES[at]! }
    return { ...look, ...styleOfGroup(at), ...(look.id === RANK_LINE && { dash: DASHES[2]! }) }
  })
}

/** Options are stored, so a chart has to say when they hide or change data. */
export function notesOf({ name, isLog, isLogX, lines, hidesOutliers, omissions }: Scene): string[] {
  const options = optionsFor(name)
  const isFixed = (options.min ?? options.max) !== undefined && limitsError(options, isLog) === ''
  const hides = isLog && lines.some(({ ys, raw }) => (raw ?? ys).some((value) => value <= 0))
  return [
    ...omissions,
    options.x !== undefined && `x: ${metricOfAxis(options.x) ?? options.x}`,
    isLog && 'log',
    isLogX && 'log x',
    hides && 'values ≤ 0 hidden',
    isFixed && 'fixed y range',
    hidesOutliers && 'outliers hidden',
    options.isRaw === true && view.value.smooth > 0 && 'not smoothed',
  ].filter((note) => note !== false)
}
