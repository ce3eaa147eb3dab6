/** Collects the records of one segment and encodes them as a Parquet file (see derived/segment-schema.ts). */
import type { Chunk } from '../derived/parquet-chunk.ts'
import { boundsOf, ParquetBuilder, type Repeat } from '../derived/parquet.ts'
import type { SegmentFile, SegmentIndex, Span, StepRange } from '../derived/segment-schema.ts'
import { concat } from '../query/charts/core-buckets.ts'
import { shapeOf } from '../state/rows/merge.ts'
import type { Member, Shape } from '../state/model.ts'
import type { Batch } from '../state/types.ts'
import type { Group } from '../wire/index.ts'

/** The columns of a span before its metrics. */
const [STEP, SEQ, TIME, WEIGHT, FIXED] = [0, 1, 2, 3, 4]

/** The records of one process in one shape, column by column in one array. */
class SpanBuffer {
  readonly member: Member
  readonly shape: Shape
  readonly layout: number
  rows = 0
  #room = 0
  #cells = new Float64Array(0)

  constructor(member: Member, shape: Shape, layout: number) {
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
    // Slow training has one record per batch, where a view per column would cost more than the copy.
    for (let column = 0, to = FIXED * room + row; column < width; column++, to += room) {
      if (count === 1) cells[to] = values[column]!
      else cells.set(values.subarray(column * count + from, (column + 1) * count), to)
    }
    this.rows += count - from
  }

  column(column: number): Float64Array {
    return this.#cells.subarray(column * this.#room, column * this.#room + this.rows)
  }

  #grow(room: number): void {
    const columns = FIXED + this.shape.metrics.length
    const cells = new Float64Array(columns * room)
    for (let column = 0; this.rows > 0 && column < columns; column++) {
      cells.set(this.column(column), column * room)
    }
    this.#cells = cells
    this.#room = room
  }
}

export type EncodedSegment = { data: Uint8Array } & Pick<
  SegmentFile,
  'records' | 'steps' | 'systemSteps' | 'index'
>

export class SegmentBuffer {
  /** How many numbers it holds. */
  cells = 0
  readonly #shapes = new Map<Shape, Map<Member, SpanBuffer>>()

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
      span.add(group, from)
      this.cells += (FIXED + group.width) * (group.count - from)
    }
  }

  /** `columnNames` maps metric names to column names. */
  encode(columnNames: ReadonlyMap<string, string>): EncodedSegment {
    const spans = [...this.#shapes.values()].flatMap((ofShape) =>
      [...ofShape.values()].sort((a, b) => a.member.index - b.member.index),
    )
    const records = spans.reduce((sum, { rows }) => sum + rows, 0)
    const file = new ParquetBuilder(records, Float32Array.BYTES_PER_ELEMENT * (this.cells + 1024))
    const fixed = addFixedColumns(file, spans)
    const [names, metrics]: [string[], Chunk[]] = [[], []]
    for (const [name, parts] of partsByName(spans)) {
      const present: Repeat<boolean>[] = []
      let end = 0
      for (const { span, row } of parts) {
        present.push([false, row - end], [true, span.rows])
        end = row + span.rows
      }
      present.push([false, records - end])
      const values = concat(parts.map(({ span, column }) => span.column(FIXED + column)))
      names.push(name)
      metrics.push(
        file.add({
          name: columnNames.get(name)!,
          type: 'float',
          values,
          present: present.filter(([, rows]) => rows > 0),
        })!,
      )
    }
    const listed = spans.map((span): Span => [
      span.member.instance,
      span.layout,
      span.rows,
      ...boundsOf(span.column(STEP)),
    ])
    const contents: SegmentIndex = { spans: listed, ...fixed, names, metrics }
    const index = file.addPrivate(Buffer.from(JSON.stringify(contents)))
    const rangeOf = (isSystem: boolean): StepRange | null => {
      const some = listed.filter((_, i) => (spans[i]!.member.origin.role === 'agent') === isSystem)
      return some.length === 0 ? null : boundsOf(Float64Array.from(some.flatMap(([, , , ...range]) => range)))
    }
    const renamed = names.map((name) => [columnNames.get(name), name]).filter(([to, from]) => to !== from)
    const data = file.finish({ 'rankzero.renamed': JSON.stringify(Object.fromEntries(renamed)) })
    return { data, records, index, steps: rangeOf(false), systemSteps: rangeOf(true) }
  }
}

function addFixedColumns(
  file: ParquetBuilder,
  spans: readonly SpanBuffer[],
): Omit<SegmentIndex, 'spans' | 'names' | 'metrics'> {
  const whole = (column: number): Float64Array => concat(spans.map((span) => span.column(column)))
  const each = <T>(valueOf: (span: SpanBuffer) => T): Repeat<T>[] =>
    spans.map((span) => [valueOf(span), span.rows])
  const step = file.add({ name: 'step', type: 'integer', values: whole(STEP) })!
  file.add({ name: 'rank', type: 'int32', repeats: each(({ member }) => member.origin.rank) })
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

/** For each metric name, the spans that have it, with their first row and its column in their shape. */
function partsByName(
  spans: readonly SpanBuffer[],
): Map<string, { span: SpanBuffer; row: number; column: number }[]> {
  const parts: ReturnType<typeof partsByName> = new Map()
  let row = 0
  for (const span of spans) {
    for (const [{ name }, column] of span.shape.column) {
      if (!parts.has(name)) parts.set(name, [])
      parts.get(name)!.push({ span, row, column })
    }
    row += span.rows
  }
  return parts
}
