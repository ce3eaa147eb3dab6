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
import type { Cut, CutBody, RetrainingBody } from '../../state/types.ts'
import { cutRetrainedTails } from './by-repeat.ts'
import { cutAtStates } from './by-state.ts'
import { cutAtStep } from './by-step.ts'
import { discardedBy } from './core-cut.ts'
import { limitsAfter, type Scope } from './core-scope.ts'
import { scoresOf, stepOfState } from './core-scores.ts'
import { findNeeded } from './needed.ts'
import { abandonedAfterStep } from './versions.ts'

type RewindNote = { kind: 'cut'; body: CutBody } | { kind: 'retraining'; body: RetrainingBody }

const ABANDONED = 'the artifact versions of the discarded steps are abandoned, so "latest" skips them.'

/** The oldest rewind that needs a note, because later ones build on what it leaves. */
export const nextRewind = ({ timeline }: State): Rewind =>
  [...timeline.unresolved.keys()].reduce((a, b) =>
    a.launch.role === b.launch.role && (b.launch.order - a.launch.order || b.firstTime - a.firstTime) < 0
      ? b
      : a,
  )

export function noteOf(rewind: Rewind, pos: number, cut: Cut): CutBody {
  const [{ instance }, seq] = firstCallOf(rewind)
  return { instance, seq, pos, cut }
}

/** A `cut` note's body, as of the last entry applied. It yields often; `state` may move on meanwhile. */
export function* resolveRewind(ledger: Ledger, state: State, rewind: Rewind): Generator<void, CutBody> {
  const scope = scopeOf(ledger, state, rewind)
  const { rule, step, time, launch } = rewind
  if (rule === 'inferred') return yield* resolveInferred(scope, rewind)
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
  const undo = line && undoHint(ledger)
  const lines = [line, cut.line, scored.line, versions && ABANDONED].filter((one) => one !== undefined)
  const told = lines.length > 0 ? [lines.join(' Also, '), undo].join(' ').trim() : undefined
  return noteOf(rewind, scope.pos, { ...cut, scores, points, versions, line: told })
}

const undoHint = (ledger: Ledger): string =>
  `To undo this once the run has ended: rankzero undo-rewind ${ledger.meta()['run'] ?? 'RUN'}`

/** The script has not asked for it, so it abandons no versions and no scores of other roles. */
function* resolveInferred(scope: Scope, rewind: Rewind): Generator<void, CutBody> {
  // The load of one rank can arrive after the values of another.
  if (!scope.state.timeline.candidates.isRepeating(rewind.launch))
    return noteOf(rewind, scope.pos, { ...NO_CUT, isUndone: true })
  const cut = yield* cutRetrainedTails(scope, rewind.launch)
  const { points, line } = discardedBy(scope, {
    ...rewind,
    resolved: resolvedOf(cut, scope.state.roster.list),
  })
  return noteOf(rewind, scope.pos, { ...cut, points, line: line && `${line} ${undoHint(scope.ledger)}` })
}

/** The next missing note. Those that decide whether there is a rewind come first. */
export function* nextNote(ledger: Ledger, state: State): Generator<void, RewindNote> {
  const [candidate] = state.timeline.candidates.due.keys()
  return candidate === undefined
    ? { kind: 'cut', body: yield* resolveRewind(ledger, state, nextRewind(state)) }
    : { kind: 'retraining', body: yield* findNeeded(ledger, state, candidate) }
}

/** For a reader, whose state is its own: the aggregator may have been killed before it stored a note. */
export function* applyMissingCuts(ledger: Ledger, state: State): Generator<void> {
  // A candidate may need a cut too, and outdate others. A note that settles nothing must not hang a reader.
  for (let left = (1 + state.timeline.dueCount) ** 2; left > 0 && state.timeline.dueCount > 0; left--) {
    const note = yield* nextNote(ledger, state)
    state.apply({ type: 'note', ...note, pos: state.pos, at: state.latestAt })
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
