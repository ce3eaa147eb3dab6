/**
 * Works out what a rewind discards. The state keeps no times of records, so this reads the ledger, and the
 * aggregator stores the result in a `cut` note.
 */
import { present } from '../../base/assert.ts'
import type { Ledger } from '../../ledger/index.ts'
import type { State } from '../../state/index.ts'
import type { Rewind } from '../../state/model.ts'
import { ANY_PASS } from '../../state/rewinds/axes.ts'
import { NO_CUT, resolvedOf } from '../../state/rewinds/cuts.ts'
import { firstCallOf } from '../../state/rewinds/rollbacks.ts'
import { ownFamilies } from '../../state/rows/rates.ts'
import type { Cut, CutBody } from '../../state/types.ts'
import { cutAtStates } from './by-state.ts'
import { cutAtStep } from './by-step.ts'
import { discardedBy } from './core-cut.ts'
import { limitsAfter, type Scope } from './core-scope.ts'
import { scoresOf, stepOfState } from './core-scores.ts'
import { abandonedAfterStep } from './versions.ts'

const ABANDONED = 'the artifact versions of the discarded steps are abandoned, so "latest" skips them.'

/** The oldest rewind that needs a note, because later ones build on what it leaves. */
export const nextRewind = ({ timeline }: State): Rewind =>
  [...timeline.unresolved.keys()].reduce((a, b) =>
    a.launch.role === b.launch.role && b.launch.order < a.launch.order ? b : a,
  )

export function noteOf(rewind: Rewind, pos: number, cut: Cut): CutBody {
  const [{ instance }, seq] = firstCallOf(rewind)
  return { instance, seq, pos, cut }
}

/** A `cut` note's body, as of the last entry applied. It yields often; `state` may move on meanwhile. */
export function* resolveRewind(ledger: Ledger, state: State, rewind: Rewind): Generator<void, CutBody> {
  const scope = scopeOf(ledger, state, rewind)
  const { rule, step, time, launch } = rewind
  const { axis, ...cut } =
    rule === 'bare'
      ? yield* cutAtStep(scope, step, step)
      : { axis: undefined, ...(rule === 'state' ? yield* ofStates(scope, rewind) : { ...NO_CUT, step }) }
  const applied = { ...rewind, resolved: resolvedOf(cut, state.roster.list) }
  const checkpoint =
    cut.saved === undefined
      ? { step, reach: axis?.reach ?? -1 }
      : stepOfState(scope, limitsAfter(state, launch.role, [applied]), step)
  const scored = scoresOf(scope, checkpoint.step, checkpoint.reach, time)
  // Evaluations that came after the first note are of the new checkpoints.
  const scores = scored.scores && (rewind.resolved?.cut.scores ?? scored.scores)
  const { points, line } = discardedBy(scope, applied)
  const { versions } = rule === 'state' ? cut : yield* abandonedAfterStep(scope, applied)
  const undo =
    line && `To undo this once the run has ended: rankzero undo-rewind ${ledger.meta()['run'] ?? 'RUN'}`
  const lines = [line, cut.line, scored.line, versions && ABANDONED].filter((one) => one !== undefined)
  const told = lines.length > 0 ? [lines.join(' Also, '), undo].join(' ').trim() : undefined
  return noteOf(rewind, scope.pos, { ...cut, scores, points, versions, line: told })
}

/** For a reader, whose state is its own: the aggregator may have been killed before it stored a note. */
export function* applyMissingCuts(ledger: Ledger, state: State): Generator<void> {
  for (let left = state.timeline.unresolved.size; left > 0; left--) {
    const body = yield* resolveRewind(ledger, state, nextRewind(state))
    state.apply({ type: 'note', kind: 'cut', body, pos: state.pos, at: state.latestAt })
  }
}

function scopeOf(ledger: Ledger, state: State, rewind: Rewind): Scope {
  const { metrics, timeline } = state.inside()
  const { launch } = rewind
  const all = timeline.rewindsOf(launch.role)
  const earlier = all.slice(0, all.indexOf(rewind))
  const before = limitsAfter(state, launch.role, earlier)
  const reaches: Scope['reaches'] = (...record) => timeline.reaches(rewind, ...record)
  const limitOf: Scope['limitOf'] = (family, member, pass) =>
    (pass === ANY_PASS && member.launch === launch) || reaches(member, pass)
      ? before(family, member, pass)
      : -1
  const families = ownFamilies(metrics).filter(({ role }) => role === launch.role)
  return { ledger, state, pos: state.pos, launch, roles: [launch.role], families, earlier, reaches, limitOf }
}

function* ofStates(scope: Scope, rewind: Rewind): Generator<void, Cut> {
  const { loads, state } = rewind
  const cut = yield* cutAtStates(scope, [...new Set(loads.values())], rewind)
  if (cut !== null) return cut
  const { run, role } = present(state, 'a rewind to a state has one')
  const isOfRole = scope.roles.includes(role)
  if (isOfRole && run === scope.ledger.meta()['run'])
    return { ...NO_CUT, gap: 'the process that saved a state' }
  const whose = isOfRole ? (run === null ? 'another run' : `run ${run}`) : `role ${role}`
  const remedy = 'To start a new run with the history of a state, pass it to init(fork_from=).'
  return {
    ...NO_CUT,
    line: `load_state_dict() got a state of ${whose}, so this history is unchanged. ${remedy}`,
  }
}
