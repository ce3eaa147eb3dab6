import { decodeBatch, encodeBatch } from '../wire/index.ts'
import type { SkipBody } from './spool/core-spool.ts'

/** What goes to the head for a range of seqs: the records, or the news that they are lost. */
export type Unit =
  | { type: 'BATCH'; first: number; last: number; body: Uint8Array }
  | { type: 'SKIP'; first: number; last: number; body: SkipBody }

/** A skip costs a frame of about this many bytes of credit. */
const SKIP_BYTES = 256

export function bytesOf(unit: Unit): number {
  return unit.type === 'BATCH' ? unit.body.length : SKIP_BYTES
}

export function skipUnit(from: number, to: number, cause: string, points = 0): Unit {
  const body: SkipBody = { from, to, points: points > 0 ? { '': points } : {}, cause }
  return { type: 'SKIP', first: from, last: to, body }
}

/**
 * The same batch without the records before `from`. The head takes whole batches only, and what it holds of
 * this one came in other pieces (from the journal, or from an earlier agent).
 */
export const batchFrom = (blob: Uint8Array, from: number): Uint8Array => encodeBatch(decodeBatch(blob), from)
