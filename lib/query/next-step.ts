/** Where calls without a step continue from a state that has none, because its process had logged nothing. */
import type { Ledger } from '../ledger/index.ts'
import type { RunState } from '../record/run-state.ts'
import type { State } from '../state/index.ts'
import { ANY_PASS, axesOf, type LimitOf } from '../state/rewinds/axes.ts'
import { limitOf } from '../state/rows/surviving.ts'
import { cutAtStates } from './rewind/by-state.ts'
import { applyMissingCuts } from './rewind/index.ts'

export interface NextStep {
  step: number
  /** It may be the step of the next checkpoint. */
  isDoubtful: boolean
}

/** Changes `state`, which must be the caller's own. Null if the ledger does not have the state's record. */
export function* nextStepAt(
  ledger: Ledger,
  state: State,
  saved: RunState,
  rank: number,
): Generator<void, NextStep | null> {
  const { members, metrics, timeline } = state.inside()
  yield* applyMissingCuts(ledger, state)
  const { role } = saved
  const families = [...metrics.families].filter((family) => family.role === role)
  const earlier = timeline.rewindsOf(role)
  const scope = { ledger, state, pos: state.pos, launch: null, roles: [role], families, earlier, limitOf }
  const cut = yield* cutAtStates({ ...scope, reaches: ({ launch }) => launch?.role === role }, [[saved]])
  if (cut === null || cut.saved?.isMissing === true) return null
  timeline.assume(cut, role, { members: members.list, metrics, rewound: () => {} })
  const ofRank: LimitOf = (family, member, pass) =>
    pass === ANY_PASS || member.rank?.rank === rank ? limitOf(family, member, pass) : -1
  // A rank that is new must not replace the rows of the others.
  const axis = axesOf(families, ofRank).own.at(-1) ?? axesOf(families, limitOf).own.at(-1)
  return { step: (axis?.top ?? -1) + 1, isDoubtful: cut.saved?.isDoubtful === true }
}
