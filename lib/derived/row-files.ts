/** Encodes and decodes rows/*.parquet, the merged rows of a run (docs/reference/parquet.md). */
import { gunzipSync } from 'node:zlib'
import { present } from '../base/assert.ts'
import type { ByteRange } from './files.ts'
import { decodeChunk, type Chunk } from './parquet-chunk.ts'
import { ParquetBuilder, repeatsOf, withoutNulls, type Repeat } from './parquet.ts'

/** `metric` is an ID. `isNull` is 1 if the row has no value. Without a `count`, it has no extremes. */
export const ROW_AT = { metric: 0, step: 1, time: 2, value: 3, min: 4, max: 5, count: 6, isNull: 7 } as const
export const ROW_STRIDE = 8
/** What a page without values may hold. */
const PAGE_SLACK_BYTES = 64

const INTEGERS = ['step', 'time', 'count'] as const
const DOUBLES = ['value', 'min', 'max'] as const
const STORED = ['step', 'time', ...DOUBLES, 'count'] as const

/** Stored in the file, where other readers skip it. */
export interface RowIndex {
  /** In row order, one for each metric. */
  blocks: [metric: number, rows: number, firstStep: number, lastStep: number][]
  chunks: Record<(typeof STORED)[number], Chunk>
  hasValue: Repeat<boolean>[]
}

interface Named {
  name: string
  role: string
}

/**
 * @param rows `ROW_STRIDE` numbers each, in any order of metrics.
 * @param metrics By ID.
 */
export function encodeRows(
  run: string,
  rows: Float64Array,
  metrics: readonly Named[],
): { data: Uint8Array; index: ByteRange; blocks: RowIndex['blocks'] } {
  const { blocks, places } = groupByMetric(rows, metrics.length)
  const { length } = places
  const columnOf = (at: number): Float64Array => {
    const column = new Float64Array(length)
    for (let row = 0; row < length; row++) column[places[row] ?? 0] = rows[row * ROW_STRIDE + at] ?? NaN
    return column
  }
  const [counts, nulls] = [columnOf(ROW_AT.count), columnOf(ROW_AT.isNull)]
  const hasValue = repeatsOf(length, (row) => nulls[row] === 0)
  const hasExtremes = repeatsOf(length, (row) => counts[row] !== 0)
  const file = new ParquetBuilder(length, 24 * length + 1024)
  file.add({ name: 'run', type: 'string', repeats: [[run, length]], hasBounds: true })
  for (const [name, field] of [
    ['role', 'role'],
    ['metric', 'name'],
  ] as const) {
    const repeats = blocks.map(([id, count]): Repeat<string> => [present(metrics[id], 'an ID')[field], count])
    file.add({ name, type: 'string', repeats, hasBounds: true })
  }
  const chunks = STORED.map((name) => {
    const [values, runs] = [columnOf(ROW_AT[name]), name === 'value' ? hasValue : hasExtremes]
    return INTEGERS.some((one) => one === name)
      ? [name, file.add({ name, type: 'integer', values })]
      : [
          name,
          file.add({ name, type: 'double', values: withoutNulls(values, runs), present: runs, gzip: true }),
        ]
  })
  const index = { blocks, hasValue, chunks: Object.fromEntries(chunks) as RowIndex['chunks'] }
  const range = file.addPrivate(Buffer.from(JSON.stringify(index)))
  return { data: file.finish(), index: range, blocks }
}

/** A stable counting sort. `places` has the new position of each row. */
function groupByMetric(
  rows: Float64Array,
  metrics: number,
): Pick<RowIndex, 'blocks'> & { places: Uint32Array } {
  const byId = Array.from<RowIndex['blocks'][number] | undefined>({ length: metrics })
  const places = new Uint32Array(rows.length / ROW_STRIDE)
  for (let row = 0, at = 0; row < places.length; row++, at += ROW_STRIDE) {
    const [id, step] = [rows[at + ROW_AT.metric] ?? 0, rows[at + ROW_AT.step] ?? 0]
    const block = (byId[id] ??= [id, 0, step, step])
    places[row] = block[1]++
    block[2] = Math.min(block[2], step)
    block[3] = Math.max(block[3], step)
  }
  const blocks = byId.filter((block) => block !== undefined)
  const starts = new Uint32Array(metrics)
  let start = 0
  for (const [id, count] of blocks) {
    starts[id] = start
    start += count
  }
  for (let row = 0; row < places.length; row++) {
    places[row] = (places[row] ?? 0) + (starts[rows[row * ROW_STRIDE + ROW_AT.metric] ?? 0] ?? 0)
  }
  return { blocks, places }
}

export const rowIndexOf = (file: Uint8Array, { offset, bytes }: ByteRange): RowIndex =>
  JSON.parse(new TextDecoder().decode(file.subarray(offset, offset + bytes))) as RowIndex

/** The rows that `encodeRows` was given, grouped by metric. */
export function decodeRows(file: Uint8Array, { blocks, chunks, hasValue }: RowIndex): Float64Array {
  const rows = new Float64Array(chunks.step[3] * ROW_STRIDE)
  const spread = <T>(repeats: readonly (readonly [T, number, ...number[]])[], to: number): void => {
    let at = to
    for (const [value, count] of repeats) {
      for (let i = 0; i < count; i++, at += ROW_STRIDE) rows[at] = Number(value)
    }
  }
  spread(blocks, ROW_AT.metric)
  spread(
    hasValue.map(([isThere, count]) => [!isThere, count] as const),
    ROW_AT.isNull,
  )
  for (const name of [...INTEGERS, ...DOUBLES]) {
    const [chunk, isDouble, to] = [chunks[name], DOUBLES.some((one) => one === name), ROW_AT[name]]
    const page = file.subarray(chunk[0], chunk[0] + chunk[1])
    // One column is far smaller than all of them.
    const plain = isDouble ? gunzipSync(page, { maxOutputLength: rows.byteLength + PAGE_SLACK_BYTES }) : page
    // The copy starts at a multiple of 8 bytes.
    const values = decodeChunk(new Uint8Array(plain), chunk)
    const [flag, absent] = name === 'value' ? [ROW_AT.isNull, 1] : [ROW_AT.count, isDouble ? 0 : -1]
    for (let at = 0, next = 0; at < rows.length; at += ROW_STRIDE) {
      rows[at + to] = rows[at + flag] === absent ? NaN : (values[next++] ?? NaN)
    }
  }
  return rows
}
