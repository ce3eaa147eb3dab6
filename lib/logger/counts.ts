/**
 * Histograms and confusion matrices, of whatever a user passes.
 *
 * In: numbers, or classes. Out: the body of a record; an Error in words where something is neither.
 * Invariant: lib/python/rankzero/_media/histogram.py and confusion.py say the same of the same values.
 */
import { RECORD_BYTES_MAX } from '../journal/limits.ts'
import { cellsOf, inOrder, type Confusion } from '../record/confusion.ts'
import { histogramOf, histogramOfBins, type Histogram } from '../record/histogram.ts'
import { jsonBytes } from './plain.ts'
import type { Bins, Classes, Numbers } from './types.ts'
import { isTensor } from './tensors.ts'
import { numberOf } from './values.ts'

/** Room for the name, and for the frame of the record. */
const COUNTS_BYTES_MAX = RECORD_BYTES_MAX - 16 * 1024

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
  labels: readonly string[] | null = null,
): Confusion {
  const names = labels === null ? null : Array.from(labels, String)
  const confusion = predicted === null ? fromMatrix(arrayOf(actual) as readonly ArrayLike<number>[], names)
    : fromPairs(listOf(arrayOf(actual)), listOf(arrayOf(predicted)), names)
  if (jsonBytes(confusion) <= COUNTS_BYTES_MAX) return confusion
  throw new Error('too many classes: the matrix exceeds the record limit of 1 MiB')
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
): Confusion {
  if (actual.length !== predicted.length) {
    throw new Error(`the lengths differ: ${actual.length} actual and ${predicted.length} predicted classes`)
  }
  const names = labels ?? [...new Set([...actual, ...predicted].map(String))].sort(inOrder)
  const places = new Map(names.map((name, place) => [name, place]))
  const placeOf = (value: number | string): number => {
    const isPlace = labels !== null && typeof value === 'number' && value >= 0 && value < names.length
    const place = isPlace ? value : places.get(String(value))
    if (place === undefined) {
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
