/** Finds the moment at which each process passed a step of an axis. */
import { present } from '../../base/assert.ts'
import { greatest } from '../../base/extremes.ts'
import type { Axis } from '../../state/rewinds/axes.ts'
import { firstOf, launchOf, type Launch, type Member, type Stretch } from '../../state/model.ts'
import { isOrdered, shapesOf, type Moment, type Scope } from './core-scope.ts'
import { readRecords } from './scan.ts'

interface Place {
  seq: number
  time: number
}

/** The records of the axis in one pass of a process. Its place is that of the first one after the step. */
interface Crossing extends Place {
  firstSeq: number
  /** The last record of the step itself. */
  end: Place | null
  /** The pass also has earlier steps. */
  hasBefore: boolean
}

const NOT_YET = { seq: Infinity, time: Infinity, end: null, hasBefore: false }

/**
 * @param from The ledger position to read from.
 * @param faster The stretches of faster axes, with the seq at which their metrics began. One that precedes
 * the axis in its process, as batches precede their epoch's validation, ends with the step. All others end
 * where the next step begins.
 */
export function* momentOfStep(
  scope: Scope,
  axis: Axis,
  last: number,
  from: number,
  faster: ReadonlyMap<Stretch, number>,
): Generator<void, Moment> {
  const crossings = new Map<Member, Map<number, Crossing>>()
  yield* readRecords(scope, from, shapesOf(axis.families), (_, member, pass, seq, step, time) => {
    const passes = crossings.get(member) ?? new Map<number, Crossing>()
    const one: Crossing = passes.get(pass) ?? { ...NOT_YET, firstSeq: seq }
    crossings.set(member, passes.set(pass, one))
    one.firstSeq = Math.min(one.firstSeq, seq)
    if (step === last && seq > (one.end?.seq ?? 0)) one.end = { seq, time }
    if (step <= last) one.hasBefore = true
    else Object.assign(one, { seq: Math.min(one.seq, seq), time: Math.min(one.time, time) })
  })
  const { role } = present(axis.families[0], 'an axis has a metric')
  const { times, overall } = timesOf(scope.state.timeline.launches.of({ name: role }), crossings)
  const isAfter: Moment['isAfter'] = (member, pass, seq, time, stretch) => {
    const own = crossings.get(member)?.get(pass)
    if (own === undefined) return time > (times.get(launchOf(member)) ?? overall)
    if (!isOrdered(member)) return !own.hasBefore || time > own.time
    const precedes = stretch !== undefined && (faster.get(stretch) ?? Infinity) < own.firstSeq
    return !own.hasBefore || seq > ((precedes ? own.end : null) ?? own).seq
  }
  const isLater = (launch: Launch): boolean =>
    times.get(launch) === -Infinity && launch !== scope.launch && scope.reaches(firstOf(launch), 0)
  return { from, isAfter, launches: [...times.keys()].filter(isLater) }
}

/** When each launch passed the step, for processes that do not log its axis. `overall`: for other roles. */
function timesOf(
  launches: readonly Launch[],
  crossings: ReadonlyMap<Member, ReadonlyMap<number, Crossing>>,
): { times: Map<Launch, number>; overall: number } {
  const times = new Map<Launch, number>()
  let overall = Infinity
  for (const launch of launches) {
    const own = launch.members.flatMap((member) => [...(crossings.get(member)?.values() ?? [])])
    const isLater = own.length === 0 ? overall < Infinity : !own.some(({ hasBefore }) => hasBefore)
    const passed = own.filter(({ hasBefore, time }) => hasBefore && time < Infinity).map(({ time }) => time)
    const time = isLater ? -Infinity : passed.length === 0 ? Infinity : greatest(passed)
    times.set(launch, time)
    overall = isLater ? Math.min(overall, launch.started) : time
  }
  return { times, overall }
}
