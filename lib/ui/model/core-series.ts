/**
 * The columns of a chart as the page receives them, and how a saved page zooms into them. Pure.
 *
 * A bucket holds all rows of `width` steps, from a multiple of `width` on. It keeps their lowest and highest
 * value with the ranks, so no spike is averaged away.
 */
import { SMOOTHED_ROWS_MAX, SMOOTHED_ROWS_MIN } from '../limits.ts'

/** What `api/series` returns unless the request names its fields. */
export const DEFAULT_FIELDS = [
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
/**
 * `step` and `time` belong to a bucket's first row; `lastStep`, `lastTime` and the value `last` to its last.
 * `value`, `low` and `high` are the mean and the extremes of its `finite` row values. `min` and `max` are the
 * extremes of single ranks.
 */
export const FIELDS = [...DEFAULT_FIELDS, 'lastStep', 'lastTime', 'last', 'low', 'high', 'finite'] as const
export type Field = (typeof FIELDS)[number]
export type Columns = Record<Field, Float64Array>
export interface Cut {
  width: number
  columns: Columns
}

interface Kept extends Cut {
  length: number
}

/**
 * Rows with `from` ≤ step ≤ `to`, in at most `most` buckets. `smoothing`, 0 to 1: of `smooth`, which is
 * worked out before anything is joined or cut off, so that it includes the earlier rows.
 */
export function cutOf(kept: Kept, from: number, to: number, most: number, smoothing: number): Cut {
  let { width } = kept
  const begin = placeOf(kept, Math.floor(Math.max(0, from) / width))
  const end = to === Infinity ? kept.length : placeOf(kept, Math.floor(to / width) + 1)
  const { value, rows, finite, step, lastStep } = kept.columns
  const own = smoothingFor(smoothing, rows, lastStep[kept.length - 1]! - step[0]!)
  kept.columns.smooth = smoothed(value, finite, factorPerRow(own, rows.subarray(begin, end)))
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

export const newColumns = (room: number): Columns =>
  Object.fromEntries(FIELDS.map((field) => [field, new Float64Array(room)])) as Columns

const slice = (columns: Columns, begin: number, end: number): Columns =>
  Object.fromEntries(FIELDS.map((field) => [field, columns[field].slice(begin, end)])) as Columns

function copy(into: Columns, at: number, from: Columns, of: number): void {
  for (const field of FIELDS) into[field][at] = from[field][of]!
}

/**
 * The smoothing of one metric. A factor that suits a training loss would make a dozen validation results lag
 * far behind, so a row of a short, sparse metric counts as several, up to the steps between its rows.
 *
 * @param rows The number of rows in each bucket of the whole metric.
 * @param span The steps from its first row to its last.
 */
export function smoothingFor(smoothing: number, rows: Float64Array, span: number): number {
  const total = rows.reduce((sum, one) => sum + one, 0)
  if (total < 2) return smoothing
  return smoothing ** Math.max(1, Math.min(span / (total - 1), SMOOTHED_ROWS_MIN / total))
}

/**
 * Beyond SMOOTHED_ROWS_MAX visible rows, `smoothing` applies to groups of 2, 4, 8… rows. Applied to each row,
 * it would have no visible effect on points that already average thousands of them.
 *
 * @param rows The number of rows in each visible bucket.
 */
export function factorPerRow(smoothing: number, rows: Float64Array): number {
  const groups = rows.reduce((sum, one) => sum + one, 0) / SMOOTHED_ROWS_MAX
  return groups <= 1 ? smoothing : smoothing ** (1 / 2 ** Math.ceil(Math.log2(groups)))
}

/**
 * The exponential moving average with weights that fall by `factor` from row to row. It is divided by the sum
 * of the weights, or it would start at 0. A bucket counts as `rows` equal values, whatever the zoom.
 */
export function smoothed(values: Float64Array, rows: Float64Array, factor: number): Float64Array {
  let [sum, weights] = [0, 0]
  return values.map((value, at) => {
    if (Number.isFinite(value)) {
      const decay = factor ** rows[at]!
      const weight = (1 - decay) / (1 - factor)
      sum = sum * decay + value * weight
      weights = weights * decay + weight
    }
    return weights === 0 ? NaN : sum / weights
  })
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
  const finite = into.finite[at]! + from.finite[of]!
  const [old, value] = [into.value[at]!, from.value[of]!]
  if (Number.isNaN(old)) into.value[at] = value
  else if (!Number.isNaN(value)) into.value[at] = old + (value - old) * (from.finite[of]! / finite)
  if (from.low[of]! < into.low[at]! || Number.isNaN(into.low[at])) into.low[at] = from.low[of]!
  if (from.high[of]! > into.high[at]! || Number.isNaN(into.high[at])) into.high[at] = from.high[of]!
  if (from.min[of]! < into.min[at]! || Number.isNaN(into.min[at])) {
    into.min[at] = from.min[of]!
    into.minRank[at] = from.minRank[of]!
  }
  if (from.max[of]! > into.max[at]! || Number.isNaN(into.max[at])) {
    into.max[at] = from.max[of]!
    into.maxRank[at] = from.maxRank[of]!
  }
  into.step[at] = Math.min(into.step[at]!, from.step[of]!)
  into.count[at] = Math.min(into.count[at]!, from.count[of]!)
  into.expected[at] = Math.max(into.expected[at]!, from.expected[of]!)
  into.odd[at]! += from.odd[of]!
  into.rows[at]! += from.rows[of]!
  into.finite[at] = finite
  for (const field of ['lastStep', 'lastTime', 'last', 'smooth'] as const) into[field][at] = from[field][of]!
}
