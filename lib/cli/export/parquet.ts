/**
 * Tables as a Parquet file, a row group each.
 *
 * In: tables of one form. Out: the bytes of the file, in order; memory holds one table.
 * Texts are strings, steps and counts integers, flags booleans; a null is a null, and a NaN that was logged a
 * NaN. Columns that tell metrics apart have bounds, so that a reader can pass over what it does not want.
 */
import {
  ParquetBuilder, repeatsOf, withoutNulls, type ParquetColumn, type Repeat,
} from '../../derived/parquet.ts'
import type { Column, Table } from '../../query/tables/core-table.ts'

/** Whole numbers of a double that need 64 bits. */
const WHOLE = new Set(['step', 'time'])
/** Always there. */
const REQUIRED = new Set([
  'metric', 'step', 'rank', 'count', 'expected', 'nan', 'inf', 'time', 'instance', 'attempt', 'role',
])

export class ParquetFile {
  private readonly file = new ParquetBuilder(0, undefined, true)

  /** What there is to be written. */
  add(table: Table): Uint8Array {
    this.file.nextGroup(table.length)
    for (const column of table.columns) this.file.add(columnOf(column))
    return this.file.take().slice()
  }

  /** The rest of the file. */
  end(): Uint8Array {
    return this.file.finish()
  }
}

function columnOf(column: Column): ParquetColumn {
  const { name } = column
  const optional = (present: Repeat<boolean>[]): Repeat<boolean>[] | undefined =>
    REQUIRED.has(name) ? undefined : present
  if (column.type === 'bool') return { name, type: 'boolean', values: column.data }
  if (column.type === 'text') {
    const present = optional([[true, column.data.length]])
    return { name, type: 'string', repeats: column.data.map((text) => [text, 1]), present }
  }
  if (column.type === 'dict') {
    const all = repeatsOf(column.data.length, (row) => column.values[column.data[row]!] ?? null)
    const repeats = all.filter((one): one is Repeat<string> => one[0] !== null)
    const present = optional(all.map(([text, rows]) => [text !== null, rows]))
    return { name, type: 'string', repeats, present, hasBounds: name === 'metric' }
  }
  if (WHOLE.has(name)) {
    // Adding 0 turns -0 into an integer.
    return { name, type: 'integer', values: new Float64Array(column.data).map((one) => Math.round(one) + 0) }
  }
  const present = presentIn(column)
  return column.type === 'i32'
    ? { name, type: 'plain32', values: withoutNulls(column.data, present), present: optional(present) }
    : { name, type: 'double', values: withoutNulls(column.data, present), present }
}

function presentIn(column: Extract<Column, { type: 'f64' | 'i32' }>): Repeat<boolean>[] {
  const { data, nulls } = column
  if (nulls !== null) return repeatsOf(data.length, (row) => nulls[row] !== 1)
  if (column.type === 'i32' || column.exact || !column.data.includes(NaN)) return [[true, data.length]]
  return repeatsOf(data.length, (row) => !Number.isNaN(data[row]))
}
