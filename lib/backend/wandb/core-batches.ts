/**
 * Batches of records on their way to a run's file. Pure.
 *
 * In: the parts of a batch. Out: its bytes: the number of its last item, and its records. What belongs to a
 * step comes as values, and is one record of all that the batch has of that step.
 */
import type { Encoded } from '../port.ts'
import { historyRecord, timesOf } from './core-records.ts'

/** One record. */
export function partOf(n: number, record: Uint8Array): Encoded {
  const data = Buffer.alloc(8 + record.length)
  data.writeDoubleLE(n)
  data.set(record, 8)
  return { data, values: 1 }
}

/** Values of a step; `at`: when they were known, ms since the epoch. */
export function stepPartOf(n: number, step: number, at: number, items: readonly Uint8Array[]): Encoded {
  const head = Buffer.alloc(24)
  head.writeDoubleLE(n)
  head.writeDoubleLE(step, 8)
  head.writeDoubleLE(at, 16)
  return { data: Buffer.concat([head, ...items]), values: 1 }
}

export const packRecords = (parts: readonly Uint8Array[]): Uint8Array =>
  packed(lastOf(parts), parts.map((part) => part.subarray(8)).filter(({ length }) => length > 0))

export function packSteps(parts: readonly Uint8Array[], startedAt: number): Uint8Array {
  const steps = new Map<number, Uint8Array[]>()
  for (const part of parts) {
    if (part.length === 24) continue // Nothing that W&B could show.
    const head = Buffer.from(part.buffer, part.byteOffset, 24)
    const step = head.readDoubleLE(8)
    let items = steps.get(step)
    if (items === undefined) steps.set(step, items = timesOf(step, head.readDoubleLE(16), startedAt))
    items.push(part.subarray(24))
  }
  const ascending = [...steps].sort(([a], [b]) => a - b)
  return packed(lastOf(parts), ascending.map(([step, items]) => historyRecord(step, items)))
}

const lastOf = (parts: readonly Uint8Array[]): number => {
  const last = parts.at(-1)!
  return Buffer.from(last.buffer, last.byteOffset, 8).readDoubleLE()
}

function packed(n: number, records: readonly Uint8Array[]): Uint8Array {
  const head = Buffer.alloc(8)
  head.writeDoubleLE(n)
  return Buffer.concat([head, ...records.flatMap((record) => {
    const length = Buffer.alloc(4)
    length.writeUInt32LE(record.length)
    return [length, record]
  })])
}

export function unpacked(batch: Uint8Array): { n: number; records: Uint8Array[] } {
  const data = Buffer.from(batch.buffer, batch.byteOffset, batch.length)
  const records: Uint8Array[] = []
  for (let at = 8; at < data.length;) {
    const end = at + 4 + data.readUInt32LE(at)
    records.push(data.subarray(at + 4, end))
    at = end
  }
  return { n: data.readDoubleLE(), records }
}
