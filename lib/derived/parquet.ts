/**
 * Writes Parquet files from typed arrays.
 *
 * hyparquet supplies the page headers and the footer. Its table-level functions are not used: they are
 * asynchronous and handle each cell, null or not, as a JavaScript value. Here a float column is one copy,
 * and nulls cost nothing.
 */
import { constants, gzipSync } from 'node:zlib'
import type { ColumnChunk, Encoding, RowGroup, SchemaElement } from 'hyparquet/src/types.js'
import { ByteWriter } from 'hyparquet-writer/src/bytewriter.js'
import { writePageHeader } from 'hyparquet-writer/src/datapage.js'
import { writeMetadata } from 'hyparquet-writer/src/metadata.js'
import { crc32 } from '../base/crc32.ts'
import type { ByteRange } from './files.ts'
import type { Chunk, Coding } from './parquet-chunk.ts'

/** Consecutive rows with the same value. */
export type Repeat<T> = readonly [value: T, rows: number]

export type ParquetColumn = { name: string } &
  /** INT64, or DOUBLE if a value is not an integer. */
  (
    | { type: 'integer'; values: Float64Array }
    /** Nullable. `values` has only the `present` rows. `float`: FLOAT if that is exact, else DOUBLE. */
    | { type: 'float' | 'double'; values: Float64Array; present: readonly Repeat<boolean>[]; gzip?: true }
    | { type: 'int32'; repeats: readonly Repeat<number>[] }
    /** Nullable with `present`, and `repeats` then has only those rows. `hasBounds`: with statistics. */
    | { type: 'string'; repeats: readonly Repeat<string>[]; present?: Present; hasBounds?: boolean }
    /** INT32, for values that seldom repeat. Nullable in the same way. */
    | { type: 'plain32'; values: Int32Array; present?: Present }
    | { type: 'boolean'; values: Uint8Array }
  )

type Present = readonly Repeat<boolean>[] | undefined

const MAGIC = 0x31524150
const TEXT = { converted_type: 'UTF8', logical_type: { type: 'STRING' } } as const

interface Page {
  type: NonNullable<SchemaElement['type']>
  encoding: Encoding
  data: Uint8Array
  /** The size of `data` before it was compressed with gzip; absent if it was not. */
  plainBytes?: number
}

export class ParquetBuilder {
  readonly #out: ByteWriter
  readonly #isPortable: boolean
  readonly #groups: RowGroup[] = []
  /** Of the current row group. */
  #rows: number
  #schema: SchemaElement[] = []
  #chunks: ColumnChunk[] = []

  /**
   * @param bytesHint Avoids copies while the file grows.
   * @param isPortable Use uncompressed version 1 pages. fastparquet fails on nulls in version 2 pages.
   */
  constructor(rows: number, bytesHint = 1024, isPortable = false) {
    this.#isPortable = isPortable
    this.#rows = rows
    this.#out = new ByteWriter(bytesHint)
    this.#out.appendUint32(MAGIC)
  }

  /** Starts another row group, which must get the same columns. */
  nextGroup(rows: number): void {
    this.#endGroup()
    this.#rows = rows
    this.#schema = []
  }

  /** The bytes since the last call. They are valid until the next change. */
  take(): Uint8Array {
    const bytes = this.#out.getBytes()
    this.#out.index = 0
    return bytes
  }

  /** Returns null for a column that rankzero does not read back. */
  add(column: ParquetColumn): Chunk | null {
    const levels =
      'present' in column && column.present !== undefined
        ? runLengths(
            column.present.map(([is, n]) => [+is, n]),
            1,
          )
        : null
    if ('repeats' in column) {
      this.#addDictionary(column, levels)
      return null
    }
    if (column.type === 'plain32' || column.type === 'boolean') {
      const page = column.type === 'plain32' ? int32Page(column.values) : bitPage(column.values)
      const start = this.#out.offset
      this.#addPage(page, levels, this.#rows - column.values.length)
      this.#addChunk(column.name, page, start, start, levels !== null)
      return null
    }
    const { name, values } = column
    const start = this.#out.offset
    const { coding, ...plain } =
      column.type === 'integer' ? integerPage(values, this.#isPortable) : floatPage(values, column.type)
    const page = 'gzip' in column ? compressed(plain) : plain
    this.#addPage(page, levels, this.#rows - values.length)
    const { meta_data: meta } = this.#addChunk(name, page, start, start, levels !== null)
    if (page.type === 'INT64' && values.length > 0) {
      const [min, max] = boundsOf(values)
      meta!.statistics = { min_value: BigInt(min), max_value: BigInt(max), null_count: 0n }
    }
    const { data } = page
    return [this.#out.offset - data.length, data.length, crc32(data), values.length, coding]
  }

  /** Stores bytes that no column refers to, which other readers skip. */
  addPrivate(data: Uint8Array): ByteRange {
    const { offset } = this.#out
    this.#out.appendBytes(data)
    return { offset, bytes: data.length, crc: crc32(data) }
  }

  finish(metadata: Record<string, string> = {}): Uint8Array {
    this.#endGroup()
    this.#out.appendBytes(encodeFooter(this.#schema, this.#groups, metadata))
    return this.#out.getBytes()
  }

  /** Adds a nullable float column whose page is already encoded. */
  addEncoded(name: string, page: Page, levels: Uint8Array, nulls: number): ColumnChunk {
    const start = this.#out.offset
    this.#addPage(page, levels, nulls)
    return this.#addChunk(name, page, start, start, true)
  }

  #endGroup(): void {
    const columns = this.#chunks
    const bytes = columns.reduce((sum, { meta_data: meta }) => sum + meta!.total_compressed_size, 0n)
    if (this.#rows > 0) this.#groups.push({ columns, num_rows: BigInt(this.#rows), total_byte_size: bytes })
    this.#chunks = []
  }

  #addDictionary(column: Extract<ParquetColumn, { repeats: unknown }>, levels: Uint8Array | null): void {
    const { name, type, repeats } = column
    const places = new Map<string | number, number>()
    const dictionary = new ByteWriter()
    const indexes = repeats.map(([value, rows]): Repeat<number> => {
      if (!places.has(value)) {
        places.set(value, places.size)
        const text = typeof value === 'string' ? Buffer.from(value) : null
        dictionary.appendInt32(text?.length ?? (value as number))
        if (text !== null) dictionary.appendBytes(text)
      }
      return [places.get(value)!, rows]
    })
    // fastparquet takes an empty page for the rest of the column.
    const isPadded = this.#isPortable && places.size === 0
    if (isPadded) dictionary.appendInt32(0)
    const out = this.#out
    const start = out.offset
    writePageHeader(out, {
      type: 'DICTIONARY_PAGE',
      uncompressed_page_size: dictionary.offset,
      compressed_page_size: dictionary.offset,
      dictionary_page_header: { num_values: isPadded ? 1 : places.size, encoding: 'PLAIN' },
    })
    out.appendBytes(dictionary.getBytes())
    const dataStart = out.offset
    const bits = Math.max(1, 32 - Math.clz32(Math.max(0, places.size - 1)))
    const data = Buffer.concat([Uint8Array.of(bits), runLengths(indexes, bits)])
    const page: Page = { type: type === 'string' ? 'BYTE_ARRAY' : 'INT32', encoding: 'RLE_DICTIONARY', data }
    this.#addPage(page, levels, this.#rows - indexes.reduce((sum, [, rows]) => sum + rows, 0))
    const { meta_data: meta } = this.#addChunk(name, page, start, dataStart, levels !== null)
    if (column.type !== 'string' || column.hasBounds !== true || places.size === 0) return
    const texts = [...places.keys()].map((text) => Buffer.from(String(text))).sort((a, b) => a.compare(b))
    meta!.statistics = { min_value: String(texts[0]), max_value: String(texts.at(-1)), null_count: 0n }
  }

  #addPage({ encoding, data, plainBytes }: Page, levels: Uint8Array | null, nulls: number): void {
    if (this.#isPortable) return this.#addOldPage(encoding, data, levels)
    const size = (levels?.length ?? 0) + data.length
    writePageHeader(this.#out, {
      type: 'DATA_PAGE_V2',
      uncompressed_page_size: (levels?.length ?? 0) + (plainBytes ?? data.length),
      compressed_page_size: size,
      data_page_header_v2: {
        num_values: this.#rows,
        num_rows: this.#rows,
        num_nulls: nulls,
        encoding,
        is_compressed: plainBytes !== undefined,
        definition_levels_byte_length: levels?.length ?? 0,
        repetition_levels_byte_length: 0,
      },
    })
    if (levels !== null) this.#out.appendBytes(levels)
    this.#out.appendBytes(data)
  }

  #addOldPage(encoding: Encoding, data: Uint8Array, levels: Uint8Array | null): void {
    const size = (levels === null ? 0 : 4 + levels.length) + data.length
    writePageHeader(this.#out, {
      type: 'DATA_PAGE',
      uncompressed_page_size: size,
      compressed_page_size: size,
      data_page_header: {
        num_values: this.#rows,
        encoding,
        definition_level_encoding: 'RLE',
        repetition_level_encoding: 'RLE',
      },
    })
    if (levels !== null) {
      this.#out.appendUint32(levels.length)
      this.#out.appendBytes(levels)
    }
    this.#out.appendBytes(data)
  }

  #addChunk(
    name: string,
    { type, encoding, data, plainBytes }: Page,
    start: number,
    dataStart: number,
    isNullable: boolean,
  ): ColumnChunk {
    const size = BigInt(this.#out.offset - start)
    const hasDictionary = dataStart > start
    const chunk: ColumnChunk = {
      file_offset: BigInt(start),
      meta_data: {
        type,
        encodings: hasDictionary ? ['PLAIN', encoding] : [encoding],
        path_in_schema: [name],
        codec: plainBytes === undefined ? 'UNCOMPRESSED' : 'GZIP',
        num_values: BigInt(this.#rows),
        total_uncompressed_size: size + BigInt((plainBytes ?? data.length) - data.length),
        total_compressed_size: size,
        data_page_offset: BigInt(dataStart),
        dictionary_page_offset: hasDictionary ? BigInt(start) : undefined,
      },
    }
    this.#chunks.push(chunk)
    this.#schema.push({
      name,
      type,
      repetition_type: isNullable ? 'OPTIONAL' : 'REQUIRED',
      ...(type === 'BYTE_ARRAY' && TEXT),
    })
    return chunk
  }
}

export function encodeFooter(
  columns: readonly SchemaElement[],
  groups: RowGroup[],
  metadata: Record<string, string>,
): Uint8Array {
  const out = new ByteWriter()
  writeMetadata(out, {
    version: 2,
    created_by: 'rankzero',
    num_rows: groups.reduce((sum, group) => sum + group.num_rows, 0n),
    metadata_length: 0,
    schema: [{ name: 'rankzero', num_children: columns.length }, ...columns],
    row_groups: groups,
    key_value_metadata: Object.entries(metadata).map(([key, value]) => ({ key, value })),
  })
  out.appendUint32(MAGIC)
  return out.getBytes()
}

export function encodeParquet(rows: number, columns: readonly ParquetColumn[]): Uint8Array {
  const builder = new ParquetBuilder(rows)
  for (const column of columns) builder.add(column)
  return builder.finish()
}

export function boundsOf(values: Float64Array): [min: number, max: number] {
  let [min, max] = [Infinity, -Infinity]
  for (let i = 0; i < values.length; i++) {
    if (values[i]! < min) min = values[i]!
    if (values[i]! > max) max = values[i]!
  }
  return [min, max]
}

const bytesOf = ({ buffer, byteOffset, byteLength }: ArrayBufferView): Uint8Array =>
  new Uint8Array(buffer, byteOffset, byteLength)

function floatPage(values: Float64Array, type: 'float' | 'double'): Page & { coding: Coding } {
  const singles = type === 'float' ? new Float32Array(values) : null
  return singles !== null && Buffer.compare(bytesOf(new Float64Array(singles)), bytesOf(values)) === 0
    ? { type: 'FLOAT', encoding: 'PLAIN', coding: 'f32', data: bytesOf(singles) }
    : { type: 'DOUBLE', encoding: 'PLAIN', coding: 'f64', data: bytesOf(values) }
}

/** Measured values have no repeats to find, so only their zero bytes and exponents are shortened. */
const compressed = (page: Page): Page => ({
  ...page,
  data: gzipSync(page.data, { strategy: constants.Z_HUFFMAN_ONLY }),
  plainBytes: page.data.length,
})

const int32Page = (values: Int32Array): Page => ({ type: 'INT32', encoding: 'PLAIN', data: bytesOf(values) })

function bitPage(flags: Uint8Array): Page {
  const data = new Uint8Array(Math.ceil(flags.length / 8))
  for (let i = 0; i < flags.length; i++) data[i >> 3]! |= flags[i]! << (i & 7)
  return { type: 'BOOLEAN', encoding: 'PLAIN', data }
}

/** Deltas would be smaller, but fastparquet decodes them wrongly, without an error. */
function integerPage(values: Float64Array, isPortable: boolean): Page & { coding: Coding } {
  // Two halves, because BigInt is many times slower.
  const halves = new Int32Array(2 * values.length)
  for (let i = 0; i < values.length; i++) {
    const value = values[i]!
    if (!Number.isSafeInteger(value) || Object.is(value, -0)) return floatPage(values, 'double')
    halves[2 * i] = value
    halves[2 * i + 1] = Math.floor(value / 2 ** 32)
  }
  const page = { type: 'INT64', encoding: 'PLAIN' } as const
  if (isPortable) return { ...page, coding: 'i64', data: bytesOf(halves) }
  return { ...page, coding: 'i64.gz', data: gzipSync(halves, { level: 1 }), plainBytes: halves.byteLength }
}

/** Parquet's run-length encoding of values that have `bits` bits. */
export function runLengths(repeats: readonly Repeat<number>[], bits: number): Uint8Array {
  const out = new ByteWriter(64)
  for (let i = 0; i < repeats.length;) {
    const [value] = repeats[i]!
    let rows = 0
    while (repeats[i]?.[0] === value) rows += repeats[i++]![1]
    if (rows === 0) continue
    out.appendVarInt(2 * rows)
    for (let shift = 0; shift < bits; shift += 8) out.appendUint8((value >> shift) & 255)
  }
  return out.getBytes()
}

export function repeatsOf<Value>(length: number, valueAt: (row: number) => Value): Repeat<Value>[] {
  const repeats: Repeat<Value>[] = []
  for (let from = 0, to = 0; from < length; from = to) {
    const value = valueAt(from)
    do to++
    while (to < length && valueAt(to) === value)
    repeats.push([value, to - from])
  }
  return repeats
}

export function withoutNulls<Data extends Float64Array | Int32Array>(
  data: Data,
  present: Repeat<boolean>[],
): Data {
  if (present.every(([isThere]) => isThere)) return data
  const kept = data.slice()
  let [from, to] = [0, 0]
  for (const [isThere, rows] of present) {
    if (isThere) kept.copyWithin(to, from, from + rows)
    to += isThere ? rows : 0
    from += rows
  }
  return kept.subarray(0, to) as Data
}
