/**
 * Tables by column: the one form in which rows, points and texts of a run are read. Pure.
 *
 * In: cells, row by row. Out: tables of a bounded length, so memory is bounded whatever a run holds.
 */
import { jsonNumber } from '../../record/index.ts'

/** Rows of one table, unless its reader wants fewer. */
export const TABLE_ROWS = 65_536
const ROWS_MIN = 256

export type Column = { name: string } & (
  /** `exact`: a NaN is a value, and only `nulls` tells what is null; else a NaN is null. */
  | { type: 'f64'; data: Float64Array; exact: boolean; nulls: Uint8Array | null }
  | { type: 'i32'; data: Int32Array; nulls: Uint8Array | null }
  | { type: 'bool'; data: Uint8Array }
  /** Places in `values`; -1: null. */
  | { type: 'dict'; data: Int32Array; values: string[] }
  | { type: 'text'; data: string[] }
)

export interface Table {
  length: number
  columns: Column[]
}

/** `number`: a NaN is a value; `f64`: it is null. */
type Type = 'f64' | 'number' | 'i32' | 'bool' | 'dict' | 'text'
type Form = Readonly<Record<string, Type>>
interface Arrays {
  f64: Float64Array
  number: Float64Array
  i32: Int32Array
  bool: Uint8Array
  dict: Int32Array
  text: string[]
}

/** A table that grows: whoever fills it writes into `cells`, then raises `length`. */
export class Builder<F extends Form> {
  length = 0
  readonly cells: { readonly [Name in keyof F]: Arrays[F[Name]] }
  /** Rows that it has room for. */
  readonly room: number
  private readonly form: F
  private readonly places = new Map<keyof F, Map<string, number>>()
  private readonly nulls = new Map<keyof F, Uint8Array>()

  /** `rows`: as many at most will come; one that is full, with `rowsMax`, is followed by another. */
  constructor(form: F, rows = Infinity, rowsMax = TABLE_ROWS) {
    this.form = form
    this.room = Math.min(Math.max(rows, ROWS_MIN), rowsMax)
    const cells = Object.entries(form).map(([name, type]) => [name, arrayOf(type, this.room)])
    this.cells = Object.fromEntries(cells) as typeof this.cells
  }

  /** What stands for a text in a `dict` column; -1 for null. */
  place(name: keyof F, text: string | null): number {
    if (text === null) return -1
    const places = this.places.get(name) ?? new Map<string, number>()
    this.places.set(name, places)
    const place = places.get(text) ?? places.size
    places.set(text, place)
    return place
  }

  /** In an `i32` or `number` column. */
  setNull(name: keyof F, row: number): void {
    let nulls = this.nulls.get(name)
    if (nulls === undefined) this.nulls.set(name, nulls = new Uint8Array(this.room))
    nulls[row] = 1
  }

  /** The table as it is: nothing is added to it any more. */
  table(): Table {
    const { length } = this
    const columns = Object.entries(this.form).map(([name, type]): Column => {
      const data = this.cells[name]!
      const nulls = this.nulls.get(name)?.subarray(0, length) ?? null
      const cut = data.length === length ? data : Array.isArray(data) ? data : data.subarray(0, length)
      if (type === 'f64' || type === 'number') {
        return { name, type: 'f64', data: cut as Float64Array, exact: type === 'number', nulls }
      }
      if (type === 'i32') return { name, type, data: cut as Int32Array, nulls }
      if (type === 'bool') return { name, type, data: cut as Uint8Array }
      if (type === 'text') return { name, type, data: cut as string[] }
      return { name, type, data: cut as Int32Array, values: [...this.places.get(name)?.keys() ?? []] }
    })
    return { length, columns }
  }
}

function arrayOf(type: Type, rows: number): Arrays[Type] {
  if (type === 'text') return []
  if (type === 'bool') return new Uint8Array(rows)
  return type === 'f64' || type === 'number' ? new Float64Array(rows) : new Int32Array(rows)
}

export type Cell = string | number | boolean | null

const NONE: ReadonlySet<string> = new Set()

/** An object per row, which leaves out columns of `sparse` that hold null or false. `shown`: see cellsOf. */
export function* objectsOf(
  { length, columns }: Table, shown?: (value: number) => Cell, sparse = NONE,
): Generator<Record<string, Cell>> {
  const readers = columns.map((column) =>
    ({ name: column.name, isSparse: sparse.has(column.name), cell: cellsOf(column, shown) }))
  // V8 makes a slow dictionary of an object that gains this many properties one by one.
  const blank = Object.fromEntries(sparse.size > 0 ? [] : columns.map(({ name }) => [name, null]))
  for (let row = 0; row < length; row++) {
    const one: Record<string, Cell> = { ...blank }
    for (const { name, isSparse, cell } of readers) {
      const value = cell(row)
      if (!isSparse || (value !== null && value !== false)) one[name] = value
    }
    yield one
  }
}

/** Reads a column cell by cell. `shown`: by default a number that is not finite is its name, as in JSON. */
export function cellsOf(column: Column, shown: (value: number) => Cell = jsonNumber): (row: number) => Cell {
  if (column.type === 'text') return (row) => column.data[row]!
  if (column.type === 'bool') return (row) => column.data[row] === 1
  if (column.type === 'dict') return (row) => column.values[column.data[row]!] ?? null
  const { data, nulls } = column
  if (column.type === 'i32') return (row) => nulls !== null && nulls[row] === 1 ? null : data[row]!
  if (column.exact) return (row) => nulls?.[row] === 1 ? null : shown(data[row]!)
  return (row) => Number.isNaN(data[row]) ? null : shown(data[row]!)
}
