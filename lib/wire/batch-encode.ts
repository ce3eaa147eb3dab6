/** Turns a decoded batch, or a range of its records, back into a blob. Pure. */
import { present, valueAt } from '../base/assert.ts'
import { BatchBuilder } from './batch-build.ts'
import type { Batch, BatchPayload, Group } from './batch-decode.ts'

let builder: BatchBuilder | undefined

/**
 * @param batch Its steps, marks and bodies may have been changed since it was decoded.
 * @param first The seq of the first record to keep.
 * @param last The seq of the last one.
 */
export function encodeBatch(batch: Batch, first = batch.firstSeq, last = batch.lastSeq): Uint8Array {
  builder ??= new BatchBuilder(batch.instance)
  builder.instance = batch.instance
  builder.reset(first)
  const owners: (Group | BatchPayload)[] = []
  const places: number[] = []
  for (const payload of batch.payloads) owners[payload.seq - batch.firstSeq] = payload
  for (const group of [...batch.groups, ...batch.unmatched]) {
    for (let i = 0; i < group.count; i++) {
      const offset = valueAt(group.seqs, i) - batch.firstSeq
      owners[offset] = group
      places[offset] = i
    }
  }
  for (let seq = first; seq <= last; seq++) {
    const owner = present(owners[seq - batch.firstSeq], 'a batch has every seq of its range')
    if ('body' in owner) builder.payload(seq, owner.kind, owner.time, owner.body)
    else addRecord(builder, seq, owner, valueAt(places, seq - batch.firstSeq))
  }
  return builder.finish()
}

let row = new Float64Array(0)

function addRecord(to: BatchBuilder, seq: number, group: Group, i: number): void {
  const { layout, count, width, steps, times, weights, marks, values } = group
  if (row.length < width) row = new Float64Array(width)
  for (let column = 0; column < width; column++) row[column] = valueAt(values, column * count + i)
  to.values(seq, layout, valueAt(steps, i), weights?.[i] ?? NaN, valueAt(times, i), row, 0, width, marks?.[i])
}
