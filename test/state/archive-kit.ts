/** What archive.test.ts and archive.long.test.ts share. */
import type { Entry } from '../../lib/ledger/index.ts'
import { statusOf, type StatusContext } from '../../lib/query/status/status.ts'
import { GOOD_HEALTH, type RunStatus } from '../../lib/record/run-status.ts'
import { State } from '../../lib/state/index.ts'
import { decodeState, encodeState } from '../../lib/state/snapshot/snapshot.ts'
import { OPTIONS } from './snapshot-law.ts'

export const EAGER = { ...OPTIONS, archiveSizes: { keptLaunches: 1, keptProcesses: 0, least: 1 } }
export const NEVER = { ...OPTIONS, archiveSizes: { keptLaunches: 1, keptProcesses: Infinity, least: 1 } }
const CONTEXT = {
  run: 'r',
  dir: '/r',
  term: 1,
  startedAt: 2 ** 50,
  endedAt: null,
  session: {},
  agents: [],
  health: GOOD_HEALTH,
  outboxes: [],
  denied: 0,
  fault: '',
} as unknown as StatusContext

export const shown = (state: State): RunStatus => statusOf(state, CONTEXT, 0)

/** Goes through a snapshot at each of the positions `cuts`. */
export function replayed(entries: readonly Entry[], options = OPTIONS, cuts: readonly number[] = []): State {
  let state = new State(options, () => {})
  for (const entry of entries) {
    state.apply(entry.type === 'note' ? structuredClone(entry) : entry)
    if (cuts.includes(entry.pos)) state = decodeState(encodeState(state), options, () => {}).state
  }
  return state
}
