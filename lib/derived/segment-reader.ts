/** Reads the wanted columns of a segment. Every byte is verified before any record is returned. */
import { valueAt } from '../base/assert.ts'
import { greatest, least } from '../base/extremes.ts'
import type { Members } from '../state/membership/members.ts'
import { isSplit, partsOf, type CallShape, type Member, type Shape } from '../state/model.ts'
import { SplitRecords, type RecordColumns } from '../state/split-records.ts'
import { partsOf as filesOf } from './bundles.ts'
import { readColumnPlaces } from './column-table.ts'
import type { Derived } from './manifest.ts'
import { decodeChunk, type Chunk } from './parquet-chunk.ts'
import type { SegmentExtent, SegmentFile, SegmentIndex, Segments, StepRange } from './segment-schema.ts'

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

interface Located extends Pick<SpanRecords, 'member' | 'range' | 'count'> {
  shape: CallShape
  row: number
}

type Values = Float32Array | Float64Array

/** All segments in order. A merged file comes as one if it is not wanted, or cannot be used. */
export function* segmentsIn(
  derived: Derived,
  { files }: Segments,
  isWanted: (extent: SegmentExtent) => boolean,
): Generator<Segments['files'][number]> {
  for (const file of files) yield* (isWanted(file) ? filesOf<SegmentFile>(derived, file) : null) ?? [file]
}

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
  const isWanted = (shape: CallShape): boolean => partsOf(shape).some((part) => query.wanted.has(part))
  const spans = all.filter(({ shape, range }) => isWanted(shape) && query.overlaps(range))
  if (spans.length === 0) return []

  const firsts = firstsOf(all)
  const entries = [...new Set(spans.map(({ shape }) => shape))].flatMap((shape) =>
    wantedColumns(shape, query, firsts.get(shape)!.entry),
  )
  const places = readColumnPlaces(index.columns, entries, (ranges) => derived.readRanges(segment, ranges))
  if (places === null) return null
  const fixed = [index.step, index.seq, index.time, index.weight]
  const chunks = readChunks(derived, segment, fixed.concat(places.map(({ chunk }) => chunk)))
  if (chunks === null) return null

  const [steps, seqs, times, someWeights] = chunks as Float64Array[]
  const weights = spread(someWeights!, index.weighted, steps!.length)
  // Calls with ever new names can have millions of entries, for which a Map is slow.
  const wanted = new Int32Array(greatest(entries, 0) + 1)
  entries.forEach((entry, i) => (wanted[entry] = i))
  return regrouped(spans, query, ({ row, shape, count }) => {
    const part = (column: Float64Array): Float64Array => column.subarray(row, row + count)
    const first = firsts.get(shape)!
    return {
      count,
      steps: part(steps!),
      seqs: part(seqs!),
      times: part(times!),
      weights: weights !== null && !part(weights).every(Number.isNaN) ? part(weights) : null,
      read(column, out, to) {
        const i = valueAt(wanted, first.entry + column)
        const [chunk, from] = [chunks[fixed.length + i]!, places[i]!.start + row - first.row]
        if (count === 1) out[to] = valueAt(chunk, from)
        else out.set(chunk.subarray(from, from + count), to)
      },
    }
  })
}

/** In place of the spans of split shapes, there is one for each process and wanted part. */
function regrouped(
  spans: readonly Located[],
  query: SegmentQuery,
  recordsOf: (span: Located) => RecordColumns,
): SpanRecords[] {
  const found: SpanRecords[] = []
  const split = new Map<Member, SplitRecords>()
  for (const span of spans) {
    const { member, shape, range } = span
    if (!isSplit(shape)) found.push({ member, shape, range, ...recordsOf(span) })
    else {
      const own = split.get(member) ?? new SplitRecords()
      split.set(member, own)
      own.add(shape, recordsOf(span))
    }
  }
  for (const [member, own] of split) {
    for (const [shape, records] of own.byPart((part) => query.wanted.has(part)))
      found.push({ member, shape, range: [least(records.steps), greatest(records.steps)], ...records })
  }
  return found
}

/** Reads each chunk once, although shapes that share a metric list it again. */
function readChunks(derived: Derived, segment: SegmentFile, chunks: readonly Chunk[]): Values[] | null {
  const distinct = [...new Map(chunks.map((chunk) => [chunk[0], chunk])).values()]
  const data = derived.readRanges(
    segment,
    distinct.map(([offset, bytes, crc]) => ({ offset, bytes, crc })),
  )
  if (data === null) return null
  const values = new Map(distinct.map((chunk, i) => [chunk[0], decodeChunk(data[i]!, chunk)]))
  return chunks.map(([offset]) => values.get(offset)!)
}

function wantedColumns(shape: CallShape, query: SegmentQuery, firstEntry: number): number[] {
  const entries: number[] = []
  let offset = 0
  for (const part of partsOf(shape)) {
    const isWanted = query.wanted.get(part) ?? []
    for (let at = isWanted.indexOf(true); at >= 0; at = isWanted.indexOf(true, at + 1)) {
      entries.push(firstEntry + (isSplit(shape) ? valueAt(shape.columns, offset + at) : at))
    }
    offset += part.metrics.length
  }
  return entries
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

/** The first row of each shape, and its first entry in the column table. */
function firstsOf(spans: readonly Located[]): Map<CallShape, { row: number; entry: number }> {
  const firsts: ReturnType<typeof firstsOf> = new Map()
  let entry = 0
  for (const { shape, row } of spans) {
    if (firsts.has(shape)) continue
    firsts.set(shape, { row, entry })
    entry += shape.metrics.length
  }
  return firsts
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
