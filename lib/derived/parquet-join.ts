/** Makes the row groups of several of our Parquet files agree on one schema. */
import { parquetMetadata } from 'hyparquet/src/metadata.js'
import { deserializeTCompactProtocol } from 'hyparquet/src/thrift.js'
import type { ColumnChunk, FileMetaData, RowGroup, SchemaElement } from 'hyparquet/src/types.js'
import { present } from '../base/assert.ts'
import { ParquetBuilder, runLengths } from './parquet.ts'

export type Schema = Map<string, SchemaElement>
export type Footer = FileMetaData

/** `file` must fill its ArrayBuffer. */
export const footerOf = (file: Uint8Array): Footer => parquetMetadata(file.buffer as ArrayBuffer)

/** Null if a column has integers in one and fractions in the other, as the times of an import may. */
export function widened(schema: Schema, footer: Footer): Schema | null {
  const wider = new Map(schema)
  for (const column of footer.schema.slice(1)) {
    const known = wider.get(column.name)?.type
    if (known === undefined || known === 'FLOAT') wider.set(column.name, column)
    else if (known !== column.type && column.type !== 'FLOAT') return null
  }
  return wider
}

/**
 * Gives a row group all columns of the schema. `added` are the bytes of the new ones, to be stored at `end`.
 *
 * @param read Gives the file of the row group, which has been copied to `base`.
 */
export function completed(
  group: RowGroup,
  schema: Schema,
  read: () => Uint8Array,
  { base, end }: { base: number; end: number },
): { group: RowGroup; added: Uint8Array } {
  const own = new Map(group.columns.map((chunk) => [chunk.meta_data?.path_in_schema[0], chunk]))
  const rows = Number(group.num_rows)
  const added = new ParquetBuilder(rows)
  const nulls = { levels: runLengths([[0, rows]], 1), values: new Float64Array() }
  let data: Uint8Array | undefined
  const columns = [...schema.values()].map((column) => {
    const chunk = own.get(column.name)
    if (chunk !== undefined && chunk.meta_data?.type === column.type) return moved(chunk, base)
    const { levels, values } = chunk === undefined ? nulls : floatsOf((data ??= read()), chunk)
    const page = {
      type: column.type ?? 'DOUBLE',
      encoding: 'PLAIN',
      data: new Uint8Array(values.buffer),
    } as const
    return moved(added.addEncoded(column.name, page, levels, rows - values.length), end)
  })
  return { group: { ...group, columns }, added: added.take() }
}

/** The fields of Parquet's `PageHeader` with the size of a page, and with that of its definition levels. */
interface PageSizes {
  field_3: number
  field_8: { field_5: number }
}

/** A FLOAT column, which we write as one plain page. */
function floatsOf(file: Uint8Array, chunk: ColumnChunk): { levels: Uint8Array; values: Float64Array } {
  const reader = { view: new DataView(file.buffer), offset: Number(chunk.file_offset) }
  const header = deserializeTCompactProtocol(reader) as unknown as PageSizes
  const [valuesAt, end] = [reader.offset + header.field_8.field_5, reader.offset + header.field_3]
  const values = new Float64Array(new Float32Array(file.buffer.slice(valuesAt, end)))
  return { levels: file.subarray(reader.offset, valuesAt), values }
}

function moved(chunk: ColumnChunk, by: number): ColumnChunk {
  const meta = present(chunk.meta_data, 'our chunks have metadata')
  chunk.file_offset += BigInt(by)
  meta.data_page_offset += BigInt(by)
  if (meta.dictionary_page_offset !== undefined) meta.dictionary_page_offset += BigInt(by)
  return chunk
}
