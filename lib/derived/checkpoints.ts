/**
 * Checkpoints of the streams that backends receive, so that a sender starts near its first unsent item.
 *
 * A checkpoint holds a cursor per stream: what the stream's reader remembers after the entry at `pos`. Rows
 * and counts also need the state snapshot of the same position, which is kept as long as the checkpoint.
 */
import { deserialize } from 'node:v8'
import type { Ledger } from '../ledger/index.ts'
import { STATE_FORMAT } from '../state/snapshot/format.ts'
import type { DerivedFile } from './files.ts'
import { openDerived, type Derived, type SectionKey } from './manifest.ts'

export type StreamName = 'rows' | 'texts' | 'systems' | 'counts' | 'entries'

export interface Checkpoint extends DerivedFile {
  pos: number
  /** How many items each stream has had. */
  items: Record<StreamName, number>
}

/** Oldest first. The state's format also covers the logic of the cursors. */
export const CHECKPOINTS: SectionKey<Checkpoint[]> = { name: 'streams', version: STATE_FORMAT }

/** Null: the file is missing or damaged, or a newer Node wrote it in a format that this one cannot read. */
export function readCursors<Cursors>(derived: Derived, checkpoint: Checkpoint): Cursors | null {
  const bytes = derived.read(checkpoint)
  try {
    return bytes === null ? null : (deserialize(bytes) as Cursors)
  } catch {
    return null
  }
}

/** The valid checkpoints from which item `from` of a stream is still to come, newest first. */
export function* cursorsBefore<Cursor>(
  ledger: Ledger,
  stream: StreamName,
  from: number,
): Generator<{ pos: number; cursor: Cursor }, undefined> {
  const derived = openDerived(ledger)
  for (const checkpoint of derived?.section(CHECKPOINTS)?.data.toReversed() ?? []) {
    if (checkpoint.items[stream] >= from) continue
    const cursors = readCursors<Record<StreamName, Cursor>>(derived!, checkpoint)
    if (cursors !== null) yield { pos: checkpoint.pos, cursor: cursors[stream] }
  }
}
