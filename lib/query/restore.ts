/** Restores a State for reading. It decides nothing, so the settings of the run do not matter. */
import { dirname } from 'node:path'
import { JOIN_TIMEOUT_MS, SEAL_AFTER_MS } from '../base/limits.ts'
import { say } from '../base/terminal.ts'
import { restoreState, snapshotHeader, snapshotPositions, type RestoreOptions } from '../derived/snapshots.ts'
import type { Ledger } from '../ledger/index.ts'
import type { State } from '../state/index.ts'
import { OPEN_ROWS_BYTES_MAX } from '../state/limits.ts'
import type { StateOptions } from '../state/types.ts'
import { decodeBatch, outlineBatch } from '../wire/batch-decode.ts'
import { REPLAY_TOLD_ENTRIES } from './limits.ts'

/** Without `values`, a state knows who logged what and which rows are closed, and no more. */
export const readingOptions = (values = true): StateOptions => ({
  sealAfterMs: SEAL_AFTER_MS,
  joinTimeoutMs: JOIN_TIMEOUT_MS,
  openRowsBytesMax: OPEN_ROWS_BYTES_MAX,
  decode: values ? decodeBatch : outlineBatch,
  values,
})

/** The newest valid snapshot, or an empty State. Apply `ledger.entries(state.pos + 1)` next. */
export function restoreReadState(ledger: Ledger, restore: RestoreOptions = {}, values = true): State {
  const state = restoreState(ledger, readingOptions(values), restore)
  if (state.pos === 0) reportReplay(ledger)
  return state
}

const reported = new Set<string>()

/** A valid snapshot may just not suit this reader, and `sync` would not change that. */
function reportReplay(ledger: Ledger): void {
  const [dir, [newest = 0]] = [dirname(ledger.path), snapshotPositions(ledger)]
  if (newest < REPLAY_TOLD_ENTRIES || reported.has(dir) || snapshotHeader(ledger, newest) !== null) return
  reported.add(dir)
  say(
    `the snapshots in ${dir} are damaged or from another release, so reading replays the whole ledger. ` +
      `To make it fast again, run rankzero sync ${dir}`,
  )
}
