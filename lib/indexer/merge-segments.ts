/**
 * Merges segments into one Parquet file, in which each is a row group.
 *
 * Their bytes are copied unchanged, and a new footer points into them. Row groups must agree on one schema,
 * so a column that a segment lacks, or has in a narrower type, is added after them.
 */
import { parquetMetadata } from 'hyparquet/src/metadata.js'
import { deserializeTCompactProtocol } from 'hyparquet/src/thrift.js'
import type { ColumnChunk, FileMetaData, RowGroup, SchemaElement } from 'hyparquet/src/types.js'
import { present } from '../base/assert.ts'
import { greatest, least } from '../base/extremes.ts'
import { encodeFooter, ParquetBuilder, runLengths } from '../derived/parquet.ts'
import {
  mergedName,
  RENAMED_KEY,
  type MergedSegments,
  type SegmentFile,
  type StepRange,
} from '../derived/segment-schema.ts'
import { BundleWriter } from './bundles.ts'
import { MERGED_CHUNKS_MAX } from './limits.ts'
import type { Pass } from './part.ts'

type Schema = Map<string, SchemaElement>

interface Copied {
  segment: SegmentFile
  base: number
  footer: FileMetaData
}

/** Merges as many of the first segments as one footer can describe, and at least one. */
export function mergeSegments(
  pass: Pass,
  due: readonly SegmentFile[],
): { bundle: MergedSegments; count: number } {
  const { first } = present(due[0], 'a merge has a segment')
  const out = new BundleWriter<SegmentFile>(pass, mergedName(first))
  const copies: Copied[] = []
  let schema: Schema = new Map()
  for (const segment of due) {
    const data = pass.read(segment)
    const footer = parquetMetadata(data.buffer as ArrayBuffer)
    const wider = widened(schema, footer)
    if (wider === null || (copies.length > 0 && wider.size * copies.length > MERGED_CHUNKS_MAX)) break
    schema = wider
    copies.push({ segment, base: out.bytes, footer })
    out.add(segment, data)
  }
  const groups = copies.flatMap((copy) =>
    copy.footer.row_groups.map((group) => completed(pass, out, schema, copy, group)),
  )
  const metadata = { [RENAMED_KEY]: JSON.stringify(Object.fromEntries(copies.flatMap(renamedIn))) }
  const bundle: MergedSegments = {
    ...out.finish(encodeFooter([...schema.values()], groups, metadata)),
    first,
    last: greatest(out.parts.map(({ last }) => last)),
    records: out.parts.reduce((sum, { records }) => sum + records, 0),
    steps: spanOf(out.parts.flatMap(({ steps }) => steps ?? [])),
    systemSteps: spanOf(out.parts.flatMap(({ systemSteps }) => systemSteps ?? [])),
  }
  return { bundle, count: copies.length }
}

const spanOf = (steps: readonly number[]): StepRange | null =>
  steps.length === 0 ? null : [least(steps), greatest(steps)]

function renamedIn({ footer }: Copied): [string, unknown][] {
  const json = footer.key_value_metadata?.find(({ key }) => key === RENAMED_KEY)?.value
  return Object.entries(JSON.parse(json ?? '{}') as Record<string, unknown>)
}

/** Null if a column has integers in one and fractions in the other, as the times of an import may. */
function widened(schema: Schema, footer: FileMetaData): Schema | null {
  const wider = new Map(schema)
  for (const column of footer.schema.slice(1)) {
    const known = wider.get(column.name)?.type
    if (known === undefined || known === 'FLOAT') wider.set(column.name, column)
    else if (known !== column.type && column.type !== 'FLOAT') return null
  }
  return wider
}

function completed(
  pass: Pass,
  out: BundleWriter<SegmentFile>,
  schema: Schema,
  { segment, base }: Copied,
  group: RowGroup,
): RowGroup {
  const own = new Map(group.columns.map((chunk) => [chunk.meta_data?.path_in_schema[0], chunk]))
  const rows = Number(group.num_rows)
  const added = new ParquetBuilder(rows)
  const nulls = { levels: runLengths([[0, rows]], 1), values: new Float64Array() }
  let data: Uint8Array | undefined
  const columns = [...schema.values()].map((column) => {
    const chunk = own.get(column.name)
    if (chunk !== undefined && chunk.meta_data?.type === column.type) return moved(chunk, base)
    const { levels, values } = chunk === undefined ? nulls : floatsOf((data ??= pass.read(segment)), chunk)
    const page = {
      type: column.type ?? 'DOUBLE',
      encoding: 'PLAIN',
      data: new Uint8Array(values.buffer),
    } as const
    return moved(added.addEncoded(column.name, page, levels, rows - values.length), out.bytes)
  })
  out.append(added.take())
  return { ...group, columns }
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
