/** Which x axis a chart uses, and the label of a step on it. Pure. */
import { DEFAULT_ROLE } from '../../record/index.ts'
import type { LoggedStep, RunLine } from '../types.ts'
import type { ExactX } from './core-exact-x.ts'
import { axisValueAt } from './core-readout.ts'
import type { Columns } from './core-series.ts'

/**
 * `step`, `time`, or a metric as `axisOfMetric` names it.
 *
 * @param selected The choice in the x selector; '' leaves it to the chart.
 * @param runs The runs in the chart. Unless all that log the metric declare the same axis, it uses the step.
 */
export function axisOf(selected: string, metric: string, runs: readonly Pick<RunLine, 'metrics'>[]): string {
  if (selected !== '') return selected
  // Samples go on while no step does, and a rewind would stack them at one step.
  if (metric.startsWith('sys/')) return 'time'
  const declared = runs.flatMap(({ metrics }) =>
    metrics.filter((one) => one.metric === metric).map(({ stepMetric }) => stepMetric),
  )
  const [first] = declared
  return first === undefined || declared.some((one) => one !== first) ? 'step' : AS_METRIC + first
}

/** Prefix of a declared axis, since its metric may be named `step` or `time`. */
const AS_METRIC = '\0'

export const isDeclared = (axis: string): boolean => axis.startsWith(AS_METRIC)

const ESCAPE = 'metric:'
const RESERVED = new RegExp(`^(${ESCAPE})*(step|time)$`)

/** The choice of a metric in the x selector. It differs from the name only where that would be ambiguous. */
export const axisOfMetric = (name: string): string => (RESERVED.test(name) ? ESCAPE + name : name)

/** The metric behind an axis; null for the step and the time. */
export function metricOfAxis(axis: string): string | null {
  if (isDeclared(axis)) return axis.slice(AS_METRIC.length)
  return RESERVED.test(axis) ? axis.slice(ESCAPE.length) || null : axis
}

/**
 * The axis of what belongs to no metric, such as a log line: the one that all metrics of the role declare.
 *
 * @param role Roles count their own steps, so without it a run with roles has no such axis.
 */
export function axisOfRole({ metrics }: Pick<RunLine, 'metrics'>, role?: string): string | null {
  const own = metrics.filter((one) => one.role === role || (one.role === undefined && role === DEFAULT_ROLE))
  const name = own.find(({ stepMetric }) => stepMetric !== undefined)?.stepMetric ?? null
  return own.every(({ metric, stepMetric }) => stepMetric === name || metric === name) ? name : null
}

/** Whether a later rewind discarded this step, so that the axis now has another attempt's value there. */
export function isSuperseded(run: Pick<RunLine, 'rewinds'> | undefined, logged: LoggedStep): boolean {
  const { step, role = DEFAULT_ROLE, at = Infinity } = logged
  return (run?.rewinds ?? []).some((one) => one.role === role && one.at > at && one.step < step)
}

/** The values of an axis in one run. `parts` and `exactX`: as for `axisValueAt`. */
export interface AxisSeries {
  metric: string
  parts: readonly Columns[]
  exactX?: ExactX | undefined
}

export const numberText = (x: number): string =>
  x.toLocaleString('en-US', Number.isInteger(x) ? {} : { maximumSignificantDigits: 6 })

/** The value or range of an axis at these steps. Null if it has none there. */
export function axisText(axis: AxisSeries | null | undefined, from: number, to = from): string | null {
  const ends = [from, to].map((step) => axisValueAt(axis?.parts ?? [], step, axis?.exactX))
  if (!ends.every(({ x }) => Number.isFinite(x))) return null
  const about = ends.every(({ isExact }) => isExact) ? '' : '≈ '
  return about + [...new Set(ends.map(({ x }) => numberText(x)))].join('–')
}

/** Such as `epoch 3`; `step 1,200` or `steps 8–15` where there is no axis value. */
export function stepsText(
  axis: AxisSeries | null | undefined,
  from: number,
  to = from,
  word = 'step',
): string {
  const text = axisText(axis, from, to)
  if (axis && text !== null) return `${axis.metric} ${text}`
  return to > from ? `${word}s ${numberText(from)}–${numberText(to)}` : `${word} ${numberText(from)}`
}

/** A short label for the tick at a step; empty where the axis has no value. */
export function tickText(axis: AxisSeries | null, step: number): string {
  if (axis === null) return numberText(step)
  const { x } = axisValueAt(axis.parts, step)
  const notation = Math.abs(x) < 1e6 ? 'standard' : 'compact'
  const maximumSignificantDigits = notation === 'standard' && Number.isInteger(x) ? 6 : 4
  return Number.isFinite(x) ? x.toLocaleString('en-US', { notation, maximumSignificantDigits }) : ''
}
