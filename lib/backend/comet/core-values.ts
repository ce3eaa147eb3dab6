/**
 * Rows and texts as the items of Comet's batches. Pure.
 *
 * In: one row, one text. Out: its values, each a point of a series.
 */
import { inContext, labelledName } from '../../record/comet-labels.ts'
import type { ValueLabel } from '../../record/value-labels.ts'
import type { StreamPoint, StreamRow, StreamSystem, StreamText } from '../port.ts'
import { onIntegerSteps, pointsOf, type RankSeries } from '../core-series.ts'
import { ownedLine } from '../core-text.ts'
import { nameOf, textOf } from './core-names.ts'

export interface MetricValue {
  metricName: string
  metricValue: number | string
  step: number | null
  epoch: number | null
  context: string | null
  /** Ms since the epoch. */
  timestamp: number
}

/** Identifies a value within its series: a step may have several. The server returns numbers as text. */
export const pointKey = ({ step, epoch, metricValue }: MetricValue): string =>
  `${step ?? ''} ${epoch ?? ''} ${Math.fround(Number(metricValue))}`

export type Series = Pick<MetricValue, 'metricName' | 'context'>
export const seriesKey = ({ metricName, context }: Series): string => JSON.stringify([metricName, context])
export const shownName = ({ metricName, context }: Series): string => inContext(metricName, context)

export interface OutputLine {
  stderr: boolean
  output: string
  localTimestamp: number
  offset: number
}

export function metricsOf(streamed: StreamRow, choice: RankSeries): MetricValue[] {
  const { label, row: { metric }, epoch = null, at: timestamp } = streamed
  if (label?.isLocal) return []
  const placed = onIntegerSteps(streamed)
  const { step } = placed.row
  const fields = label === undefined ? { step, epoch, context: null } : labelledFields(label, step)
  const own = label === undefined ? metric : labelledName(metric, label)
  // Every series of a row is named after its metric, with a suffix such as `/min`.
  return pointsOf(placed, choice).map(([name, metricValue]) => ({
    metricName: nameOf(own + name.slice(metric.length)), metricValue, ...fields, timestamp,
  }))
}

export const pointValue = ({ name, value, label, time }: StreamPoint): MetricValue => ({
  metricName: nameOf(name), metricValue: typeof value === 'string' ? textOf(value) : value,
  ...labelledFields(label, null), timestamp: time,
})

/** `own`: the step for a label that has none. */
export const labelledFields = (
  { step, epoch, context }: ValueLabel, own: number | null,
): Pick<MetricValue, 'step' | 'epoch' | 'context'> => ({
  step: step === undefined ? own : step, epoch: epoch ?? null,
  context: context === undefined ? null : nameOf(context),
})

/** One series for each node: `sys/<host>/cpu`. */
export const systemOf = ({ host, time, step, values }: StreamSystem): MetricValue[] =>
  values.map(([name, metricValue]) => ({
    metricName: nameOf(name.replace('/', `/${host}/`)), metricValue, step, epoch: null, context: null,
    timestamp: time,
  }))

export const lineOf = (text: StreamText): OutputLine => ({
  stderr: text.stream === 'stderr', output: ownedLine(text), offset: text.n,
  // The clock offset of a rank can be a fraction of a millisecond.
  localTimestamp: Math.round(text.time),
})
