/**
 * The statistics of a metric's closed rows that wandb's `define_metric(summary=)` selects. Pure.
 *
 * As in wandb, a NaN makes the minimum, the maximum and the mean NaN.
 */
import { jsonNumber, type SummaryKind } from '../../record/index.ts'

export interface Aggregate<Value = number> {
  rows: number
  sum: Value
  min: Value
  max: Value
  firstStep: number
  first: Value
  lastStep: number
  last: Value
}

/** As JSON, where NaN and infinities are strings. */
export type StoredAggregate = Aggregate<number | string>

export function withRow(all: Aggregate | null, step: number, value: number): Aggregate {
  const [first, last] = [
    { firstStep: step, first: value },
    { lastStep: step, last: value },
  ]
  if (all === null) return { rows: 1, sum: value, min: value, max: value, ...first, ...last }
  return {
    ...all,
    rows: all.rows + 1,
    sum: all.sum + value,
    min: Math.min(all.min, value),
    max: Math.max(all.max, value),
    ...(step < all.firstStep && first),
    ...(step > all.lastStep && last),
  }
}

export function statisticOf(all: Aggregate, kind: SummaryKind): number | string {
  if (kind !== 'mean') return jsonNumber(all[kind])
  return jsonNumber(all.min === all.max ? all.min : all.sum / all.rows)
}

export function mapValues<From, To>(all: Aggregate<From>, convert: (value: From) => To): Aggregate<To> {
  const { sum, min, max, first, last } = all
  const values = { sum: convert(sum), min: convert(min), max: convert(max) }
  return { ...all, ...values, first: convert(first), last: convert(last) }
}
