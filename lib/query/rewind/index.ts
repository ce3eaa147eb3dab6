/**
 * Finds what a rewind to a state or to a bare step discards. The state keeps no times of records, so this
 * reads the ledger, and the aggregator stores the result in a `cut` note.
 */
import type { Ledger } from '../../ledger/index.ts'
import { NO_CUT } from '../../state/rewinds/cuts.ts'
import type { State } from '../../state/index.ts'
import type { Rewind } from '../../state/model.ts'
import type { Cut, CutBody } from '../../state/types.ts'
import { cutAtStates } from './by-state.ts'
import { cutAtStep } from './by-step.ts'
import { scoresOf, stepOfState } from './core-cut.ts'
import type { Scope } from './core-scope.ts'

/** The oldest rewind that needs a note, because later ones build on what it leaves. */
export const nextRewind = ({ timeline }: State): Rewind =>
  [...timeline.unresolved.keys()].reduce((a, b) =>
    (a.launch.role === b.launch.role ? b.launch.order - a.launch.order : 0) < 0 ? b : a,
  )

export function noteOf({ callers }: Rewind, pos: number, cut: Cut): CutBody {
  const [{ instance }, seq] = callers.entries().next().value!
  return { instance, seq, pos, cut }
}

/** A `cut` note's body, as of the last entry applied. It yields often; `state` may move on meanwhile. */
export function* resolveRewind(ledger: Ledger, state: State, rewind: Rewind): Generator<void, CutBody> {
  const { metrics, timeline } = state.inside()
  const { launch, time, step } = rewind
  const scope: Scope = {
    ledger,
    state,
    pos: state.pos,
    launch,
    roles: [launch.role],
    families: [...metrics.families].filter(({ role }) => role === launch.role),
    reaches: (member, pass, seq) => timeline.reaches(rewind, member, pass, seq),
    limitOf: timeline.limitsBefore(rewind, metrics),
  }
  const { axis, ...cut } =
    rewind.rule === 'bare'
      ? yield* cutAtStep(scope, step, step)
      : { axis: null, ...(yield* ofState(scope, rewind)) }
  const steps = cut.saved === undefined ? { step, reach: axis?.reach ?? -1 } : stepOfState(scope, cut, step)
  const { scores, line } = scoresOf(scope, { ...steps, time })
  if (scores === undefined) return noteOf(rewind, scope.pos, cut)
  // Evaluations that came after the first note are of the new checkpoints.
  const kept = rewind.resolved?.cut.scores ?? scores
  return noteOf(rewind, scope.pos, {
    ...cut,
    scores: kept,
    line: [cut.line, line].filter(Boolean).join(' Also, '),
  })
}

/** For a reader, whose state is its own: the aggregator may have been killed before it stored a note. */
export function* applyMissingCuts(ledger: Ledger, state: State): Generator<void> {
  for (let left = state.timeline.unresolved.size; left > 0; left--) {
    const body = yield* resolveRewind(ledger, state, nextRewind(state))
    state.apply({ type: 'note', kind: 'cut', body, pos: state.pos, at: state.latestAt })
  }
}

function* ofState(scope: Scope, { states }: Rewind): Generator<void, Cut> {
  const { run, role } = states[0]!
  const whose = role === scope.roles[0] ? (run === null ? 'another run' : `run ${run}`) : `role ${role}`
  const line =
    `load_state_dict() got a state of ${whose}, so this history is unchanged. ` +
    'To start a new run with the history of a state, pass it to init(fork_from=).'
  return (yield* cutAtStates(scope, states)) ?? { ...NO_CUT, line }
}
