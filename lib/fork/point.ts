/** Rewinds a private reading of the parent to the point of a fork, by the rules of any other rewind. */
import type { Ledger } from '../ledger/index.ts'
import { cutAtStates } from '../query/rewind/by-state.ts'
import { cutAtStep } from '../query/rewind/by-step.ts'
import { applyMissingCuts } from '../query/rewind/index.ts'
import { stepOfState } from '../query/rewind/core-scores.ts'
import type { Scope } from '../query/rewind/core-scope.ts'
import { parseState, type RunState } from '../record/run-state.ts'
import type { State } from '../state/index.ts'
import type { Family } from '../state/model.ts'
import { familiesOf } from '../state/metric-ranges.ts'
import type { LimitOf } from '../state/rewinds/axes.ts'
import { limitUnder } from '../state/rewinds/cuts.ts'
import { ownFamilies } from '../state/rows/rates.ts'
import { limitOf } from '../state/rows/surviving.ts'
import type { Cut, ForkBody } from '../state/types.ts'

/** The parent, and the step or state to fork it at. */
export type ForkPoint = Pick<ForkBody, 'run' | 'step' | 'at'>

export interface Point {
  /** The last step to copy of a family, besides what the parent's timeline discards. */
  lastOf: (family: Family) => number
  /** … of the histograms and media of a role. */
  lastNamedOf: (role: string) => number
  warnings: string[]
  cut: Cut
}

/** Changes `state`, which must be the caller's own. @throws Error if the parent does not have the state. */
export function* rewindToFork(ledger: Ledger, state: State, fork: ForkPoint): Generator<void, Point> {
  const { members, metrics, timeline } = state.inside()
  yield* applyMissingCuts(ledger, state)
  const saved = parseState(fork.at)
  const roles = saved === null ? members.mainRoles().map(({ name }) => name) : [saved.role]
  // A role that joined later, such as an evaluation job, logs at the step of a checkpoint at any time.
  const isLater = (role: string): boolean => !roles.includes(role) && members.roles.get(role)!.generation > 0
  const scope: Scope = {
    ledger,
    state,
    pos: state.pos,
    launch: null,
    roles,
    families: ownFamilies(metrics).filter(({ role }) => !isLater(role)),
    earlier: roles.flatMap((role) => timeline.rewindsOf(role)),
    reaches: ({ launch, isDerived }) => launch !== null && !isDerived && !isLater(launch.role),
    limitOf,
  }
  const { cut, warnings } = saved === null ? yield* atStep(scope, fork) : yield* atState(scope, saved, fork)
  const before = new Map(scope.families.map((family) => [family, family.cuts]))
  const around = { members: members.list, metrics, rewound: () => {} }
  for (const role of members.roles.keys()) timeline.assume(cut, role, around)
  const limitBefore: LimitOf = (family, member, pass) => limitUnder(before.get(family) ?? null, member, pass)
  const lastOfLater = cut.step ?? stepOfState({ ...scope, limitOf: limitBefore }, limitOf, fork.step).step
  const timed = new Set(cut.timed.flatMap((group) => [...familiesOf(metrics, group.metrics)]))
  return {
    lastOf: (family) => (timed.has(family) ? Infinity : lastOfLater),
    lastNamedOf: (role) => (isLater(role) ? lastOfLater : Infinity),
    warnings: [...unfinishedCopy(state, fork), ...unmerged(state, fork), ...warnings],
    cut,
  }
}

/** Each fork passes such warnings on to its own forks. */
const PARTIAL = 'so the fork lacks a part of its history.'

function unfinishedCopy({ fork: own }: State, { run }: ForkPoint): string[] {
  if (own === null) return []
  if (own.state === 'complete') return (own.warnings ?? []).filter((line) => line.includes(PARTIAL))
  const lacks = `run ${run} has not copied all of run ${own.run}, ${PARTIAL}`
  const remedy =
    own.state === 'failed' ? `Fork run ${own.run} to get it.` : `Run rankzero sync ${run}, and fork again.`
  return [`${lacks} ${remedy}`]
}

/** Values are held until the launch of their process is known, which a killed aggregator leaves open. */
function unmerged({ roster }: State, { run }: ForkPoint): string[] {
  if (roster.recent.every((one) => one.unpack().held.length === 0)) return []
  return [`run ${run} has not merged the values of its last processes, ${PARTIAL} ${remedyOf(run)}`]
}

type Found = Generator<void, { cut: Cut; warnings: string[] }>

function* atStep(scope: Scope, { run, step }: ForkPoint): Found {
  const { axis, ...cut } = yield* cutAtStep(scope, step, step - 1)
  const warnings = cut.line === undefined ? [] : [cut.line]
  const hasNothing = scope.families.length === 0
  if (step > (axis?.reach ?? (hasNothing ? 0 : Infinity))) {
    const has = axis === undefined ? 'has no metrics' : `ends at step ${axis.top}`
    warnings.push(
      `run ${run} ${has}, so the fork at step ${step} lacks the steps in between. ${remedyOf(run)}`,
    )
  }
  return { cut, warnings }
}

function* atState(scope: Scope, saved: RunState, { run }: ForkPoint): Found {
  const cut = yield* cutAtStates(scope, [[saved]])
  if (cut === null)
    throw new Error(`run ${run} has no merged values of the process that took the state. ${remedyOf(run)}`)
  const warning = `run ${run} ends before the state, so the fork lacks its last values. ${remedyOf(run)}`
  return { cut, warnings: cut.saved?.isMissing === true ? [warning] : [] }
}

const remedyOf = (run: string): string =>
  `If its job was killed, run rankzero sync ${run} on each of its nodes, and fork again.`
