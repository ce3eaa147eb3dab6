import { OUTBOX_AGE_MS } from '../limits.ts'
import {
  TENSORBOARD_BATCH_BYTES, TENSORBOARD_BATCH_ROWS, TENSORBOARD_FILES_OPEN, TENSORBOARD_RANKS_MAX,
} from './limits.ts'
import type { AppendFile } from '../append-file.ts'
import { onIntegerSteps, pointsOf, seriesName } from '../core-series.ts'
import type { Cursor, Outcome, StreamRow, Writer } from '../port.ts'
import { rowRecord } from './core-events.ts'

/** Ranks `from` to `to` have files of this length: who logs the same metrics has as many bytes. */
type Lengths = (readonly [from: number, to: number, length: number])[]

/** Before each record: whose it is (0: the merged run's, else the rank and 1), and its length. */
const HEAD_BYTES = 8

/**
 * Rows, merged, and beside them each rank as a run of its own, under the same tags: TensorBoard lays them
 * over one another. A batch is delivered when all of its files are written; until then it is written again,
 * each part at its place.
 */
export class RankWriter implements Writer<StreamRow> {
  readonly can = {
    rowsMax: TENSORBOARD_BATCH_ROWS, bytesMax: TENSORBOARD_BATCH_BYTES, ageMs: OUTBOX_AGE_MS, amends: true,
    ascends: true, ranks: true,
  }
  /** Some ranks have no run of their own. */
  isCut = false
  private readonly merged: AppendFile
  private readonly fileOf: (rank: number) => AppendFile
  private lengths = new Map<number, number>()

  constructor(merged: AppendFile, fileOf: (rank: number) => AppendFile) {
    this.merged = merged
    this.fileOf = fileOf
  }

  encode = (streamed: StreamRow): { data: Uint8Array; values: number } => {
    const each = onIntegerSteps(streamed)
    const { ranks = [] } = each
    const points = pointsOf(each, 'none')
    const parts = points.length === 0 ? [] : framed(0, rowRecord(each, points))
    for (const [rank, value] of ranks) {
      if (rank >= TENSORBOARD_RANKS_MAX) this.isCut = true
      else parts.push(...framed(rank + 1, rowRecord(each, [[seriesName(each), value]])))
    }
    return { data: Buffer.concat(parts), values: 1 }
  }

  pack = (parts: readonly Uint8Array[]): Uint8Array => Buffer.concat(parts)

  open(cursor: Cursor): Promise<Outcome> {
    this.lengths = new Map()
    for (const [from, to, length] of (cursor?.['ranks'] ?? []) as Lengths) {
      for (let rank = from; rank <= to; rank++) this.lengths.set(rank, length)
    }
    return this.merged.open(cursor)
  }

  /** The merged part last: its file knows where it ends, so it must not be written twice. */
  async write(bytes: Uint8Array): Promise<Outcome> {
    const { merged, ranks } = sorted(bytes)
    const lengths = new Map(this.lengths)
    const waiting = [...ranks]
    const failed: Outcome[] = []
    const work = async (): Promise<void> => {
      for (let next = waiting.pop(); next !== undefined && failed.length === 0; next = waiting.pop()) {
        const [rank, parts] = next
        const outcome = await this.append(rank, Buffer.concat(parts))
        if (outcome.is === 'done') lengths.set(rank, Number(outcome.cursor?.['length']))
        else failed.push(outcome)
      }
    }
    await Promise.all(Array.from({ length: TENSORBOARD_FILES_OPEN }, work))
    const outcome = failed[0] ?? await this.merged.write(merged)
    if (outcome.is !== 'done') return outcome
    this.lengths = lengths
    return { is: 'done', cursor: { ...outcome.cursor, ranks: rangesOf(lengths) } }
  }

  end(): Promise<Outcome> {
    return this.merged.close()
  }

  private async append(rank: number, bytes: Uint8Array): Promise<Outcome> {
    const file = this.fileOf(rank)
    const opened = await file.open({ length: this.lengths.get(rank) ?? 0 })
    const outcome = opened.is === 'done' ? await file.write(bytes) : opened
    const closed = await file.close()
    return outcome.is === 'done' ? closed : outcome
  }
}

const framed = (whose: number, record: Uint8Array): Uint8Array[] => {
  const head = Buffer.alloc(HEAD_BYTES)
  head.writeUInt32LE(whose, 0)
  head.writeUInt32LE(record.length, 4)
  return [head, record]
}

function sorted(bytes: Uint8Array): { merged: Uint8Array; ranks: Map<number, Uint8Array[]> } {
  const view = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
  const merged: Uint8Array[] = []
  const ranks = new Map<number, Uint8Array[]>()
  for (let at = 0; at < view.length;) {
    const [whose, length] = [view.readUInt32LE(at), view.readUInt32LE(at + 4)]
    const record = view.subarray(at + HEAD_BYTES, at + HEAD_BYTES + length)
    at += HEAD_BYTES + length
    if (whose === 0) merged.push(record)
    else {
      const own = ranks.get(whose - 1) ?? []
      own.push(record)
      ranks.set(whose - 1, own)
    }
  }
  return { merged: Buffer.concat(merged), ranks }
}

function rangesOf(lengths: ReadonlyMap<number, number>): Lengths {
  const ranges: [number, number, number][] = []
  for (const [rank, length] of [...lengths].sort(([a], [b]) => a - b)) {
    const last = ranges.at(-1)
    if (last?.[1] === rank - 1 && last[2] === length) last[1] = rank
    else ranges.push([rank, rank, length])
  }
  return ranges
}
