/** What the indexer writes. */
import type { Ledger } from '../ledger/index.ts'
import { newState } from '../query/reading.ts'
import type { State } from '../state/index.ts'
import type { TakeRows } from '../state/row-stream.ts'
import type { Part } from './part.ts'
import { positionsPart } from './positions.ts'

/** In the order in which they finish. A part may read the new files of those before it. */
export const PARTS: readonly Part<unknown>[] = [
  positionsPart,
]

export interface Restored {
  state: State
  extra: Record<string, unknown>
}

/** The state after the entry at `pos`, where the previous pass ended. Null: it cannot be restored. */
export function restoreAt(ledger: Ledger, pos: number, rows: TakeRows): Restored | null {
  const state = newState(rows)
  for (const entry of ledger.entries()) {
    if (entry.pos > pos) break
    state.apply(entry)
  }
  return { state, extra: {} }
}
