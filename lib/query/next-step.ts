/**
 * Where calls without a step continue from a state that cannot say: its process had logged nothing, had
 * yet to log its last update, or had its calls moved to the steps of a lower rank.
 */
import { present } from '../base/assert.ts'
import { greatest } from '../base/extremes.ts'
import type { Ledger } from '../ledger/index.ts'
import { Placement, placementOf } from '../record/call-mark.ts'
import type { RunState } from '../record/run-state.ts'
import type { State } from '../state/index.ts'
import type { Member } from '../state/model.ts'
import { ANY_PASS, axesOf, axisOf, floorOf, isAutomatic, type LimitOf } from '../state/rewinds/axes.ts'
import { ownFamilies } from '../state/rows/rates.ts'
import { limitOf } from '../state/rows/surviving.ts'
import { cutAtStates } from './rewind/by-state.ts'
import { stretchesOf, type Scope } from './rewind/core-scope.ts'
import { applyMissingCuts } from './rewind/index.ts'
import { batchesIn } from './rewind/scan.ts'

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
  const families = ownFamilies(metrics).filter((family) => family.role === role)
  const earlier = timeline.rewindsOf(role)
  const reaches: Scope['reaches'] = ({ launch, isDerived }) => launch?.role === role && !isDerived
  const around = { ledger, state, pos: state.pos, launch: null, families, earlier }
  const scope: Scope = { ...around, roles: [role], reaches, limitOf }
  const cut = yield* cutAtStates(scope, [[saved]])
  if (cut?.saved === undefined || cut.saved.isMissing === true) return null
  timeline.assume(cut, role, { members: members.list, metrics, rewound: () => {} })
  const isDoubtful = cut.saved.isDoubtful === true
  if (saved.step !== null) {
    const saver = present(members.list[cut.saved.member], 'a cut names a process of its run')
    if (saved.rank === undefined)
      return { step: afterEvaluation(scope, saver, cut.saved.time, saved.step), isDoubtful }
    return { step: yield* afterCounted(scope, saver, saved.step), isDoubtful }
  }
  const ofRank = limitsOf((member) => member.rank?.rank === rank)
  // A rank that is new must not replace the rows of the others.
  const axis = axesOf(families, ofRank).own.at(-1) ?? axesOf(families, limitOf).own.at(-1)
  return { step: (axis?.top ?? -1) + 1, isDoubtful }
}

const limitsOf =
  (isWanted: (member: Member) => boolean): LimitOf =>
  (family, member, pass) =>
    pass === ANY_PASS || isWanted(member) ? limitOf(family, member, pass) : -1

/** After it saved at `time`, the saver may have logged values of the same weights at its `counted` step. */
function afterEvaluation({ families }: Scope, saver: Member, time: number, counted: number): number {
  const pass = saver.turns.findLastIndex((turn) => turn.time < time) + 1
  const tops = families
    .filter((family) => !isAutomatic(family))
    .flatMap((family) =>
      stretchesOf(family, (launch) => launch === saver.launch)
        .filter((one) => one.member === saver && one.pass === pass && one.steps.has(counted))
        .map(({ steps }) => steps.floor(limitOf(family, saver, pass)) + 1),
    )
  return greatest(tops, counted)
}

/** The step that `saver` has counted applies, unless the rows that survive show that it is off. */
function* afterCounted(scope: Scope, saver: Member, counted: number): Generator<void, number> {
  const ofSaver = limitsOf((member) => member === saver)
  const own = axisOf(axesOf(scope.families, ofSaver).own, counted, ofSaver)
  if (own === undefined) return (yield* wasMoved(scope, saver)) ? afterRows(scope, counted) : counted
  if (own.top + 1 !== counted && (yield* wasMoved(scope, saver))) return afterRows(scope, own.top + 1)
  // A lower rank may have logged the saver's metrics once more, as in its first evaluation.
  if (own.families.every((family) => floorOf(family, Infinity, limitOf) < counted)) return counted
  // Or it was ahead when the job was killed. Then that step is logged again.
  const hasGoneOn = own.families.some((family) =>
    stretchesOf(family, (launch) => launch === saver.launch).some(
      ({ member, steps }) => member === saver && steps.top >= counted,
    ),
  )
  const { ended } = saver.unpack()
  return hasGoneOn || ended?.departure.exit === 0 ? afterRows(scope, counted) : counted
}

/** The step after the last surviving row of the step axis that has reached `step`. */
function afterRows({ families }: Scope, step: number): number {
  const { own } = axesOf(families, limitOf)
  return ((own.find(({ top }) => top >= step - 1) ?? own.at(-1))?.top ?? -1) + 1
}

/** Whether the aggregator has moved a call of the process, or kept one out of the rows. */
function* wasMoved(scope: Scope, saver: Member): Generator<void, boolean> {
  const found = { isMoved: false }
  const reading = batchesIn(
    scope,
    scope.ledger.entries(saver.unpack().pos),
    (member) => member === saver,
    (_, { groups, unmatched }) => {
      found.isMoved ||=
        unmatched.length > 0 ||
        groups.some(({ marks }) => marks?.some((mark) => placementOf(mark) === Placement.moved))
    },
  )
  for (const pause of reading) {
    if (found.isMoved) break
    yield pause
  }
  return found.isMoved
}
