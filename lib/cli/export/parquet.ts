/**
 * Tables as a Parquet file, a row group each.
 *
 * In: tables of one form. Out: the bytes of the file, in order; memory holds one table.
 * Texts are strings, steps and counts integers, flags booleans; a null is a null, and a NaN that was logged a
 * NaN. Columns that tell metrics apart have bounds, so that a reader can pass over what it does not want.
 */
import { ByteWriter, ParquetWriter, type Element, type Source } from 'hyparquet-writer'
import type { Column, Table } from '../../query/tables/core-table.ts'

/** Whole numbers of a double that need 64 bits. */
const WHOLE = new Set(['step', 'time'])
/** Always there. */
const REQUIRED = new Set([
  'metric', 'step', 'rank', 'count', 'expected', 'nan', 'inf', 'time', 'instance', 'attempt', 'role',
])
const WITH_BOUNDS = new Set(['metric', 'step'])

export class ParquetFile {
  private readonly bytes = new ByteWriter()
  private file: ParquetWriter | null = null

  /** What there is to be written. */
  add(table: Table): Uint8Array {
    this.file ??= new ParquetWriter({
      writer: this.bytes, schema: schemaOf(table), codec: 'UNCOMPRESSED', createdBy: 'rankzero',
    })
    if (table.length > 0) {
      this.file.write({ columnData: table.columns.map(sourceOf), rowGroupSize: table.length, pageSize: 0 })
    }
    return this.taken()
  }

  /** The rest of the file. */
  end(): Uint8Array {
    this.file?.finish()
    return this.taken()
  }

  private taken(): Uint8Array {
    const bytes = this.bytes.getBytes().slice()
    this.bytes.index = 0
    return bytes
  }
}

function schemaOf({ columns }: Table): Element[] {
  return [{ name: 'rankzero', num_children: columns.length }, ...columns.map((column): Element => {
    const { name, type } = column
    const repetition_type = type === 'bool' || REQUIRED.has(name) ? 'REQUIRED' : 'OPTIONAL'
    if (type === 'dict' || type === 'text') {
      const text = { converted_type: 'UTF8', logical_type: { type: 'STRING' } } as const
      return { name, type: 'BYTE_ARRAY', ...text, repetition_type }
    }
    if (type === 'bool') return { name, type: 'BOOLEAN', repetition_type }
    if (WHOLE.has(name)) return { name, type: 'INT64', repetition_type }
    return { name, type: type === 'i32' ? 'INT32' : 'DOUBLE', repetition_type }
  })]
}

function sourceOf(column: Column): Source {
  const { name, type, data } = column
  const statistics = WITH_BOUNDS.has(name)
  if (type === 'dict') {
    const texts = Array.from(column.data, (place) => column.values[place] ?? null)
    return { name, data: texts, encoding: 'RLE_DICTIONARY', statistics }
  }
  if (type === 'text') return { name, data: column.data, encoding: 'PLAIN', statistics }
  if (type === 'bool') return { name, data: Array.from(column.data, (flag) => flag === 1), statistics }
  const cells = WHOLE.has(name) ? wholes(data as Float64Array) : withNulls(column)
  return { name, data: cells, encoding: 'PLAIN', statistics }
}

const wholes = (data: Float64Array): BigInt64Array =>
  BigInt64Array.from(data, (value) => BigInt(Math.round(value)))

/** As it is where nothing is null. */
function withNulls(column: Extract<Column, { type: 'f64' | 'i32' }>): Source['data'] {
  const { data, nulls } = column
  if (nulls !== null) return Array.from(data, (value, row) => nulls[row] === 1 ? null : value)
  if (column.type === 'i32' || column.exact || !data.some(Number.isNaN)) return data
  return Array.from(data, (value) => Number.isNaN(value) ? null : value)
}
