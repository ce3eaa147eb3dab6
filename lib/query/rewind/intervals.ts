/** Reads when processes had the weights of a checkpoint, or of an ancestor, after it was saved. */
import { greatest } from '../../base/extremes.ts'
import { stateId, type RunState } from '../../record/run-state.ts'
import { precedes } from '../../state/membership/launches.ts'
import { hasMetric, launchOf, type Launch, type Member } from '../../state/model.ts'
import { comesAfter, inForce } from '../../state/rewinds/cuts.ts'
import { passOf } from '../../state/rewinds/passes.ts'
import type { Retrained } from '../../state/rewinds/retraining.ts'
import { Interval, type IntervalFacts } from './core-interval.ts'
import type { Mark, Reading } from './core-kept.ts'
import { stretchesOf, type Scope } from './core-scope.ts'
import { batchesIn, eventsOf, type Event, type Logged } from './scan.ts'

export interface Intervals {
  /** Those that follow the checkpoint's calls of `state_dict()`. */
  saved: Interval[]
  /** Those that follow a load of a state that survives. */
  loaded: Interval[]
  /** Those that follow a load of a state whose process is not in this run. */
  unknown: Interval[]
  /** When the savers last had the checkpoint's weights. */
  until: number
}

type IsSettled = IntervalFacts['isSettled']

interface Load {
  interval: Interval
  state: RunState
  /** The states that the process has taken since. */
  saves: { seq: number; id: string }[]
}

export function* readIntervals(
  scope: Scope,
  reading: Reading,
  retrained: Retrained | undefined,
): Generator<void, Intervals> {
  const marks = marksOf(reading)
  const [saved, loads]: [Interval[], Load[]] = [[], []]
  const open = new Map<Member, Pick<Load, 'interval'> & Partial<Load>>()
  const previous = new Map<Member, Logged>()
  const settled: IsSettled[] = []
  const save = (mark: Mark, start: Event): void => {
    const { member, nextStep, awaits } = mark
    const isSettled = settledAt(reading, mark, previous.get(member))
    const facts = { member, start, nextStep, awaitsUpdate: awaits === 'update', isSettled, retrained }
    const interval = new Interval({ ...facts, mayTrain: true })
    if (reading.savers.has(member)) settled.push(isSettled)
    saved.push(interval)
    open.set(member, { interval })
  }
  const load = (member: Member, start: Event & { awaitsUpdate: boolean }, state: RunState): void => {
    const { seq, time, awaitsUpdate } = start
    const pass = passOf(member, seq)
    if (!scope.reaches(member, pass) || !reading.saved.isAfter(member, pass, seq, time)) return
    // The script is assumed to save at the same point of its loop each time.
    const isSettled: IsSettled = (metric) => retrained !== undefined && settled.some((test) => test(metric))
    const mayTrain = !isWaiting(scope, member, seq)
    // A test of several checkpoints repeats its metrics too.
    const isComparable = mayTrain || marks.values().some(({ id }) => id === stateId(state))
    const facts = { member, start, nextStep: state.step ?? Infinity, awaitsUpdate, isSettled, mayTrain }
    const interval = new Interval({ ...facts, retrained: isComparable ? retrained : undefined })
    const one = { interval, state, saves: [] }
    loads.push(one)
    open.set(member, one)
  }
  const take = (member: Member, event: Event): void => {
    const [current, mark] = [open.get(member), marks.get(member)]
    if (event.is === 'values') {
      if (current === undefined) previous.set(member, event)
      current?.interval.add(event)
    } else if (event.is === 'update') {
      if (current !== undefined) current.interval.update ??= event
    } else if (event.is === 'save') {
      if (event.seq === mark?.seq) save(mark, event)
      else if (event.state !== null) current?.saves?.push({ seq: event.seq, id: stateId(event.state) })
    } else {
      if (current !== undefined) current.interval.next = event
      open.delete(member)
      if (event.state !== null) load(member, event, event.state)
    }
  }
  yield* batchesIn(
    scope,
    scope.ledger.entries(reading.from),
    (member) => member.launch?.role === reading.launch.role && scope.reaches(member, 0, 0),
    (member, batch) => {
      const interval = open.get(member)?.interval
      const wantsValues = interval ? interval.update === undefined : marks.has(member)
      if (wantsValues || batch.payloads.length > 0)
        for (const event of eventsOf(member, batch)) take(member, event)
    },
  )
  const ends = [...reading.marks, ...saved.map(({ end }) => end)].map(({ time }) => time)
  const until = Math.min(greatest(ends), Number.MAX_SAFE_INTEGER)
  return { saved, ...sortLoads(scope, reading, until, loads), until }
}

/** The last call of `state_dict()` of each process that has made one for this checkpoint. */
function marksOf({ savers, marks }: Reading): Map<Member, Mark> {
  const own = [...savers.values()]
  const since = greatest(own.map(({ time }) => time))
  const updates = new Set(own.flatMap((one) => one.updates ?? []))
  const steps = new Set(own.map(({ nextStep }) => nextStep).filter(Number.isFinite))
  const isOfIt = (one: Mark): boolean =>
    one.time >= since || (one.updates === undefined ? steps.has(one.nextStep) : updates.has(one.updates))
  return new Map([...marks.filter(isOfIt).map((one) => [one.member, one] as const), ...savers])
}

/** Tells the metrics that the process had already logged for the weights of its state. */
function settledAt(
  { savedSteps, completeSteps, savers, limitThen }: Reading,
  mark: Mark,
  previous?: Logged,
): IsSettled {
  const { member, nextStep } = mark
  const limits = savers.has(member) ? savedSteps : completeSteps
  return (metric) =>
    (previous !== undefined && hasMetric(previous.shape, metric)) ||
    stretchesOf(metric.family, (launch) => launch === member.launch).some((one) => {
      if (one.member !== member) return false
      const limit = Math.min(limits.get(one) ?? Infinity, limitThen(metric.family, member, one.pass))
      const last = one.steps.floor(limit)
      return last >= nextStep - 1 || last === previous?.step
    })
}

const isWaiting = ({ state: { timeline } }: Scope, member: Member, seq: number): boolean =>
  timeline.candidates
    .of(launchOf(member))
    .some(({ calls }) => calls.get(member)?.some((call) => call.seq === seq))

function sortLoads(
  { state: { roster } }: Scope,
  reading: Reading,
  until: number,
  loads: readonly Load[],
): Pick<Intervals, 'loaded' | 'unknown'> {
  const found: Pick<Intervals, 'loaded' | 'unknown'> = { loaded: [], unknown: [] }
  const survives = new Map<string, boolean | undefined>()
  const orderOf = ({ interval }: Load): number => launchOf(interval.facts.member).order
  const timeOf = ({ interval }: Load): number => interval.facts.start.time
  for (const { interval, state, saves } of loads.toSorted(
    (a, b) => orderOf(a) - orderOf(b) || timeOf(a) - timeOf(b),
  )) {
    const id = stateId(state)
    if (!survives.has(id)) {
      const saver = roster.list.find(({ instance }) => instance.startsWith(state.instance))
      const isKnown = saver?.launch?.role === reading.launch.role
      survives.set(id, isKnown ? isAncestor(reading, until, saver, state) : undefined)
    }
    const verdict = survives.get(id)
    if (verdict !== false) found[verdict ? 'loaded' : 'unknown'].push(interval)
    const { end } = interval
    for (const save of verdict ? saves : []) if (save.seq < end.seq) survives.set(save.id, true)
  }
  return found
}

interface Moment {
  launch: Launch
  time: number
}

const isAfter = (a: Moment, b: Moment): boolean =>
  a.launch === b.launch ? a.time > b.time : precedes(b.launch, a.launch)

/** Whether a state has the checkpoint's weights, or weights from which those were trained. */
function isAncestor({ launch, earlier }: Reading, until: number, saver: Member, state: RunState): boolean {
  const at = { launch: launchOf(saver), time: state.time + saver.clock.offset }
  if (isAfter(at, { launch, time: until })) return false
  return !inForce(earlier).some((rewind) => {
    const { cut, saver: its } = rewind.resolved ?? {}
    if (cut?.saved === undefined || !its?.launch || !comesAfter(rewind, at)) return false
    // Cuts without `until` do not say which states of other ranks were of their checkpoint.
    if (cut.saved.until === undefined && rewind.step === state.step) return false
    return isAfter(at, { launch: its.launch, time: cut.saved.until ?? cut.saved.time })
  })
}
