/**
 * Histograms and confusion matrices, of whatever a user passes.
 *
 * In: numbers, or classes. Out: the body of a record; an Error in words where something is neither.
 * Invariant: lib/python/rankzero/_media/histogram.py and confusion.py say the same of the same values.
 */
import { RECORD_BYTES_MAX } from '../../journal/limits.ts'
import { cellsOf, inOrder, type Confusion } from '../../record/confusion.ts'
import { histogramOf, histogramOfBins, type Histogram } from '../../record/histogram.ts'
import { jsonBytes } from '../values/plain.ts'
import type { Bins, Classes, Numbers } from '../types.ts'
import { isTensor } from '../values/tensors.ts'
import { numberOf } from '../values/values.ts'

/** Room for the name, and for the frame of the record. */
const COUNTS_BYTES_MAX = RECORD_BYTES_MAX - 16 * 1024
const [PART_CELLS, CELLS_MAX] = [15_000, 2 ** 21]

export function numbersToHistogram(values: Numbers | Bins): Histogram {
  if (typeof values === 'object' && values !== null && 'edges' in values) return fromBins(values)
  const data = isTensor(values) ? values.dataSync() : values
  return histogramOf(isNumbers(data) ? data : flat(data, []))
}

/** BigInts become numbers one by one. */
const isNumbers = (values: unknown): values is Float64Array => ArrayBuffer.isView(values)
  && !(values instanceof DataView) && typeof (values as Float64Array)[0] !== 'bigint'

function flat(given: unknown, into: number[]): number[] {
  const values = isTensor(given) ? given.dataSync() : given
  const isSeveral = typeof values === 'object' && values !== null && Symbol.iterator in values
  if (!isSeveral) {
    const number = numberOf(values)
    if (typeof number === 'string') throw new Error(`${named(values)} is not a number`)
    into.push(number)
  } else for (const value of values as Iterable<unknown>) flat(value, into)
  return into
}

function named(value: unknown): string {
  if (typeof value === 'string') return `'${value.slice(0, 40)}'`
  return value === null ? 'null' : typeof value === 'number' ? `${value}` : `a value of type ${typeof value}`
}

function fromBins({ counts, edges }: Bins): Histogram {
  const all = [...counts, ...edges]
  if (edges.length !== counts.length + 1 || !all.every(Number.isFinite)) {
    throw new Error('counts and edges must be finite numbers, with one more edge than counts')
  }
  if (!counts.every((count) => Number.isSafeInteger(count) && count >= 0)) {
    throw new Error('counts must be non-negative integers')
  }
  if (edges.some((edge, i) => i > 0 && edge < edges[i - 1]!)) {
    throw new Error('edges must be in ascending order')
  }
  return histogramOfBins(counts, edges)
}

/** `predicted` null: `actual` is a matrix. */
export function classesToConfusion(
  actual: Classes | readonly ArrayLike<number>[], predicted: Classes | null,
  labels: readonly (string | number)[] | null = null,
): Confusion {
  const names = labels === null ? null : distinct(Array.from(labels, String))
  const hasNames = Array.from(labels ?? []).some((label) => typeof label === 'string')
  return predicted === null ? fromMatrix(arrayOf(actual) as readonly ArrayLike<number>[], names)
    : fromPairs(listOf(arrayOf(actual)), listOf(arrayOf(predicted)), names, hasNames)
}

/** The bodies of its records: several, if it is too large for one. */
export function partsOf(confusion: Confusion): Partial<Confusion>[] {
  if (jsonBytes(confusion) <= COUNTS_BYTES_MAX) return [confusion]
  const [{ labels, cells }, size] = [confusion, 3 * PART_CELLS]
  if (cells.length > 3 * CELLS_MAX || jsonBytes(labels) > RECORD_BYTES_MAX / 2) {
    throw new Error(`the matrix has more than ${CELLS_MAX} nonzero cells, or 512 KiB of labels`)
  }
  const count = Math.max(1, Math.ceil(cells.length / size))
  return Array.from({ length: count }, (_, at) => ({
    cells: cells.slice(at * size, (at + 1) * size), part: [at, count], ...at === count - 1 && { labels },
  }))
}

/** Ranks merge classes by their labels, and ImageNet has two called `crane`. */
function distinct(names: readonly string[]): string[] {
  const seen = new Map<string, number>()
  return names.map((name) => {
    const nth = (seen.get(name) ?? 0) + 1
    seen.set(name, nth)
    return nth === 1 ? name : `${name} (${nth})`
  })
}

const arrayOf = (classes: unknown): unknown => isTensor(classes) ? classes.arraySync() : classes

function listOf(classes: unknown): (number | string)[] {
  const isList = typeof classes === 'object' && classes !== null && Symbol.iterator in classes
  if (!isList) throw new Error('classes must be an array')
  return Array.from(classes as Iterable<unknown>, (value) => {
    const number = typeof value === 'string' ? value : numberOf(value)
    if (typeof value === 'string' || Number.isSafeInteger(number)) return number
    throw new Error(`${named(value)} is neither a class index nor a class name`)
  })
}

function fromPairs(
  actual: readonly (number | string)[], predicted: readonly (number | string)[], labels: string[] | null,
  hasNames: boolean,
): Confusion {
  if (actual.length !== predicted.length) {
    throw new Error(`the lengths differ: ${actual.length} actual and ${predicted.length} predicted classes`)
  }
  const classes = [...new Set([...actual, ...predicted])]
  const names = labels ?? [...new Set(classes.map(String))].sort(inOrder)
  const places = new Map(names.map((name, place) => [name, place]))
  const isIndexed = classes.every((one) => typeof one === 'string' || (one >= 0 && one < names.length))
  // One reading for the whole call. Numeric labels are the classes, as in scikit-learn.
  const byLabel = classes.every((one) => places.has(String(one))) && !(isIndexed && hasNames)
  const placeOf = (value: number | string): number => {
    const place = byLabel || typeof value === 'string' ? places.get(String(value)) : value
    if (place === undefined || place < 0 || place >= names.length) {
      throw new Error(`class ${named(value)} is out of range for ${names.length} labels`)
    }
    return place
  }
  const counts = new Map<number, number>()
  actual.forEach((value, i) => {
    const cell = placeOf(value) * names.length + placeOf(predicted[i]!)
    counts.set(cell, (counts.get(cell) ?? 0) + 1)
  })
  return { labels: names, cells: cellsOf(counts, names.length) }
}

function fromMatrix(rows: readonly ArrayLike<number>[], labels: string[] | null): Confusion {
  const names = labels ?? Array.from(rows, (_, place) => String(place))
  if (names.length !== rows.length || !rows.every((row) => row.length === rows.length)) {
    throw new Error('the matrix must be square, with one label per class')
  }
  const counts = new Map<number, number>()
  rows.forEach((row, actual) => Array.from(row).forEach((count, predicted) => {
    if (!Number.isSafeInteger(count) || count < 0) {
      throw new Error('the matrix must contain non-negative integer counts, not normalized values')
    }
    if (count > 0) counts.set(actual * names.length + predicted, count)
  }))
  return { labels: names, cells: cellsOf(counts, names.length) }
}
