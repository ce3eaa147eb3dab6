/**
 * The rows of one metric, kept for charts. Pure.
 *
 * In: rows, mostly by step. Out: as many buckets as a chart has columns.
 * Invariants: a bucket is all rows of `width` steps, from a multiple of it on, so that no refresh and no zoom
 * moves what was drawn; of its rows it has the lowest and the highest value with their ranks, so no spike is
 * averaged away; it never has more than `most` buckets.
 */
import type { Row } from '../record/row.ts'

export const FIELDS = [
  'step',
  'time',
  'value',
  'min',
  'max',
  'minRank',
  'maxRank',
  'count',
  'expected',
  'odd',
  'rows',
  'smooth',
] as const
export type Field = (typeof FIELDS)[number]
export type Columns = Record<Field, Float64Array>
/** What a chart shows of a row. */
export type Charted = Pick<
  Row,
  'step' | 'value' | 'min' | 'max' | 'minRank' | 'maxRank' | 'count' | 'expected' | 'nan' | 'inf'
>
export interface Cut {
  width: number
  columns: Columns
}

const FIRST_ROOM = 64

export class Series {
  length = 0
  /** Steps of one bucket, a power of 2. */
  width = 1
  readonly #most: number
  readonly #joins: boolean
  #room = FIRST_ROOM
  #columns = newColumns(FIRST_ROOM)
  readonly #one = newColumns(1)

  /**
   * `joins`: several rows of one step are all of it; else a row that comes again takes the first one's place.
   */
  constructor(most: number, joins = false) {
    this.#most = most
    this.#joins = joins
  }

  /** `at`: when the row closed (ms). */
  add(row: Charted, at: number): void {
    const bucket = Math.floor(row.step / this.width)
    const place = this.#placeOf(bucket)
    const isThere = place < this.length && Math.floor(this.#columns.step[place]! / this.width) === bucket
    if (!isThere) this.#insert(place)
    const one = valuesOf(row, at, this.#one)
    if (isThere && (this.#joins || this.width > 1)) merge(this.#columns, place, one, 0)
    else copy(this.#columns, place, one, 0)
    if (this.length > this.#most) this.#widen()
  }

  /** Drops the buckets that begin after `step`. A wider bucket may keep some later rows. */
  dropAfter(step: number): void {
    this.length = this.#placeOf(Math.floor(step / this.width) + 1)
  }

  /** See cutOf(). */
  cut(from: number, to: number, most: number, smoothing = 0): Cut {
    const { length, width } = this
    return cutOf({ columns: this.#columns, length, width }, from, to, most, smoothing)
  }

  #placeOf(bucket: number): number {
    return placeOf({ columns: this.#columns, length: this.length, width: this.width }, bucket)
  }

  #insert(place: number): void {
    if (this.length === this.#room) {
      const longer = newColumns((this.#room *= 2))
      for (const field of FIELDS) longer[field].set(this.#columns[field])
      this.#columns = longer
    }
    if (place < this.length) {
      for (const field of FIELDS) this.#columns[field].copyWithin(place + 1, place, this.length)
    }
    this.length++
  }

  #widen(): void {
    const all = slice(this.#columns, 0, this.length)
    let fewer = all
    while (fewer.step.length > this.#most / 2) fewer = joined(all, (this.width *= 2))
    this.length = fewer.step.length
    for (const field of FIELDS) this.#columns[field].set(fewer[field])
  }
}

interface Kept extends Cut {
  length: number
}

/**
 * Rows with `from` ≤ step ≤ `to`, in at most `most` buckets. `smoothing`, 0 to 1: of `smooth`, which is
 * worked out before anything is joined or cut off, so that it does not depend on what is seen.
 */
export function cutOf(kept: Kept, from: number, to: number, most: number, smoothing: number): Cut {
  smooth(kept.columns, kept.length, smoothing)
  let { width } = kept
  const begin = placeOf(kept, Math.floor(Math.max(0, from) / width))
  const end = to === Infinity ? kept.length : placeOf(kept, Math.floor(to / width) + 1)
  const part = slice(kept.columns, begin, end)
  let columns = part
  while (columns.step.length > most) columns = joined(part, (width *= 2))
  return { width, columns }
}

/** Of the first bucket that is not before this one. */
function placeOf({ columns: { step }, length, width }: Kept, bucket: number): number {
  const bucketAt = (place: number): number => Math.floor(step[place]! / width)
  // Nearly always it is the last, or behind it.
  if (length === 0 || bucketAt(length - 1) < bucket) return length
  let [low, high] = [0, length - 1]
  while (low < high) {
    const middle = (low + high) >> 1
    if (bucketAt(middle) < bucket) low = middle + 1
    else high = middle
  }
  return low
}

const newColumns = (room: number): Columns =>
  Object.fromEntries(FIELDS.map((field) => [field, new Float64Array(room)])) as Columns

const slice = (columns: Columns, begin: number, end: number): Columns =>
  Object.fromEntries(FIELDS.map((field) => [field, columns[field].slice(begin, end)])) as Columns

const numberOf = (value: number | string | null): number => (typeof value === 'number' ? value : NaN)

/** Into columns of one row. */
function valuesOf(row: Charted, at: number, into: Columns): Columns {
  const { step, value, min, max, minRank, maxRank, count, expected, nan, inf } = row
  into.step[0] = step
  into.time[0] = at
  into.value[0] = numberOf(value)
  into.min[0] = numberOf(min)
  into.max[0] = numberOf(max)
  into.minRank[0] = minRank ?? -1
  into.maxRank[0] = maxRank ?? -1
  // Who logged NaN was there.
  into.count[0] = count + nan + inf
  into.expected[0] = expected
  into.odd[0] = nan + inf
  into.rows[0] = 1
  into.smooth[0] = NaN
  return into
}

function copy(into: Columns, at: number, from: Columns, of: number): void {
  for (const field of FIELDS) into[field][at] = from[field][of]!
}

/**
 * The moving average with weights that fall by `factor` from row to row, divided by their sum: else it would
 * begin at 0.
 */
function smooth({ value, smooth: to }: Columns, length: number, factor: number): void {
  let [sum, weights] = [0, 0]
  for (let at = 0; at < length; at++) {
    const one = value[at]!
    if (Number.isFinite(one)) {
      sum = sum * factor + one
      weights = weights * factor + 1
    }
    to[at] = weights === 0 ? NaN : sum / weights
  }
}

/** Buckets of `width` steps. */
function joined(columns: Columns, width: number): Columns {
  const out = newColumns(columns.step.length)
  let [length, last] = [0, -1]
  for (let at = 0; at < columns.step.length; at++) {
    const bucket = Math.floor(columns.step[at]! / width)
    if (bucket === last) merge(out, length - 1, columns, at)
    else copy(out, length++, columns, at)
    last = bucket
  }
  return slice(out, 0, length)
}

/** NaN stands for nothing: a bucket has a value as long as one of its rows has. */
function merge(into: Columns, at: number, from: Columns, of: number): void {
  const rows = into.rows[at]! + from.rows[of]!
  const [old, value] = [into.value[at]!, from.value[of]!]
  if (Number.isNaN(old)) into.value[at] = value
  else if (!Number.isNaN(value)) into.value[at] = old + (value - old) * (from.rows[of]! / rows)
  if (from.min[of]! < into.min[at]! || Number.isNaN(into.min[at])) {
    into.min[at] = from.min[of]!
    into.minRank[at] = from.minRank[of]!
  }
  if (from.max[of]! > into.max[at]! || Number.isNaN(into.max[at])) {
    into.max[at] = from.max[of]!
    into.maxRank[at] = from.maxRank[of]!
  }
  into.step[at] = Math.min(into.step[at]!, from.step[of]!)
  into.time[at] = Math.max(into.time[at]!, from.time[of]!)
  into.count[at] = Math.min(into.count[at]!, from.count[of]!)
  into.expected[at] = Math.max(into.expected[at]!, from.expected[of]!)
  into.odd[at]! += from.odd[of]!
  into.rows[at] = rows
  into.smooth[at] = from.smooth[of]!
}
