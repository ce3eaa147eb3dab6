/** The starting point of a stream that needs a State. */
import { cursorsBefore, type StreamName } from '../../derived/checkpoints.ts'
import type { Ledger } from '../../ledger/index.ts'
import type { State } from '../../state/index.ts'
import type { TakeRows } from '../../state/rows/row-stream.ts'
import { newState } from '../reading.ts'
import { restoreReadState } from '../restore.ts'

/**
 * The newest checkpoint before item `from` whose snapshot is intact; otherwise an empty State and no cursor.
 * The State has values only if `rows` is given.
 */
export function restoreWithCursor<Cursor>(
  ledger: Ledger,
  stream: StreamName,
  from: number,
  rows?: TakeRows,
): { state: State; cursor?: Cursor } {
  const values = rows !== undefined
  for (const { pos, cursor } of cursorsBefore<Cursor>(ledger, stream, from)) {
    const state = restoreReadState(ledger, { rows, accept: (header) => header.pos === pos }, values)
    if (state.pos === pos) return { state, cursor }
  }
  return { state: newState(rows, values) }
}
