/**
 * Rows and texts as the items of Comet's batches. Pure.
 *
 * In: one row, one text. Out: its values, each a point of a series.
 */
import type { StreamRow, StreamSystem, StreamText } from '../port.ts'
import { onIntegerSteps, pointsOf, type RankSeries } from '../core-series.ts'
import { ownedLine } from '../core-text.ts'
import { nameOf } from './core-names.ts'

export interface MetricValue {
  metricName: string
  metricValue: number | string
  step: number
  epoch: number | null
  context: null
  /** Ms since the epoch. */
  timestamp: number
}

/** Identifies a value within its series: a step has one per pass. The server returns numbers as text. */
export const pointKey = ({ step, epoch, metricValue }: MetricValue): string =>
  `${step} ${epoch ?? ''} ${Math.fround(Number(metricValue))}`

export interface OutputLine {
  stderr: boolean
  output: string
  localTimestamp: number
  offset: number
}

export function metricsOf(streamed: StreamRow, choice: RankSeries): MetricValue[] {
  const placed = onIntegerSteps(streamed)
  return pointsOf(placed, choice).map(([name, metricValue]) => ({
    metricName: nameOf(name), metricValue, step: placed.row.step, epoch: streamed.epoch ?? null,
    context: null, timestamp: streamed.at,
  }))
}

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
