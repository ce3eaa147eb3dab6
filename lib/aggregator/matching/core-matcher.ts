/**
 * Gives the calls without a step in a batch the steps of the lowest rank, before the ledger has it. Pure.
 *
 * It works on a copy of the state's call logs, because a call can be the partner of another before either is
 * committed. The batches of a process must come in order, each exactly once.
 */
import { present, valueAt } from '../../base/assert.ts'
import { markOf, Placement, placementOf, tickOf } from '../../record/call-mark.ts'
import { Kind } from '../../record/index.ts'
import {
  addCall,
  addRewind,
  hasPeers,
  kindOf,
  logOf,
  NO_ROW,
  storedNames,
  type CallKind,
  type CallLogs,
} from '../../state/calls/call-logs.ts'
import {
  markedCallsOf,
  type MarkedCall,
  type PayloadCall,
  type ValuesCall,
} from '../../state/calls/marked-calls.ts'
import type { State } from '../../state/index.ts'
import type { Launch, Member, Rank } from '../../state/model.ts'
import { jsonOf } from '../../state/payload.ts'
import type { Batch } from '../../wire/index.ts'
import { Caller } from './core-caller.ts'
import { LoadedSteps, type Patience } from './core-loaded-steps.ts'
import { MergedNames, type Merged } from './core-merged-names.ts'
import type { Pair } from './core-pairs.ts'
import { mayShareRank, SharedSteps } from './core-shared-steps.ts'
import {
  attachedStep,
  isAttached,
  rankOf,
  stepOf,
  type Answer,
  type Leaders,
  type Wait,
} from './core-step.ts'

/** A batch whose calls are being matched. Their new steps and marks are written into `batch`. */
export interface Matching {
  batch: Batch
  calls: MarkedCall[]
  /** The index of the first call that is not decided. */
  next: number
  isChanged: boolean
}

/** Layout records, which are parsed only if a call without a step needs one. */
interface Definitions {
  records: { seq: number; body: Uint8Array }[]
  names?: Map<unknown, unknown>
}

const utf8 = new TextEncoder()

export class Matcher implements Leaders {
  /** Of all processes. When it grows, a call that had no leader may have one. */
  kindCount = 0
  readonly #logs: CallLogs
  readonly #members: readonly Member[]
  readonly #callers = new Map<number, Caller>()
  readonly #shared = new SharedSteps((member, layout) => this.#namesOf(member, layout))
  readonly #loaded: LoadedSteps
  readonly #merged: MergedNames
  /** The layouts that processes have defined in batches which the state may not have applied yet. */
  readonly #definitions = new Map<Member, Definitions>()
  /** By role, then by name: no rank below this one has logged it without a step. */
  readonly #lowest = new Map<string, Map<string, number>>()
  /** Caches the lowest of those ranks for the names of a kind. */
  #lowestOfKinds = new WeakMap<CallKind, number>()

  constructor(state: State) {
    const members = state.roster.list
    this.#logs = structuredClone(state.calls)
    this.#members = members
    this.#merged = new MergedNames(state.inside().metrics.merges)
    this.#loaded = new LoadedSteps(state, (member, layout) => this.#namesOf(member, layout))
    for (const index of this.#logs.logs.keys()) {
      const caller = this.#callerOf(present(members[index], 'a call log has a member'))
      for (const kind of caller.log.kinds) this.#register(caller, kind)
    }
  }

  get callers(): Iterable<Caller> {
    return this.#callers.values()
  }

  /** Call it when a batch arrives. Null if there is nothing to match in it. */
  see(member: Member, batch: Batch, from = batch.firstSeq): Matching | null {
    if (!mayShareRank(member)) return null
    this.#define(member, batch)
    this.#merged.see(member, batch)
    const hasLoaded = this.#loaded.see(member, batch, from)
    if (!this.#shared.see(member, batch, hasLoaded || hasPeers(member))) return null
    const matching = this.begin(batch, from)
    if (!hasPeers(member)) return matching.calls.length === 0 ? null : matching
    const isMarked = matching.calls.some(({ type }) => type !== 'rewind')
    const hasLog = isMarked || (matching.calls.length > 0 && member.launch?.isElastic === true)
    const caller = hasLog ? this.#callerOf(member) : this.#callers.get(member.index)
    if (caller === undefined) return null
    caller.reportsLoss ||= batch.payloads.some(({ kind }) => kind === Kind.lost)
    caller.namesSteps =
      !isMarked &&
      (caller.namesSteps ||
        batch.groups.some(({ layout }) => member.layouts.get(layout)?.shape.isAutomatic === false))
    for (const call of matching.calls) {
      const kind = call.type === 'rewind' ? null : this.#kindOf(caller, call)
      if (kind !== null && call.type !== 'rewind') caller.see(call, kind)
    }
    return matching.calls.length === 0 ? null : matching
  }

  /** As `see`, for a batch that has been seen and was decoded again. */
  begin(batch: Batch, from = batch.firstSeq): Matching {
    const calls = markedCallsOf(batch)
    const rest = from > batch.firstSeq ? calls.filter(({ seq }) => seq >= from) : calls
    return { batch, calls: rest, next: 0, isChanged: false }
  }

  /** Decides calls until one has to wait. Null: all are decided. */
  advance(member: Member, matching: Matching, patience: Patience): Wait | null {
    const caller = this.#callers.get(member.index)
    const isFollower = caller !== undefined && this.isFollower(caller)
    for (
      let call = matching.calls[matching.next];
      call !== undefined;
      call = matching.calls[++matching.next]
    ) {
      if (call.type === 'rewind') {
        if (caller === undefined) continue
        addRewind(caller.log)
        caller.anchor = null
        continue
      }
      const kind = caller === undefined ? null : this.#kindOf(caller, call)
      const leader = isFollower && kind !== null ? this.next(caller, kind, -1)?.[0].member : undefined
      const wait = leader ? this.#loaded.waitFor(leader, patience) : this.#loaded.wait(member, call, patience)
      const answer = wait ?? (isFollower ? this.#answer(caller, call, kind, patience) : call.step)
      if (typeof answer !== 'number') return answer
      this.#settle(member, matching, call, leader ? answer : this.#loaded.place(member, call, answer))
      if (caller === undefined) continue
      addCall(caller.log, kind, call.mark, call.step)
      caller.previousStep = answer
      if (call.type === 'values' && kind !== null && caller.log.tick === 0)
        caller.times.add(kind, caller.log, valueAt(call.group.times, call.index))
      if (call.type === 'values' && answer !== NO_ROW) caller.previousValues = call
    }
    return null
  }

  /** Whether its calls may take the steps of another process. */
  isFollower(caller: Caller): boolean {
    return rankOf(caller) > 0 && countsFromStart(caller.member)
  }

  next(caller: Caller, kind: CallKind, after: number): [Caller, Pair] | null {
    const { launch, rank: own } = caller.member
    if (launch === null || own === null) return null
    for (let rank = Math.max(after + 1, this.#lowestOf(own, kind)); rank < own.rank; rank++) {
      const leader = this.#callerAt(own.role.ranks.get(rank), launch)
      const pair = leader === undefined ? null : caller.pairWith(leader, kind)
      if (leader !== undefined && pair !== null) return [leader, pair]
    }
    return null
  }

  haveAllEnded({ member: { launch, rank: own } }: Caller): boolean {
    for (let rank = 0; own !== null && rank < own.rank; rank++) {
      const lives = own.role.ranks.get(rank)?.lives.filter((life) => life.launch === launch && !life.isChild)
      if (!lives?.length || !lives.every(({ hasEnded }) => hasEnded)) return false
    }
    return true
  }

  haveAllLogged({ member: { launch } }: Caller): boolean {
    const hasLogged = ({ index, hasEnded, isChild, layouts }: Member): boolean =>
      hasEnded || isChild || layouts.size > 0 || this.#callers.has(index)
    return launch === null || (launch.ranks.size >= launch.worldSize && launch.members.every(hasLogged))
  }

  hasFirstRankLogged({ member: { launch, rank } }: Caller): boolean {
    const lives = rank?.role.ranks.get(0)?.lives ?? []
    return lives.some((life) => life.launch === launch && life.unpack().admitted > 0)
  }

  /** Frees what belongs to archived launches. */
  sweep(): void {
    this.#shared.sweep()
    this.#loaded.sweep()
    for (const index of this.#callers.keys()) {
      if (this.#members[index]?.archive === null) continue
      this.#callers.delete(index)
      this.#logs.logs.delete(index)
    }
  }

  /** Gives a call the step `wanted`, unless another process of its rank has taken that. */
  #settle(member: Member, matching: Matching, call: ValuesCall | PayloadCall, wanted: number): void {
    const step = this.#shared.place(member, call, wanted)
    if (step === call.step) return
    rewrite(call, step)
    matching.isChanged = true
  }

  #answer(
    caller: Caller,
    call: ValuesCall | PayloadCall,
    kind: CallKind | null,
    { waitedMs, isComplete }: Patience,
  ): Answer {
    const placement = placementOf(call.mark)
    const tick = Math.max(caller.log.tick, tickOf(call.mark))
    if (placement === Placement.pinned) return (caller.anchor = { step: call.step, tick }).step
    if (placement === Placement.continued) return caller.previousStep
    if (kind === null) return isAttached(call) ? attachedStep(caller, call) : call.step
    const merged = (): Merged => this.#merged.of(caller.member, kind)
    return stepOf({ caller, call, kind, tick, waitedMs, isComplete, merged }, this)
  }

  #kindOf(caller: Caller, call: ValuesCall | PayloadCall): CallKind | null {
    const before = caller.log.kinds.length
    const kind = kindOf(this.#logs, caller.log, call, caller.namesOf)
    if (kind !== null && caller.log.kinds.length > before) this.#register(caller, kind)
    return kind
  }

  #register(caller: Caller, { names }: CallKind): void {
    const { role, rank } = present(caller.member.rank, 'a caller has a rank')
    const lowest = this.#lowest.get(role.name) ?? new Map<string, number>()
    this.#lowest.set(role.name, lowest)
    this.kindCount++
    for (const name of names) {
      const known = lowest.get(name)
      if (known !== undefined && known <= rank) continue
      lowest.set(name, rank)
      if (known !== undefined) this.#lowestOfKinds = new WeakMap()
    }
  }

  #lowestOf({ role }: Rank, kind: CallKind): number {
    let rank = this.#lowestOfKinds.get(kind)
    if (rank === undefined) {
      rank = Infinity
      for (const name of kind.names) rank = Math.min(rank, this.#lowest.get(role.name)?.get(name) ?? Infinity)
      this.#lowestOfKinds.set(kind, rank)
    }
    return rank
  }

  #callerAt(rank: Rank | undefined, launch: Launch): Caller | undefined {
    // The current launch is usually the last one.
    const life = rank?.lives.findLast(
      (one) => one.launch === launch && this.#callers.has(one.index) && countsFromStart(one),
    )
    return life && this.#callers.get(life.index)
  }

  #callerOf(member: Member): Caller {
    let caller = this.#callers.get(member.index)
    if (caller === undefined) {
      caller = new Caller(member, logOf(this.#logs, member), (layout) => this.#namesOf(member, layout))
      this.#callers.set(member.index, caller)
    }
    return caller
  }

  #define(member: Member, { payloads }: Batch): void {
    const known = this.#definitions.get(member)
    if (known === undefined && payloads.length === 0) return
    const { acked } = member.unpack()
    const added = payloads.filter(({ kind }) => kind === Kind.layout).map(({ seq, body }) => ({ seq, body }))
    const records = [...(known?.records ?? []).filter(({ seq }) => seq > acked), ...added]
    if (records.length > 0) this.#definitions.set(member, { records })
    else this.#definitions.delete(member)
  }

  #namesOf(member: Member, layout: number): readonly string[] | undefined {
    const stored = storedNames(member, layout)
    if (stored !== undefined) return stored
    const definitions = this.#definitions.get(member)
    if (definitions === undefined) return undefined
    definitions.names ??= new Map(
      definitions.records.map(({ body }) => jsonOf(body)).map(({ id, names }) => [id, names]),
    )
    const names = definitions.names.get(layout)
    return Array.isArray(names) ? names.map(String) : undefined
  }
}

/** A process that replaces another within a launch has missed the first calls, as has a new ledger. */
function countsFromStart(member: Member): boolean {
  const { launch, rank } = member
  const { first, origin } = member.unpack()
  if (first !== 1 || member.state === 'rank-conflict' || (launch !== null && launch.kind !== 'ranks'))
    return false
  const lives = rank?.lives ?? []
  for (let i = lives.lastIndexOf(member) - 1; i >= 0 && launch !== null; i--) {
    const life = lives[i]
    if (life?.launch !== launch) break
    if (!life.isChild && life.unpack().origin.worldSize === origin.worldSize) return false
  }
  return true
}

function rewrite(call: ValuesCall | PayloadCall, step: number): void {
  const isFurtherPart = placementOf(call.mark) === Placement.continued && step !== NO_ROW
  const placement =
    step === NO_ROW ? Placement.unmatched : isFurtherPart ? Placement.continued : Placement.moved
  call.mark = markOf(placement, tickOf(call.mark))
  if (step !== NO_ROW) call.step = step
  if (call.type === 'values') {
    call.group.steps[call.index] = call.step
    present(call.group.marks, 'a marked record has a mark')[call.index] = call.mark
  } else {
    // A file without a row is still listed, but at no step.
    const stored = step === NO_ROW && call.payload.kind === Kind.asset ? null : call.step
    call.payload.body = utf8.encode(JSON.stringify(call.bodyWith(stored, call.mark)))
  }
}
