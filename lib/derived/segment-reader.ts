/** Reads the wanted columns of a segment. Every byte is verified before any record is returned. */
import type { Members } from '../state/membership/members.ts'
import type { Member, Shape } from '../state/model.ts'
import type { GroupOutline } from '../wire/index.ts'
import type { Derived } from './manifest.ts'
import { decodeChunk, type Chunk } from './parquet-chunk.ts'
import type { SegmentFile, SegmentIndex, StepRange } from './segment-schema.ts'

/** Records by column. `read` copies the values of one wanted metric. */
export type RecordColumns = Pick<GroupOutline, 'count' | 'steps' | 'seqs' | 'times' | 'weights' | 'read'>

export interface SpanRecords extends RecordColumns {
  member: Member
  shape: Shape
  range: StepRange
}

export interface SegmentQuery {
  /** Which columns of each shape are wanted. */
  readonly wanted: ReadonlyMap<Shape, readonly boolean[]>
  /** Whether a wanted step may lie in the range. */
  overlaps(range: StepRange): boolean
}

interface Located extends Pick<SpanRecords, 'member' | 'shape' | 'range' | 'count'> {
  row: number
}

type Values = Float32Array | Float64Array

/** Null: the file cannot be used. */
export function readSegmentIndex(derived: Derived, segment: SegmentFile): SegmentIndex | null {
  const json = derived.readRange(segment, segment.index)
  return json && (JSON.parse(new TextDecoder().decode(json)) as SegmentIndex)
}

/** The spans that the query may need, which can contain other steps too. Null: the file cannot be used. */
export function readSegment(
  derived: Derived,
  segment: SegmentFile,
  members: Members,
  query: SegmentQuery,
): SpanRecords[] | null {
  const index = readSegmentIndex(derived, segment)
  if (index === null) return null
  const all = locate(index, members)
  if (all === null) return null
  const spans = all.filter(({ shape, range }) => query.wanted.has(shape) && query.overlaps(range))
  if (spans.length === 0) return []

  const read = (chunk: Chunk | undefined): Values | null => {
    const data = chunk && derived.readRange(segment, { offset: chunk[0], bytes: chunk[1], crc: chunk[2] })
    return data ? decodeChunk(data, chunk) : null
  }
  const fixed = [index.step, index.seq, index.time, index.weight].map(read)
  const columns = new Map<string, Values>()
  const places = new Map(index.names.map((name, place) => [name, place]))
  for (const shape of new Set(spans.map((span) => span.shape))) {
    const isWanted = query.wanted.get(shape)!
    for (const { name } of shape.metrics.filter((_, column) => isWanted[column])) {
      const values = columns.get(name) ?? read(index.metrics[places.get(name) ?? -1])
      if (values === null) return null
      columns.set(name, values)
    }
  }
  if (fixed.includes(null)) return null

  const [steps, seqs, times, someWeights] = fixed as Float64Array[]
  const weights = spread(someWeights!, index.weighted, steps!.length)
  const starts = startsOf(all, columns)
  return spans.map(({ row, ...span }): SpanRecords => {
    const { shape, count } = span
    const part = (column: Float64Array): Float64Array => column.subarray(row, row + count)
    const { firstRow, values } = starts.get(shape)!
    return {
      ...span,
      steps: part(steps!),
      seqs: part(seqs!),
      times: part(times!),
      weights: weights !== null && !part(weights).every(Number.isNaN) ? part(weights) : null,
      read(column, out, to) {
        const { name } = shape.metrics[column]!
        const from = values.get(name)! + row - firstRow
        out.set(columns.get(name)!.subarray(from, from + count), to)
      },
    }
  })
}

/** Null: the reader does not know a process or layout, because its ledger entry was damaged since. */
function locate({ spans }: SegmentIndex, members: Members): Located[] | null {
  const located: Located[] = []
  let row = 0
  for (const [instance, layout, count, firstStep, lastStep] of spans) {
    const member = members.get(instance)
    const shape = member?.layouts.get(layout)?.shape
    if (shape === undefined) return null
    located.push({ member: member!, shape, count, row, range: [firstStep, lastStep] })
    row += count
  }
  return located
}

/** A column stores no nulls, so the values of a shape follow those of the earlier shapes with that name. */
function startsOf(
  spans: readonly Located[],
  columns: ReadonlyMap<string, Values>,
): Map<Shape, { firstRow: number; values: Map<string, number> }> {
  const rows = new Map<Shape, number>()
  for (const { shape, count } of spans) rows.set(shape, (rows.get(shape) ?? 0) + count)
  const starts: ReturnType<typeof startsOf> = new Map()
  const used = new Map<string, number>()
  let firstRow = 0
  for (const [shape, count] of rows) {
    const values = new Map<string, number>()
    for (const { name } of shape.column.keys()) {
      if (!columns.has(name)) continue
      values.set(name, used.get(name) ?? 0)
      used.set(name, values.get(name)! + count)
    }
    starts.set(shape, { firstRow, values })
    firstRow += count
  }
  return starts
}

/** One weight per row, NaN for none. Null: no row has one. */
function spread(weights: Float64Array, runs: readonly number[], rows: number): Float64Array | null {
  if (weights.length === 0) return null
  const all = new Float64Array(rows).fill(NaN)
  for (let i = 0, row = 0, from = 0; i < runs.length; row += runs[i++]!) {
    if (i % 2 === 1) all.set(weights.subarray(from, (from += runs[i]!)), row)
  }
  return all
}
