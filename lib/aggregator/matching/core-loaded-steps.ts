/**
 * Keeps the calls without a step that follow a loaded state from replacing later values. Pure.
 *
 * The process counts on from the state. That is right if it trains, because the rewind then discards those
 * values. An evaluation goes after them instead, so such a call waits until the process shows which it does
 * (docs/contributing/merging.md#calls-after-a-load).
 */
import { valueAt } from '../../base/assert.ts'
import { greatest } from '../../base/extremes.ts'
import { Placement, placementOf } from '../../record/call-mark.ts'
import { Kind } from '../../record/index.ts'
import { NO_ROW } from '../../state/calls/call-logs.ts'
import { shownName, type PayloadCall, type ValuesCall } from '../../state/calls/marked-calls.ts'
import type { State } from '../../state/index.ts'
import { isAccepted } from '../../state/membership/members.ts'
import { rankOf, type Member } from '../../state/model.ts'
import { jsonOf } from '../../state/payload.ts'
import { floorOf } from '../../state/rewinds/axes.ts'
import { hasUpdate, type DeferredLoads } from '../../state/rewinds/deferred-loads.ts'
import { isRetraining, sightGroup, type Sightings } from '../../state/rewinds/retraining.ts'
import { limitOf } from '../../state/rows/surviving.ts'
import type { Batch } from '../../wire/index.ts'
import { MATCH_DOUBT_MS, MATCH_LOAD_POLL_MS, MATCH_LONG_MS } from '../limits.ts'
import type { Wait } from './core-step.ts'

type Call = ValuesCall | PayloadCall
type NamesOf = (member: Member, layout: number) => readonly string[] | undefined

/** What has arrived of the records that follow a load. */
interface Load {
  member: Member
  seq: number
  /** Of the next call with which the process went back. */
  until: number
  awaitsUpdate: boolean
  sightings: Sightings
  hasSaved: boolean
  verdict: 'training' | 'evaluation' | null
  /** By name: its highest step, and the step that the process had counted if a call was moved there. */
  tops: Map<string, { step: number; counted?: number }>
  /** Its last call, if that was moved. */
  move: { from: number; to: number } | null
}

export interface Patience {
  /** Infinity: something waits for the call. */
  waitedMs: number
  /** The time since the call arrived. */
  ageMs: number
  /** Nothing more will come from the process. */
  isComplete: boolean
}

const againAfter = ({ ageMs }: Patience): Wait => ({ leader: null, ms: ageMs + MATCH_LOAD_POLL_MS })

export class LoadedSteps {
  readonly #state: State
  readonly #namesOf: NamesOf
  /** In order. A process has none once it is known to train. */
  readonly #loads = new Map<Member, Load[]>()
  readonly #held = new Set<Member>()

  constructor(state: State, namesOf: NamesOf) {
    this.#state = state
    this.#namesOf = namesOf
    for (const member of state.roster.recent) {
      const call = state.timeline.candidates.lastOf(member)?.calls.get(member)?.at(-1)
      if (call !== undefined) this.#add(member, call.seq, call.awaits)
    }
  }

  /** Call it when a batch arrives. Returns whether its marked calls must go through `wait` and `place`. */
  see(member: Member, batch: Batch, from: number): boolean {
    for (const { kind, seq, body } of batch.payloads) {
      if (kind !== Kind.resume && kind !== Kind.checkpoint) continue
      const last = this.#loads.get(member)?.at(-1)
      if (seq < from || seq <= (last?.seq ?? 0)) continue
      if (last?.until === Infinity && kind === Kind.resume) last.until = seq
      if (last?.until === Infinity) last.hasSaved = true
      if (kind === Kind.resume) this.#add(member, seq, jsonOf(body)['awaits'])
    }
    const loads = this.#loads.get(member)?.filter((load) => !this.#isDone(load)) ?? []
    for (const load of loads.filter(({ verdict }) => verdict !== 'training')) this.#take(load, batch)
    if (loads.length > 0) this.#loads.set(member, loads)
    else this.#loads.delete(member)
    return loads.some(({ verdict }) => verdict !== 'training')
  }

  /** Null if the call, which follows no other rank, can be placed. */
  wait(member: Member, call: Call, patience: Patience): Wait | null {
    const isHeld = this.#mustWait(member, call, patience)
    if (isHeld) this.#held.add(member)
    else this.#held.delete(member)
    return isHeld ? againAfter(patience) : null
  }

  /** A call that has to be decided soon still waits a little for a leader that is held here. */
  waitFor(leader: Member, patience: Patience): Wait | null {
    const isDue = patience.waitedMs === Infinity && patience.ageMs < MATCH_DOUBT_MS
    return isDue && this.#held.has(leader) ? againAfter(patience) : null
  }

  /** Returns the step at which to store a call that would otherwise be stored at `step`. */
  place(member: Member, call: Call, step: number): number {
    const load = this.#loadOf(member, call)
    if (load?.verdict !== 'evaluation' || step === NO_ROW) return step
    const placement = placementOf(call.mark)
    const follows = placement === Placement.attached || placement === Placement.continued
    const wanted = follows && load.move?.from === call.step ? load.move.to : step
    if (placement === Placement.continued) return wanted
    const to = Math.min(Math.max(wanted, this.#firstFree(load, call)), Number.MAX_SAFE_INTEGER)
    if (to === step) return step
    for (const name of this.#namesIn(member, call)) load.tops.set(name, { step: to, counted: call.step })
    if (!follows) load.move = { from: call.step, to }
    return to
  }

  /** Frees what belongs to archived launches. */
  sweep(): void {
    for (const member of this.#loads.keys()) if (member.archive !== null) this.#loads.delete(member)
  }

  #mustWait(member: Member, call: Call, { waitedMs, ageMs, isComplete }: Patience): boolean {
    const load = this.#loadOf(member, call)
    if (load === undefined || load.verdict === 'training') return false
    // The steps of earlier values are known once everything up to the load is merged.
    if (!this.#isMerged(load) && (waitedMs < Infinity || ageMs < MATCH_DOUBT_MS)) return true
    const deferred = this.#deferredOf(load)
    if (deferred === undefined ? this.#isMerged(load) : this.#isRetraining(load, deferred))
      load.verdict = 'training'
    if (load.verdict !== null || this.#firstFree(load, call) <= call.step) return false
    const isOver = isComplete || load.until < Infinity
    if (!isOver && waitedMs < MATCH_LONG_MS) return true
    // A state has the counted step, and later attempts continue from there.
    const mayTrain = !isOver || load.hasSaved
    load.verdict = mayTrain && this.#hasBegunStep(load, deferred) ? 'training' : 'evaluation'
    return false
  }

  #add(member: Member, seq: number, awaits: unknown): void {
    if (awaits !== 'update' && awaits !== 'value') return
    const progress = { sightings: new Map(), hasSaved: false, verdict: null, tops: new Map(), move: null }
    const load = { member, seq, until: Infinity, awaitsUpdate: awaits === 'update', ...progress }
    this.#loads.set(member, [...(this.#loads.get(member) ?? []), load])
  }

  #take(load: Load, batch: Batch): void {
    const [from, to] = [load.seq, load.until]
    if (hasUpdate({ batch, from, to })) load.verdict = 'training'
    for (const group of load.awaitsUpdate ? [] : batch.groups) {
      const isWithin = (i: number): boolean => from < valueAt(group.seqs, i) && valueAt(group.seqs, i) < to
      sightGroup(load.sightings, this.#namesOf(load.member, group.layout) ?? [], group, isWithin)
    }
  }

  /** No further call can be moved. */
  #isDone(load: Load): boolean {
    const isApplied = this.#isMerged(load) && this.#deferredOf(load) === undefined
    return isApplied || load.until <= load.member.unpack().acked
  }

  /** A call that shares a step which the script has passed stays there. */
  #loadOf(member: Member, { seq, mark }: Call): Load | undefined {
    if (placementOf(mark) === Placement.pinned) return undefined
    return this.#loads.get(member)?.find((load) => load.seq < seq && seq < load.until)
  }

  #isMerged({ member, seq }: Load): boolean {
    const isPlaced = member.launch !== null && isAccepted(member) && member.unpack().acked >= seq
    return member.state === 'rank-conflict' || (isPlaced && !this.#state.timeline.awaitsCut)
  }

  #deferredOf({ member, seq }: Load): DeferredLoads | undefined {
    const all = member.launch === null ? [] : this.#state.timeline.candidates.of(member.launch)
    return all.find(({ calls }) => calls.get(member)?.some((call) => call.seq === seq))
  }

  /** Ranks may log different parts of a step, and each may be waiting. */
  #isRetraining({ awaitsUpdate }: Load, { needed, calls, sightings }: DeferredLoads): boolean {
    if (awaitsUpdate || needed === null) return false
    const waiting = [...calls].flatMap(([member, own]) =>
      (this.#loads.get(member) ?? []).filter(({ seq }) => own.at(-1)?.seq === seq),
    )
    const all = [...sightings, ...waiting.map((one) => one.sightings)]
    return isRetraining(needed, all, waiting.some((one) => one.hasSaved) ? all : [])
  }

  /** A guess, for a call that cannot wait: the oldest needed metric is usually the training loss. */
  #hasBegunStep({ awaitsUpdate, sightings }: Load, deferred: DeferredLoads | undefined): boolean {
    const first = deferred?.needed?.[0]
    return !awaitsUpdate && (first === undefined || sightings.has(first))
  }

  #namesIn(member: Member, call: Call): readonly string[] {
    if (call.type === 'payload') return call.name === null ? [] : [call.name]
    return this.#namesOf(member, call.group.layout) ?? []
  }

  /** A process that counts a step twice means to replace its own value. */
  #firstFree({ member, tops }: Load, call: Call): number {
    const steps = this.#namesIn(member, call).map((name) => {
      const top = tops.get(name) ?? { step: this.#lastStepOf(member, name, call) }
      tops.set(name, top)
      return top.counted === call.step ? top.step : top.step + 1
    })
    return greatest(steps, 0)
  }

  #lastStepOf(member: Member, name: string, { type }: Call): number {
    if (type === 'payload') return this.#state.runMetadata.lastStepOf(shownName(name))
    const metric = this.#state.inside().metrics.get(name, rankOf(member).role.name)
    return metric === undefined ? -1 : floorOf(metric.family, Infinity, limitOf)
  }
}
