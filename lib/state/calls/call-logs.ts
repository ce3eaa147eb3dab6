/**
 * The recent calls without a step of each process, by which the aggregator matches ranks. Pure.
 *
 * Only the matcher reads them. They are part of the state so that a restarted aggregator has them, and are
 * plain data so that the matcher can copy them: its copy runs ahead of the ledger.
 */
import { Placement, placementOf, tickOf } from '../../record/call-mark.ts'
import { CALL_KINDS_MAX, CALL_RUNS_MAX, CALL_RUNS_MIN, OPTIONAL_KINDS_MAX, VARYING_SETS } from '../limits.ts'
import { isOver, type Launch, type Member } from '../model.ts'
import type { Batch } from '../types.ts'
import { markedCallsOf, type PayloadCall, type ValuesCall } from './marked-calls.ts'
import { append, newSeries, type Series } from './series.ts'
import { varyingCallOf, type VaryingCall } from './varying-calls.ts'

/** The step of a call that belongs to no row. */
export const NO_ROW = -1

/** The calls of one process that have the same names. */
export interface CallKind {
  names: ReadonlySet<string>
  /** Their places among all calls of the process. */
  places: Series
  steps: Series
  /** How many of them share a step that the script passed. */
  pinned: number
  /** Of the last one that is in a row; -1 if there is none since the last rewind. */
  lastStep: number
  /** -1 before the first call. */
  firstTick: number
  lastTick: number
  /** How many calls have `lastTick`. */
  inLastTick: number
}

export interface CallLog {
  kinds: CallKind[]
  /** By layout, or by the name of a payload. Null: there are too many kinds to match it. */
  kindsByKey: Map<number | string, CallKind | null>
  /** How many of those are of payloads. Files often have new names, which must not crowd out metrics. */
  payloadKinds: number
  varying: VaryingCall<CallKind>[]
  /** Of each call. */
  ticks: Series
  tick: number
  /** Of its last call that is in a row; -1 if there is none since its last rewind. */
  step: number
  /** Some call has lost the step that the process counted. */
  hasDrifted: boolean
  /** How often it has gone back. */
  rewinds: number
  /** The budget of runs for all its series. */
  runsMax: number
}

export interface CallLogs {
  /** By the index of the member. */
  logs: Map<number, CallLog>
  /** All ranks share one set for the same names. */
  nameSets: Map<string, ReadonlySet<string>>
}

export type NamesOf = (layout: number) => readonly string[] | undefined

export const newCallLogs = (): CallLogs => ({ logs: new Map(), nameSets: new Map() })

/** Whether its calls can have counterparts on other ranks. */
export const hasPeers = (member: Member): boolean =>
  member.rank?.isPool === false &&
  !member.isChild &&
  !member.isInherited &&
  (member.unpack().origin.worldSize > 1 || member.launch?.isElastic === true)

export function includes(all: ReadonlySet<string>, some: ReadonlySet<string>): boolean {
  if (all === some || all.size < some.size) return all === some
  for (const name of some) if (!all.has(name)) return false
  return true
}

export function logOf({ logs }: CallLogs, member: Member): CallLog {
  let log = logs.get(member.index)
  if (log === undefined) {
    const { rank, worldSize } = member.unpack().origin
    const runsMax = rank === 0 ? CALL_RUNS_MAX : CALL_RUNS_MAX / worldSize
    const counters = { payloadKinds: 0, tick: 0, step: -1, hasDrifted: false, rewinds: 0, runsMax }
    log = { kinds: [], kindsByKey: new Map(), varying: [], ticks: newSeries(), ...counters }
    logs.set(member.index, log)
  }
  return log
}

/** Null if the call is not matched: it is a further part, only quotes a step, or is of too many kinds. */
export function kindOf(
  all: CallLogs,
  log: CallLog,
  call: ValuesCall | PayloadCall,
  namesOf: NamesOf,
): CallKind | null {
  const key = call.type === 'values' ? call.group.layout : call.name
  if (key === null || placementOf(call.mark) === Placement.continued) return null
  const known = log.kindsByKey.get(key)
  if (known !== undefined) return known
  if (typeof key === 'string' && log.payloadKinds >= CALL_KINDS_MAX) return null
  const names = typeof key === 'string' ? [key] : namesOf(key)
  const kind = names === undefined ? null : kindWith(all, log, names, call)
  log.kindsByKey.set(key, kind)
  return kind
}

function kindWith(
  all: CallLogs,
  log: CallLog,
  list: readonly string[],
  call: ValuesCall | PayloadCall,
): CallKind | null {
  const isPayload = call.type === 'payload'
  const key = JSON.stringify(list.toSorted())
  const names = all.nameSets.get(key) ?? new Set(list)
  const contained = log.kinds.filter((kind) => includes(names, kind.names))
  const [closest] = contained.sort((a, b) => b.names.size - a.names.size)
  if (closest?.names === names) return closest
  // Optional keys give ever new combinations, all of which are matched like the call without them.
  const core = contained.at(-1)?.names
  const variants = core === undefined ? 0 : log.kinds.filter((kind) => includes(kind.names, core)).length
  if (variants > OPTIONAL_KINDS_MAX) return closest ?? null
  const ofValues = log.kinds.length - log.payloadKinds
  const varying =
    isPayload || ofValues < VARYING_SETS ? null : varyingCallOf(log.varying, valuesOf(call, list))
  if (varying) return (varying.kind ??= addKind(log, new Set([...varying.names, OTHER_NAMES])))
  if (!isPayload && ofValues >= CALL_KINDS_MAX) return closest ?? null
  all.nameSets.set(key, names)
  log.payloadKinds += Number(isPayload)
  return addKind(log, names)
}

/** Stands for the names that vary. Without it, the other kinds of the call would pass for longer calls. */
const OTHER_NAMES = '\0other names'

const valuesOf = ({ group, index }: ValuesCall, names: readonly string[]): Map<string, number> =>
  new Map(names.map((name, column) => [name, group.values[column * group.count + index] ?? NaN]))

function addKind(log: CallLog, names: ReadonlySet<string>): CallKind {
  const counters = { pinned: 0, lastStep: -1, firstTick: -1, lastTick: -1, inLastTick: 0 }
  const kind = { names, places: newSeries(), steps: newSeries(), ...counters }
  log.kinds.push(kind)
  return kind
}

/** Adds a call with the mark and the step that it is stored with. */
export function addCall(log: CallLog, kind: CallKind | null, mark: number, counted: number): void {
  const placement = placementOf(mark)
  const step = placement === Placement.unmatched ? NO_ROW : counted
  log.hasDrifted ||= placement === Placement.moved || step === NO_ROW
  if (step !== NO_ROW) log.step = step
  if (kind === null) return
  if (step !== NO_ROW) kind.lastStep = step
  log.tick = Math.max(log.tick, tickOf(mark))
  const runsMax = Math.max(CALL_RUNS_MIN, Math.floor(log.runsMax / log.kinds.length))
  append(kind.places, log.ticks.length, runsMax)
  append(kind.steps, step, runsMax)
  append(log.ticks, log.tick, Math.max(CALL_RUNS_MIN, Math.floor(log.runsMax)))
  kind.pinned += Number(placement === Placement.pinned)
  if (kind.firstTick < 0) kind.firstTick = log.tick
  kind.inLastTick = kind.lastTick === log.tick ? kind.inLastTick + 1 : 1
  kind.lastTick = log.tick
}

export function addRewind(log: CallLog): void {
  for (const kind of log.kinds) kind.lastStep = -1
  log.step = -1
  log.rewinds++
}

export const storedNames = ({ layouts }: Member, layout: number): string[] | undefined =>
  layouts.get(layout)?.shape.metrics.map(({ name }) => name)

/** Adds the calls of a stored batch from seq `from` on. The member has its layouts already. */
export function takeCalls(all: CallLogs, member: Member, batch: Batch, from: number): void {
  if (!hasPeers(member)) return
  const namesOf: NamesOf = (layout) => storedNames(member, layout)
  const isElastic = member.launch?.isElastic === true
  for (const call of markedCallsOf(batch)) {
    if (call.seq < from || (call.type === 'rewind' && !isElastic && !all.logs.has(member.index))) continue
    const log = logOf(all, member)
    if (call.type === 'rewind') addRewind(log)
    else addCall(log, kindOf(all, log, call, namesOf), call.mark, call.step)
  }
}

/** Frees the logs of launches from which no further call can come. */
export function dropFinishedCalls(all: CallLogs, members: readonly Member[]): void {
  const finished = new Map<Launch, boolean>()
  for (const index of all.logs.keys()) {
    const { launch = null, archive = null } = members[index] ?? {}
    if (launch === null) continue
    if (archive === null && !finished.has(launch))
      finished.set(launch, launch.ranks.size >= launch.worldSize && launch.members.every(isOver))
    if (archive !== null || finished.get(launch) === true) all.logs.delete(index)
  }
  if (all.logs.size === 0) all.nameSets.clear()
}
