/**
 * Numbers as bytes, which the page reads without parsing them. Pure.
 *
 * The length of the head (4 bytes, little-endian); the head, JSON, padded with spaces until both are a
 * multiple of 8 bytes; then one column after the other, each padded to a multiple of 8 bytes: steps and
 * times as doubles, all others as 32-bit floats. Series that include the field `last` are not rounded: their
 * heads give the form of each column. Equal columns are decoded to one array, so readers must not write.
 * A series with exact x values is followed by two columns of doubles: their steps, and the values.
 */
import type { ExactX } from './core-exact-x.ts'
import { FIELDS, type Columns, type Field } from './core-series.ts'

export { FIELDS }

export interface SeriesHead {
  /** Id, as in RunLine. */
  run: string
  metric: string
  length: number
  /** Steps of one bucket. */
  width: number
  /** Of abandoned values: the branch that they belong to. */
  branch?: number | undefined
  /** The series is empty because its run could not be read. */
  isUnreadable?: true | undefined
}

export type Sent = SeriesHead & {
  columns: Columns
  /** Of the requested axis. In the data of a saved page: this metric's own values, for its use as an axis. */
  exactX?: ExactX | undefined
}

export interface MapHead {
  metric: string
  /** Ranks that logged it, ascending: the rows of `cells`. */
  ranks: number[]
  /** Steps of one column. */
  width: number
}

/** One metric of all ranks: `cells` row by row, NaN where a rank has nothing there. */
export interface RankMap extends MapHead {
  steps: Float64Array
  cells: Float64Array
}

/** How a column is sent: as 32-bit floats, as doubles, or as the place of an equal column of its series. */
type Form = 'f' | 'd' | number
type Column = readonly [form: Form, numbers: Float64Array]

interface Head {
  series: (SeriesHead & { forms?: Form[]; exactXs?: number })[]
  isPart: boolean
  fields: readonly Field[]
}

const padded = (size: number): number => Math.ceil(size / 8) * 8
const roundedForm = (field: Field): Form => (/step|time/i.test(field) ? 'd' : 'f')

/** The shortest forms that change no number. Most columns of a chart with one row per bucket are equal. */
function exactForms(columns: readonly Float64Array[]): Form[] {
  return columns.map((column, at) => {
    const equal = columns.findIndex((other) => other === column || isEqual(other, column))
    return equal < at ? equal : fitsFloat32(column) ? 'f' : 'd'
  })
}

function isEqual(a: Float64Array, b: Float64Array): boolean {
  for (let at = 0; at < a.length; at++) if (!Object.is(a[at], b[at])) return false
  return true
}

function fitsFloat32(column: Float64Array): boolean {
  for (const one of column) if (Math.fround(one) !== one && !Number.isNaN(one)) return false
  return true
}

function pack(head: unknown, all: readonly Column[]): Uint8Array {
  const columns = all.filter(([form]) => typeof form === 'string')
  const json = new TextEncoder().encode(JSON.stringify(head))
  const begin = padded(4 + json.length)
  const sizeOf = ([form, { length }]: Column): number => (form === 'd' ? 8 * length : padded(4 * length))
  const bytes = new Uint8Array(begin + columns.reduce((sum, column) => sum + sizeOf(column), 0))
  new DataView(bytes.buffer).setUint32(0, begin - 4, true)
  bytes.fill(0x20, 4, begin).set(json, 4)
  let at = begin
  for (const column of columns) {
    const [form, numbers] = column
    new (form === 'd' ? Float64Array : Float32Array)(bytes.buffer, at, numbers.length).set(numbers)
    at += sizeOf(column)
  }
  return bytes
}

/** Takes one column after the other. Numbers are doubles again, so that their readers have one kind. */
function unpack(buffer: ArrayBuffer): {
  head: unknown
  next: (form: Form, length: number) => Float64Array
} {
  const size = new DataView(buffer).getUint32(0, true)
  let at = 4 + size
  return {
    head: JSON.parse(new TextDecoder().decode(new Uint8Array(buffer, 4, size))),
    next(form, length) {
      const from = form === 'd' ? new Float64Array(buffer, at, length) : new Float32Array(buffer, at, length)
      at += padded(from.byteLength)
      return new Float64Array(from)
    },
  }
}

/** What a comparison needs of each run: its line, its envelope and the fields of a `Readout`. */
export const LINE: readonly Field[] =
  ['step', 'lastStep', 'rows', 'finite', 'value', 'last', 'low', 'high', 'odd']

/** `isPart`: a run is still being read, and there is more. Columns that are not in `fields` are read as 0. */
export function encodeSeries(
  sent: readonly Sent[],
  isPart: boolean,
  fields: readonly Field[] = FIELDS,
): Uint8Array {
  const isExact = fields.includes('last')
  const series = sent.map(({ run, metric, length, width, branch, isUnreadable, columns, exactX }) => ({
    run, metric, length, width, branch, isUnreadable,
    ...(isExact && { forms: exactForms(fields.map((field) => columns[field])) }),
    ...(exactX && { exactXs: exactX.size }),
  }))
  const columns = sent.flatMap(({ columns: own, exactX }, place) => [
    ...fields.map((field, at): Column => [series[place]!.forms?.[at] ?? roundedForm(field), own[field]]),
    ...(exactX ? [exactX.keys(), exactX.values()] : []).map((one): Column => ['d', Float64Array.from(one)]),
  ])
  return pack({ series, isPart, fields } satisfies Head, columns)
}

export function decodeSeries(buffer: ArrayBuffer): { series: Sent[]; isPart: boolean } {
  const { head, next } = unpack(buffer)
  const { series, isPart, fields } = head as Head
  const decoded = series.map(({ forms = fields.map(roundedForm), exactXs, ...one }): Sent => {
    const read: Float64Array[] = []
    for (const form of forms) read.push(typeof form === 'number' ? read[form]! : next(form, one.length))
    const zeros = new Float64Array(one.length)
    const columns = FIELDS.map((field) => [field, read[fields.indexOf(field)] ?? zeros])
    const sent = { ...one, columns: Object.fromEntries(columns) as Columns }
    if (exactXs === undefined) return sent
    const [steps, xs] = [next('d', exactXs), next('d', exactXs)]
    return { ...sent, exactX: new Map(Array.from(steps, (step, at) => [step, xs[at] ?? NaN])) }
  })
  return { isPart, series: decoded }
}

export const encodeMap = ({ steps, cells, ...head }: RankMap): Uint8Array =>
  pack({ ...head, columns: steps.length }, [
    ['d', steps],
    ['f', cells],
  ])

export function decodeMap(buffer: ArrayBuffer): RankMap {
  const { head, next } = unpack(buffer)
  const { columns, ...rest } = head as MapHead & { columns: number }
  const steps = next('d', columns)
  return { ...rest, steps, cells: next('f', columns * rest.ranks.length) }
}
