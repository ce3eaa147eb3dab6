/** The rule for one checkpoint (docs/contributing/merging.md#rewinds). When in doubt, it keeps. Pure. */
import { greatest, least } from '../../base/extremes.ts'
import type { Bodies } from '../../record/index.ts'
import {
  nameOf,
  type Family,
  type Launch,
  type Member,
  type Rewind,
  type Stretch,
} from '../../state/model.ts'
import { isAutomatic, type LimitOf } from '../../state/rewinds/axes.ts'
import { passOf } from '../../state/rewinds/passes.ts'
import type { Timed } from './core-cut.ts'
import { isNamedAfter, stretchesOf, type Moment, type Named, type Scope } from './core-scope.ts'

/** A call of `state_dict()`. */
export interface Mark extends Omit<Bodies['checkpoint'], 'state'> {
  id: string
  member: Member
  /** Null if its record was lost, as with its node. */
  seq: number | null
  /** By the aggregator's clock. */
  time: number
  /** The first step that its process had not reached. Infinity if it is not known. */
  nextStep: number
}

/** Loaded states of one launch with no rewind between them. */
export interface Checkpoint {
  launch: Launch
  /** The last loaded state of each process that took one. */
  savers: Map<Member, Mark>
  /** The calls of its launch, in order, as far as they were read. The last one completed it. */
  marks: Mark[]
  /** The calls of its launch after those of its savers, in order. */
  laterStates: Mark[]
  /** The rewinds that had happened by then. */
  earlier: Rewind[]
  /** No earlier entry has a record that came after it. */
  from: number
  /** A call may be of the next checkpoint instead, and then too much is kept. */
  isDoubtful: boolean
}

/** The savers' fastest step counter. Ranks that share it are cut by step, however far they have drifted. */
interface SharedCounter {
  /** The savers' last step. */
  step: number
  /** The highest step that each such rank has logged on it. */
  tops: ReadonlyMap<Member, number>
}

/** A checkpoint, and what the ledger says of the time around it. */
export interface Reading extends Checkpoint, Pick<Scope, 'reaches'> {
  /** When its savers took their states, and the last step of each of their stretches by then. */
  saved: Moment
  savedSteps: ReadonlyMap<Stretch, number>
  /** … and the same for all stretches, when it was complete. */
  complete: Moment
  completeSteps: ReadonlyMap<Stretch, number>
  highestSteps: ReadonlyMap<Member, number>
  counter: SharedCounter
  /** What the rewinds before it had left. */
  limitThen: LimitOf
}

/** The last step of a value that was logged before the call, and written after it; -1 if there is none. */
export const pendingStep = ({ pending = [] }: Mark, name: string): number =>
  greatest(
    pending.filter(([, names]) => names.includes(name)).map(([step]) => step),
    -1,
  )

const passAt = (moment: Moment, member: Member): number =>
  member.turns.findLastIndex(({ seq, time }) => !moment.isAfter(member, 0, seq, time)) + 1

/** Rows are formed of these passes. Earlier ones are kept whole, and later ones began after it. */
const isCurrent = (
  { launch, complete }: Pick<Reading, 'launch' | 'complete'>,
  member: Member,
  pass: number,
): boolean => member.launch === launch && pass === passAt(complete, member)

const topAt = (steps: ReadonlyMap<Stretch, number>, one: Stretch): number =>
  one.steps.floor(steps.get(one) ?? Infinity)

/** A saver's last step of a family before its state, and its stretches from that pass on. */
function ofSaver(
  reading: Reading,
  timed: Timed,
  mark: Mark,
  own: readonly Stretch[],
): { last: number; since: Stretch[] } {
  const current = passAt(reading.saved, mark.member)
  const since = own.filter(({ member, pass }) => pass >= current && reading.reaches(member, pass))
  const last = greatest([
    pendingStep(mark, nameOf(timed)),
    ...since.map((one) => topAt(reading.savedSteps, one)),
  ])
  if (last >= 0) return { last, since }
  // Another metric may have begun a new pass. One that starts over in it has no last step.
  const pass = greatest(own.map((one) => one.pass).filter((one) => one < current))
  const limit = least([
    reading.limitThen(timed.family, mark.member, pass),
    ...since.map(({ first }) => first - 1),
  ])
  return {
    last: greatest(
      own.map((one) => (one.pass === pass ? one.steps.floor(limit) : -1)),
      -1,
    ),
    since,
  }
}

/**
 * The step after which another rank's stretch is ahead of a saver, whose last step of that family is `last`.
 * Ranks may log a metric at steps of their own, such as the ends of episodes. Such a value is not ahead if
 * the saver has passed its step without logging one.
 */
function lastBeforeAhead(reading: Reading, { nextStep }: Mark, last: number, stretch: Stretch): number {
  // Without the saver's step, a further call of a lower rank may be an evaluation at the same batch.
  if (last < 0 || nextStep === Infinity) return Infinity
  const countsEpochs = stretch.isBehind && (reading.highestSteps.get(stretch.member) ?? -1) >= nextStep
  return countsEpochs ? last : Math.max(last, nextStep - 1)
}

/** The highest step of each process of its launch when the checkpoint was complete. */
export function highestStepsOf(
  reading: Pick<Reading, 'launch' | 'complete' | 'completeSteps'>,
  families: readonly Family[],
): Map<Member, number> {
  const highest = new Map<Member, number>()
  for (const family of families.filter((one) => !isAutomatic(one))) {
    for (const one of stretchesOf(family, (launch) => launch === reading.launch)) {
      if (!isCurrent(reading, one.member, one.pass)) continue
      highest.set(one.member, Math.max(topAt(reading.completeSteps, one), highest.get(one.member) ?? -1))
    }
  }
  return highest
}

/** A rank shares the counter if it logs one of the savers' metrics on it at their last step, however late. */
export function sharedCounterOf(
  reading: Pick<Reading, 'launch' | 'savers' | 'complete' | 'savedSteps'>,
  families: readonly Family[],
): SharedCounter {
  const { launch, savers, savedSteps } = reading
  const step = greatest(savers.values().map(({ nextStep }) => nextStep)) - 1
  if (step === Infinity || launch.kind === 'pool') return { step, tops: new Map() }
  const isOnCounter = (one: Stretch): boolean =>
    savers.has(one.member) && (topAt(savedSteps, one) === step || (!one.isBehind && one.first <= step))
  const shared = families
    .filter((one) => !isAutomatic(one))
    .map((family) =>
      stretchesOf(family, (one) => one === launch).filter((one) => isCurrent(reading, one.member, one.pass)),
    )
    .filter((current) => current.some(isOnCounter))
  const tops = Map.groupBy(shared.flat(), ({ member }) => member)
    .entries()
    .filter(([, own]) => own.some(({ steps }) => steps.has(step)))
    .map(([member, own]) => [member, greatest(own.map(({ steps }) => steps.top))] as const)
  return { step, tops: new Map(tops) }
}

/** The last step that it keeps of each stretch of a family. */
export function keptSteps(reading: Reading, timed: Timed): (stretch: Stretch) => number {
  const { counter } = reading
  const byMember = Map.groupBy(timed.stretches, ({ member }) => member)
  const savers = [...reading.savers.values()].map((mark) => ({
    ...ofSaver(reading, timed, mark, byMember.get(mark.member) ?? []),
    mark,
  }))
  const last = greatest(savers.map((saver) => saver.last))
  const begun = timed.stretches
    .filter(({ member, pass }) => isCurrent(reading, member, pass))
    .map((one) => ({ steps: one.steps, top: topAt(reading.completeSteps, one) }))
    .filter(({ top }) => top > last)
  const pending = new Set(reading.marks.map((mark) => pendingStep(mark, nameOf(timed))))
  const highest = greatest([...pending, ...begun.map(({ top }) => top)], last)
  const isLoggedLater = (step: number): boolean =>
    savers.every(({ since }) => since.some(({ steps }) => steps.has(step)))
  const hasBegun = (step: number): boolean =>
    pending.has(step) || begun.some(({ steps, top }) => step <= top && steps.has(step))
  const lastKept = (stretch: Stretch): number => {
    const { steps, member } = stretch
    // What a saver logs after its own call survives only as an evaluation.
    if (reading.savers.has(member)) return last
    const isOtherRank = reading.launch.kind !== 'pool' && steps.top > last
    const isOnCounter = !stretch.isBehind && steps.top <= (counter.tops.get(member) ?? -Infinity) + 1
    const due = isOnCounter ? counter.step : -1
    const limit = isOtherRank
      ? greatest(savers.map((saver) => lastBeforeAhead(reading, saver.mark, saver.last, stretch)))
      : Infinity
    // An evaluation of a rank's own may be named after the next step.
    const end = isOnCounter ? due + (savers.some(({ since }) => since.length > 0) ? 0 : 1) : Infinity
    let step = steps.floor(Math.min(Math.max(highest, due), limit, end))
    while (step > last && (isLoggedLater(step) || !(step <= due || hasBegun(step))))
      step = steps.floor(step - 1)
    return step
  }
  // A pass is cut at one step, so a row that is kept also keeps the earlier points of its processes.
  return (stretch) => {
    const { member, pass } = stretch
    if (!isCurrent(reading, member, pass)) return reading.completeSteps.get(stretch) ?? Infinity
    return greatest(
      byMember
        .get(member)
        ?.filter((one) => one.pass === pass)
        .map(lastKept) ?? [],
      last,
    )
  }
}

/** Which it keeps of the histograms or media of one name. */
export function keptRecords(reading: Reading, all: readonly Named[]): (one: Named) => boolean {
  const { savers, saved, complete } = reading
  const stepsOf = (records: readonly Named[]): Set<number> => new Set(records.map(({ step }) => step))
  const isOfRow = ({ member, seq }: Named): boolean => isCurrent(reading, member, passOf(member, seq))
  const byMember = Map.groupBy(all, ({ member }) => member)
  const own = [...savers.keys()].map((saver) => byMember.get(saver) ?? [])
  const last = greatest(own.map((its) => its.findLast((one) => !isNamedAfter(saved, one))?.step ?? -1))
  const later = own.map((its) => stepsOf(its.filter((one) => isNamedAfter(saved, one))))
  const begun = stepsOf(all.filter((one) => isOfRow(one) && !isNamedAfter(complete, one)))
  return (one) => {
    if (!isOfRow(one) || (savers.size === 1 && savers.has(one.member))) return !isNamedAfter(complete, one)
    return one.step <= last || (begun.has(one.step) && !later.every((steps) => steps.has(one.step)))
  }
}
