/** Cuts at loaded states: it keeps what any of their checkpoints keeps. */
import { present } from '../../base/assert.ts'
import { greatest } from '../../base/extremes.ts'
import { parseState, stateId, type RunState } from '../../record/run-state.ts'
import { precedes } from '../../state/membership/launches.ts'
import { firstOf, isOver, launchOf } from '../../state/model.ts'
import type { Launch, Member, Rewind, Stretch } from '../../state/model.ts'
import { discards, inForce } from '../../state/rewinds/cuts.ts'
import type { Cut } from '../../state/types.ts'
import { findCheckpoints } from './checkpoints.ts'
import { cutOf, timedOf, type Timed } from './core-cut.ts'
import {
  highestStepsOf,
  keptRecords,
  keptSteps,
  sharedCounterOf,
  type Checkpoint,
  type Mark,
  type Reading,
} from './core-kept.ts'
import { firstPosOf, limitsAfter, narrowed, type Moment, type Named, type Scope } from './core-scope.ts'
import { Evaluations } from './evaluations.ts'
import { limitsAt, readNamed } from './scan.ts'
import { abandonedAfterState } from './versions.ts'

/**
 * Null if no state is of this run and role.
 * @param loads What each process has loaded, in order.
 * @param rewind Absent for a fork, which abandons no versions.
 */
export function* cutAtStates(
  scope: Scope,
  loads: readonly (readonly RunState[])[],
  rewind?: Rewind,
): Generator<void, Cut | null> {
  const checkpoints = yield* findCheckpoints(scope, loads)
  const [first, last] = [checkpoints[0], checkpoints.at(-1)]
  if (first === undefined || last === undefined) return null
  const isCut = (launch: Launch): boolean =>
    launch.role !== first.launch.role || !precedes(launch, first.launch)
  const timed = scope.families.map((family) => timedOf(family, isCut))
  const readings: Reading[] = []
  for (const checkpoint of checkpoints) readings.push(yield* readAround(scope, checkpoint))
  // The cut undoes the rewinds since the first checkpoint. The later ones had seen them.
  const stepsOf = (family: Timed): ((stretch: Stretch) => number)[] =>
    readings.map((reading, i) => {
      const kept = keptSteps(reading, family)
      return i === 0
        ? kept
        : (one) => Math.min(kept(one), reading.limitThen(family.family, one.member, one.pass))
    })
  const recordsOf = (all: readonly Named[]): ((one: Named) => boolean)[] =>
    readings.map((reading, i) => {
      const [isKept, undone] = [keptRecords(reading, all), i === 0 ? [] : inForce(reading.earlier)]
      return (one) => isKept(one) && !undone.some((other) => discards(other, one.member, one.seq))
    })
  const trainedLimitsOf = (family: Timed): ((stretch: Stretch) => number) => {
    const limits = stepsOf(family)
    return (one) => (scope.reaches(one.member, one.pass) ? greatest(limits.map((of) => of(one))) : Infinity)
  }
  const trained = new Map(timed.map((one) => [one.family, trainedLimitsOf(one)]))
  const evaluations = new Evaluations(
    scope,
    present(readings.at(-1), 'each checkpoint has a reading'),
    trained,
  )
  yield* evaluations.read(rewind?.retrained)
  const limits = new Map(timed.map((one) => [one, evaluations.limitsOf(one)]))
  const named = yield* readNamed(scope, Math.min(first.from, firstPosOf([first.launch])))
  const discarded = [...Map.groupBy(named, ({ name }) => name).values()].flatMap((all) => {
    const tests = recordsOf(all)
    const kept = new Set(all.filter((one) => tests.some((isKept) => isKept(one))))
    const evaluated = evaluations.namedOf(all, kept)
    return all.filter((one) => !kept.has(one) && !evaluated.has(one))
  })
  const later = scope.state.timeline.launches
    .of({ name: last.launch.role })
    .filter(
      (launch) =>
        precedes(last.launch, launch) &&
        launch !== scope.launch &&
        scope.reaches(firstOf(launch), 0) &&
        !evaluations.launches.has(launch),
    )
  return {
    ...cutOf(later, timed, (one) => present(limits.get(one), 'each family has limits'), discarded),
    ...(rewind && (yield* abandonedAfterState(scope, rewind, last))),
    step: null,
    ...saverOf(first, evaluations.until),
  }
}

function saverOf({ savers, isDoubtful }: Checkpoint, until: number): Pick<Cut, 'saved' | 'gap'> {
  const { member, time, seq } = [...savers.values()].reduce((a, b) => (b.time > a.time ? b : a))
  // A state may also be taken after the end of its process, or its record may still be on its way.
  const isLost =
    seq === null && member.unpack().ended !== null && (!isOver(member) || member.unpack().skips > 0)
  return {
    saved: {
      member: member.index,
      time,
      until,
      ...(seq === null && { isMissing: true }),
      ...(isDoubtful && { isDoubtful }),
    },
    ...(isLost && { gap: `the last records of host ${member.unpack().origin.node}` }),
  }
}

function* readAround(scope: Scope, checkpoint: Checkpoint): Generator<void, Reading> {
  const { launch, savers, earlier } = checkpoint
  const { state, families, reaches } = scope
  const [saved, complete] = momentsOf(scope, checkpoint)
  const completeSteps = yield* limitsAt(scope, complete, families)
  const savedSteps =
    savers.size === 1 ? completeSteps : yield* limitsAt(narrowed(scope, savers), saved, families)
  const limitThen = limitsAfter(state, launch.role, earlier)
  const read = { ...checkpoint, reaches, saved, savedSteps, complete, completeSteps, limitThen }
  return { ...read, highestSteps: highestStepsOf(read, families), counter: sharedCounterOf(read, families) }
}

/** When its savers took their states, and when it was complete. A process's own call orders its records. */
function momentsOf({ state }: Scope, { launch, savers, marks, from }: Checkpoint): [Moment, Moment] {
  const last = marks.reduce((_, next) => next)
  // A fork's history ends at its state already. Clock offsets measured since would move the cut.
  const start = parseState(state.fork?.at)
  const isForkPoint = start !== null && [...savers.values()].some(({ id }) => id === stateId(start))
  const momentOf = (calls: ReadonlyMap<Member, Mark>): Moment => ({
    from,
    launches: [],
    isAfter(member, _, seq, time) {
      if (isForkPoint && member.isInherited) return false
      const its = launchOf(member)
      if (its.role === launch.role && (precedes(its, launch) || precedes(launch, its)))
        return precedes(launch, its)
      const call = calls.get(member)
      return call?.seq == null ? time > (call ?? last).time : seq > call.seq
    },
  })
  return [momentOf(savers), momentOf(new Map([[last.member, last], ...(savers.size === 1 ? savers : [])]))]
}
