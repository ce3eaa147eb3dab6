/** Regroups the records of split shapes by part (model.ts). Pure. */
import { valueAt } from '../base/assert.ts'
import type { Shape, SplitShape } from './model.ts'

/** Records by column, in the order of their seqs. */
export interface RecordColumns {
  count: number
  seqs: Float64Array
  steps: Float64Array
  times: Float64Array
  /** NaN where a record has none; null if none has. */
  weights: Float64Array | null
  /** Writes the values of one metric to `out`, from `to` on. */
  read(column: number, out: Float64Array, to: number): void
}

/** Where a part's records are: in `records`, at the columns that `shape.columns` lists from `offset` on. */
interface Source {
  records: RecordColumns
  shape: SplitShape
  offset: number
}

/** Collects the records of one process. */
export class SplitRecords {
  private readonly sources = new Map<Shape, Source[]>()

  add(shape: SplitShape, records: RecordColumns): void {
    let offset = 0
    for (const part of shape.parts) {
      const source = { records, shape, offset }
      if (this.sources.get(part)?.push(source) === undefined) this.sources.set(part, [source])
      offset += part.metrics.length
    }
  }

  /** The parts of one call have the same seq. */
  *byPart(isWanted: (part: Shape) => boolean = () => true): Generator<[Shape, RecordColumns]> {
    for (const [part, sources] of this.sources) if (isWanted(part)) yield [part, bySeq(joined(sources))]
  }
}

function joined(sources: readonly Source[]): RecordColumns {
  const count = sources.reduce((sum, { records }) => sum + records.count, 0)
  const [seqs, steps, times] = [new Float64Array(count), new Float64Array(count), new Float64Array(count)]
  let weights: Float64Array | null = null
  let to = 0
  for (const { records } of sources) {
    if (records.weights !== null) (weights ??= new Float64Array(count).fill(NaN)).set(records.weights, to)
    // Most sources have one record, for which `set` costs more than the copy.
    for (let i = 0; i < records.count; i++, to++) {
      seqs[to] = valueAt(records.seqs, i)
      steps[to] = valueAt(records.steps, i)
      times[to] = valueAt(records.times, i)
    }
  }
  const read: RecordColumns['read'] = (column, out, at) => {
    for (const { records, shape, offset } of sources) {
      records.read(valueAt(shape.columns, offset + column), out, at)
      at += records.count
    }
  }
  return { count, seqs, steps, times, weights, read }
}

function bySeq(records: RecordColumns): RecordColumns {
  const { count, seqs, steps, times, weights } = records
  if (seqs.every((seq, i) => i === 0 || valueAt(seqs, i - 1) < seq)) return records
  const order = Array.from(seqs.keys()).sort((a, b) => valueAt(seqs, a) - valueAt(seqs, b))
  const sorted = (column: Float64Array): Float64Array =>
    column.map((_, i) => valueAt(column, valueAt(order, i)))
  const read: RecordColumns['read'] = (column, out, to) => {
    const values = new Float64Array(count)
    records.read(column, values, 0)
    out.set(sorted(values), to)
  }
  const fixed = { seqs: sorted(seqs), steps: sorted(steps), times: sorted(times) }
  return { count, ...fixed, weights: weights && sorted(weights), read }
}
