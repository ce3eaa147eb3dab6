/** Collects the records of one segment and encodes them as a Parquet file (see derived/segment-schema.ts). */
import { ColumnTableBuilder } from '../derived/column-table.ts'
import type { ByteRange } from '../derived/files.ts'
import { boundsOf, ParquetBuilder, type Repeat } from '../derived/parquet.ts'
import {
  RENAMED_KEY,
  type SegmentFile,
  type SegmentIndex,
  type Span,
  type StepRange,
} from '../derived/segment-schema.ts'
import { concat } from '../query/charts/core-buckets.ts'
import { shapeOf } from '../state/shaped-groups.ts'
import type { CallShape, Member } from '../state/model.ts'
import type { Batch } from '../state/types.ts'
import type { Group } from '../wire/index.ts'

/** The columns of a span before its metrics. */
const [STEP, SEQ, TIME, WEIGHT, FIXED] = [0, 1, 2, 3, 4]
/** About what a column takes besides its values: its page header, and its entries in table and footer. */
const COLUMN_BYTES = 256
const SHORT_COLUMN = 64

/** The records of one process in one shape, column by column in one array. */
class SpanBuffer {
  readonly member: Member
  readonly shape: CallShape
  readonly layout: number
  rows = 0
  #room = 0
  #cells = new Float64Array(0)

  constructor(member: Member, shape: CallShape, layout: number) {
    this.member = member
    this.shape = shape
    this.layout = layout
  }

  /** Appends the group's records from the one at `from` on. */
  add({ count, width, steps, seqs, times, weights, values }: Group, from: number): void {
    const row = this.rows
    if (row + count - from > this.#room) this.#grow(Math.max(2 * this.#room, row + count - from))
    const [cells, room] = [this.#cells, this.#room]
    for (let i = from, to = row; i < count; i++, to++) {
      cells[STEP * room + to] = steps[i]!
      cells[SEQ * room + to] = seqs[i]!
      cells[TIME * room + to] = times[i]!
      cells[WEIGHT * room + to] = weights === null ? NaN : weights[i]!
    }
    for (let column = 0; column < width; column++) {
      copy(values, column * count + from, count - from, cells, (FIXED + column) * room + row)
    }
    this.rows += count - from
  }

  column(column: number): Float64Array {
    return this.#cells.subarray(column * this.#room, column * this.#room + this.rows)
  }

  copyColumn(column: number, out: Float64Array, to: number): void {
    copy(this.#cells, column * this.#room, this.rows, out, to)
  }

  #grow(room: number): void {
    const columns = FIXED + this.shape.metrics.length
    const cells = new Float64Array(columns * room)
    for (let column = 0; this.rows > 0 && column < columns; column++) {
      this.copyColumn(column, cells, column * room)
    }
    this.#cells = cells
    this.#room = room
  }
}

/** Slow training and wide calls have few records at a time, where a view would cost more than the copy. */
function copy(source: Float64Array, from: number, count: number, out: Float64Array, to: number): void {
  if (count > SHORT_COLUMN) out.set(source.subarray(from, from + count), to)
  else for (let i = 0; i < count; i++) out[to + i] = source[from + i]!
}

export type EncodedSegment = { data: Uint8Array } & Pick<
  SegmentFile,
  'records' | 'steps' | 'systemSteps' | 'index'
>

export class SegmentBuffer {
  /** How many numbers it holds. */
  cells = 0
  rows = 0
  spans = 0
  readonly #shapes = new Map<CallShape, Map<Member, SpanBuffer>>()

  /** Takes the records from `firstSeq` on. */
  add(member: Member, batch: Batch, firstSeq: number): void {
    for (const group of batch.groups) {
      const shape = shapeOf(member, batch, group)
      let from = 0
      while (from < group.count && group.seqs[from]! < firstSeq) from++
      if (shape === null || from === group.count) continue
      let spans = this.#shapes.get(shape)
      if (spans === undefined) this.#shapes.set(shape, (spans = new Map<Member, SpanBuffer>()))
      let span = spans.get(member)
      if (span === undefined) spans.set(member, (span = new SpanBuffer(member, shape, group.layout)))
      if (span.rows === 0) this.spans++
      span.add(group, from)
      this.rows += group.count - from
      this.cells += (FIXED + group.width) * (group.count - from)
    }
  }

  /** `columnNames` maps metric names to column names. */
  encode(columnNames: ReadonlyMap<string, string>): EncodedSegment {
    const byShape = [...this.#shapes.values()].map((ofShape) =>
      [...ofShape.values()].sort((a, b) => a.member.index - b.member.index),
    )
    const spans = byShape.flat()
    const records = this.rows
    const parts = partsByName(byShape)
    const bytesHint = Float32Array.BYTES_PER_ELEMENT * this.cells + COLUMN_BYTES * (parts.size + 16)
    const file = new ParquetBuilder(records, bytesHint)
    const fixed = addFixedColumns(file, spans)
    const entries = [...this.#shapes.keys()].reduce((sum, { metrics }) => sum + metrics.length, 0)
    const columns = addMetricColumns(file, records, parts, columnNames, entries)
    const listed = spans.map((span): Span => [
      span.member.instance,
      span.layout,
      span.rows,
      ...boundsOf(span.column(STEP)),
    ])
    const contents: SegmentIndex = { spans: listed, ...fixed, columns }
    const index = file.addPrivate(Buffer.from(JSON.stringify(contents)))
    const rangeOf = (isSystem: boolean): StepRange | null => {
      const some = listed.filter((_, i) => (spans[i]!.member.unpack().origin.role === 'agent') === isSystem)
      return some.length === 0 ? null : boundsOf(Float64Array.from(some.flatMap(([, , , ...range]) => range)))
    }
    const renamed = [...parts.keys()]
      .filter((name) => columnNames.get(name) !== name)
      .map((name) => [columnNames.get(name), name])
    const data = file.finish({ [RENAMED_KEY]: JSON.stringify(Object.fromEntries(renamed)) })
    return { data, records, index, steps: rangeOf(false), systemSteps: rangeOf(true) }
  }
}

function addFixedColumns(
  file: ParquetBuilder,
  spans: readonly SpanBuffer[],
): Omit<SegmentIndex, 'spans' | 'columns'> {
  const whole = (column: number): Float64Array => concat(spans.map((span) => span.column(column)))
  const each = <T>(valueOf: (span: SpanBuffer) => T): Repeat<T>[] =>
    spans.map((span) => [valueOf(span), span.rows])
  const step = file.add({ name: 'step', type: 'integer', values: whole(STEP) })!
  file.add({ name: 'rank', type: 'int32', repeats: each(({ member }) => member.unpack().origin.rank) })
  file.add({ name: 'role', type: 'string', repeats: each(({ member }) => member.seat!.role.name) })
  const time = file.add({ name: 'time', type: 'integer', values: whole(TIME) })!
  file.add({ name: 'instance', type: 'string', repeats: each(({ member }) => member.instance) })
  const seq = file.add({ name: 'seq', type: 'integer', values: whole(SEQ) })!

  const weights = whole(WEIGHT)
  const weighted = [0]
  let count = 0
  for (let row = 0; row < weights.length; row++) {
    const hasWeight = !Number.isNaN(weights[row])
    if (hasWeight) weights[count++] = weights[row]!
    if (hasWeight !== (weighted.length % 2 === 0)) weighted.push(0)
    weighted[weighted.length - 1]!++
  }
  const present = weighted.map((rows, i): Repeat<boolean> => [i % 2 === 1, rows])
  const weight = file.add({ name: 'weight', type: 'double', values: weights.subarray(0, count), present })!
  return { step, time, seq, weight, weighted }
}

/** The values of one metric in one shape. */
interface Part {
  spans: readonly SpanBuffer[]
  firstRow: number
  rows: number
  /** In the shape, and in the column table. */
  column: number
  entry: number
}

function partsByName(byShape: readonly (readonly SpanBuffer[])[]): Map<string, Part[]> {
  const parts = new Map<string, Part[]>()
  let [firstRow, firstEntry] = [0, 0]
  for (const spans of byShape) {
    const { shape } = spans[0]!
    const rows = spans.reduce((sum, span) => sum + span.rows, 0)
    for (const [name, column] of new Map(shape.metrics.map((metric, at) => [metric.name, at]))) {
      const part = { spans, firstRow, rows, column, entry: firstEntry + column }
      if (parts.get(name)?.push(part) === undefined) parts.set(name, [part])
    }
    firstRow += rows
    firstEntry += shape.metrics.length
  }
  return parts
}

/** Returns the pages of the column table, which has `entries` entries. */
function addMetricColumns(
  file: ParquetBuilder,
  records: number,
  partsOf: ReadonlyMap<string, Part[]>,
  columnNames: ReadonlyMap<string, string>,
  entries: number,
): ByteRange[] {
  const table = new ColumnTableBuilder(entries)
  const scratch = new Float64Array(records)
  for (const [name, parts] of partsOf) {
    const present: Repeat<boolean>[] = []
    let [end, count] = [0, 0]
    for (const { spans, firstRow, rows, column } of parts) {
      present.push([false, firstRow - end], [true, rows])
      end = firstRow + rows
      for (const span of spans) {
        span.copyColumn(FIXED + column, scratch, count)
        count += span.rows
      }
    }
    present.push([false, records - end])
    const chunk = file.add({
      name: columnNames.get(name)!,
      type: 'float',
      values: scratch.subarray(0, count),
      present: present.filter(([, rows]) => rows > 0),
    })!
    let start = 0
    for (const { entry, rows } of parts) {
      table.set(entry, { chunk, start })
      start += rows
    }
  }
  return table.pages().map((page) => file.addPrivate(page))
}
