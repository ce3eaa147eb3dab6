import { cellsOf, objectsOf, type Column, type Table } from './core-table.ts'

/** As numbers, also where JSON has a name for them. */
export type InNumbers<One> = {
  [Name in keyof One]: [number] extends [One[Name]] ? Exclude<One[Name], string> : One[Name]
}

/** Texts are strings, flags 0 or 1, and numbers doubles, among which a null is NaN. */
export type ColumnsOf<One> = {
  [Name in keyof One]-?: [string] extends [One[Name]] ? (string | null)[]
    : [boolean] extends [One[Name]] ? Uint8Array : Float64Array
}

const asItIs = (value: number): number => value

/** A lazy query result. Each iteration reads the run again, so it includes new data from a live run. */
export class Selection<One extends object> implements Iterable<One> {
  readonly #read: () => Iterable<Table>

  constructor(read: () => Iterable<Table>) {
    this.#read = read
  }

  /** Yields one object per row, in constant memory. */
  * [Symbol.iterator](): Generator<One, void, undefined> {
    for (const table of this.#read()) yield* objectsOf(table, asItIs) as Iterable<One>
  }

  /**
   * Loads all rows into memory, as one array per column. Numbers are a `Float64Array` with NaN for null,
   * booleans a `Uint8Array`, and strings a plain array.
   */
  columns(): ColumnsOf<One> {
    const tables = [...this.#read()]
    const length = tables.reduce((sum, table) => sum + table.length, 0)
    const names = tables[0]?.columns.map(({ name }) => name) ?? []
    return Object.fromEntries(names.map((name, i) =>
      [name, joined(tables.map(({ columns }) => columns[i]!), length)])) as ColumnsOf<One>
  }
}

function joined(parts: readonly Column[], length: number): (string | null)[] | Float64Array | Uint8Array {
  const type = parts[0]!.type
  if (type === 'text' || type === 'dict') {
    const texts: (string | null)[] = []
    for (const part of parts) {
      const cell = cellsOf(part)
      for (let row = 0; row < part.data.length; row++) texts.push(cell(row) as string | null)
    }
    return texts
  }
  const all = type === 'bool' ? new Uint8Array(length) : new Float64Array(length)
  let at = 0
  for (const part of parts) {
    all.set(part.data as Float64Array, at)
    const nulls = part.type === 'f64' || part.type === 'i32' ? part.nulls : null
    for (let row = 0; nulls !== null && row < nulls.length; row++) if (nulls[row] === 1) all[at + row] = NaN
    at += part.data.length
  }
  return all
}
