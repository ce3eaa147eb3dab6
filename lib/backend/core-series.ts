/**
 * A row as the series of a tracker that knows no ranks: its value, and beside it how the ranks differ. Pure.
 *
 * Invariant: one (series, step) has one value, so what is derived from a metric gives way to a metric of the
 * same name.
 */
import type { Capabilities, Encoded, StreamRow } from './port.ts'

/** Of the series of single ranks: none, those that hold minimum or maximum, or all. */
export type RankSeries = 'none' | 'outliers' | 'all'

/** A number, or the name of one that JSON has not: `NaN`, `Infinity`, `-Infinity`. */
export type Point = readonly [series: string, value: number | string]

/** A row that takes the place of rewound ones, or continues after them. */
export interface Replacement {
  /** Earlier rows of its metric are void from its step on. */
  cuts: boolean
  /** On the first row after a rewind: earlier rows of its metric are void after this step. */
  rewoundTo?: number
}

/** A row with what trackers need to follow roles and rewinds. */
export interface SeriesRow extends StreamRow {
  /** `<metric>/role/<role>`; absent for the first role that used the name. */
  series?: string
  replacement?: Replacement | undefined
  /**
   * Present if trackers with integer steps get this series by its declared x axis. Null: this row's x is
   * missing, fractional, or not above the earlier ones.
   */
  x?: number | null
  /** The sets of metrics that were logged together, in order of first appearance. The list only grows. */
  shapes?: readonly { readonly metrics: readonly { readonly name: string }[] }[]
}

export const takesRow = (can: Capabilities, { amends, isRepeat }: StreamRow): boolean =>
  isRepeat === true ? can.ascends === true : can.amends || !amends

export const seriesName = ({ series, row }: SeriesRow): string => series ?? row.metric

/**
 * The row as a tracker with integer steps gets it. A row that has no place on the x axis of its series goes
 * to `<metric>/by_step` at its own step, so no value is lost and no series has two scales.
 */
export function onIntegerSteps(streamed: SeriesRow): SeriesRow {
  const { x, row, has } = streamed
  if (x === undefined) return streamed
  if (x !== null) return { ...streamed, row: { ...row, step: x } }
  let series = `${seriesName(streamed)}/by_step`
  while (has(series)) series += '_'
  return { ...streamed, series }
}

/** The value comes first, if there is one. */
export function pointsOf(streamed: SeriesRow, choice: RankSeries): Point[] {
  const { row, has, ranks } = streamed
  const metric = seriesName(streamed)
  const { value, count, expected, min, max, std, nan, inf } = row
  const here = count + nan + inf
  const points: Point[] = []
  const add = (name: string, each: number | string | null): void => {
    if (each !== null) points.push([name, each])
  }
  const derive = (what: string, derived: number | string | null): void => {
    if (!has(`${metric}/${what}`)) add(`${metric}/${what}`, derived)
  }
  add(metric, value)
  // None finite, none here, or one odd among others: their statistics say less than they hide.
  const differ = here > 1 && (min !== max || (nan + inf > 0 && count > 0))
  if (differ || (value === null && count > 0)) {
    derive('min', min)
    derive('max', max)
    derive('std', std)
  }
  // The earlier version of such a row has left a lower coverage in the tracker.
  const isCompleted = streamed.amends && streamed.of.length > 0 && streamed.of.length < here
  if (differ || here < expected || isCompleted) derive('coverage', here / expected)
  for (const [rank, each] of ranks ?? []) {
    const isOutlier = rank === row.minRank || rank === row.maxRank || typeof each === 'string'
    if (choice === 'all' || (choice === 'outliers' && differ && isOutlier)) derive(`rank/${rank}`, each)
  }
  return points
}

/** Statistics that an earlier version of this row may have had, as with more ranks, and that it now lacks. */
export function withdrawnOf(streamed: SeriesRow, points: readonly Point[]): string[] {
  if (!streamed.amends) return []
  return ['min', 'max', 'std', 'coverage'].map((what) => `${seriesName(streamed)}/${what}`)
    .filter((name) => !streamed.has(name) && !points.some(([series]) => series === name))
}

const encoder = new TextEncoder()

/** Values as items of a list of JSON. `hasLead`: the first may be sent without the others. */
export function encoded(values: readonly object[], hasLead = false): Encoded {
  const texts = values.map((value) => JSON.stringify(value))
  const data = encoder.encode(texts.join(','))
  if (!hasLead || values.length < 2) return { data, values: values.length }
  return { data, values: values.length, lead: { bytes: encoder.encode(texts[0]).length, values: 1 } }
}
