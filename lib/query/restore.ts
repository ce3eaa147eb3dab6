/** Restores a State for reading. It decides nothing, so the settings of the run do not matter. */
import { JOIN_TIMEOUT_MS, SEAL_AFTER_MS } from '../base/limits.ts'
import { restoreState, type RestoreOptions } from '../derived/snapshots.ts'
import type { Ledger } from '../ledger/index.ts'
import type { State } from '../state/index.ts'
import { OPEN_ROWS_BYTES_MAX } from '../state/limits.ts'
import type { StateOptions } from '../state/types.ts'
import { decodeBatch, outlineBatch } from '../wire/batch-decode.ts'

/** Without `values`, a state knows who logged what and which rows are closed, and no more. */
export const readingOptions = (values = true): StateOptions => ({
  sealAfterMs: SEAL_AFTER_MS,
  joinTimeoutMs: JOIN_TIMEOUT_MS,
  openRowsBytesMax: OPEN_ROWS_BYTES_MAX,
  decode: values ? decodeBatch : outlineBatch,
  values,
})

/** The newest valid snapshot, or an empty State. Apply `ledger.entries(state.pos + 1)` next. */
export const restoreReadState = (ledger: Ledger, restore: RestoreOptions = {}, values = true): State =>
  restoreState(ledger, readingOptions(values), restore)
