/**
 * What becomes a rewind once it proves to be training: loaded states, and launches that repeat steps. Pure.
 *
 * Only the ledger shows which metrics a training step has, so each candidate asks for a `retraining` note.
 */
import type { RunState } from '../../record/run-state.ts'
import type { Members } from '../membership/members.ts'
import type { Metrics } from '../metrics.ts'
import { firstOf, launchOf } from '../model.ts'
import type { Call, Launch, Member, Shape, Stretch } from '../model.ts'
import type { RetrainingBody } from '../types.ts'
import { beganAt, newLoads, type DeferredLoads } from './deferred-loads.ts'
import type { ShapedGroup } from '../shaped-groups.ts'
import { repeatIn, type RepeatedSteps } from './repeated-steps.ts'

export type Candidate = DeferredLoads | RepeatedSteps

/** The record by which a note names it. */
export const seqOf = (candidate: Candidate): number => ('first' in candidate ? candidate.first.seq : 0)

const isSaver = ({ instance }: Member, state: RunState | null): boolean =>
  state !== null && instance.startsWith(state.instance)

export class Candidates {
  readonly repeats = new Map<Launch, RepeatedSteps>()
  /** Those whose note is missing or outdated, with the ledger position that made it so. */
  readonly due = new Map<Candidate, number>()
  private readonly loads = new Map<Launch, DeferredLoads[]>()
  /** The last call of each process, while it waits. */
  private readonly last = new Map<Member, DeferredLoads>()
  /** When each launch first loaded a state or called `resume()`. */
  private readonly calledAt = new Map<Launch, number>()
  private readonly roster: Members

  constructor(roster: Members) {
    this.roster = roster
  }

  get isWaiting(): boolean {
    return this.due.size > 0 && this.due.keys().some(({ needed }) => needed === null)
  }

  /** In order of arrival. */
  of(launch: Launch): readonly DeferredLoads[] {
    return this.loads.get(launch) ?? []
  }

  /** Undefined unless the last call of the process is waiting. */
  lastOf(member: Member): DeferredLoads | undefined {
    return this.last.get(member)
  }

  /** Whether its first loader has made no call since. */
  isCurrent(loads: DeferredLoads): boolean {
    return this.last.get(loads.member) === loads
  }

  /** Whether some process of the launch has loaded a state or called `resume()`. */
  hasCalled(launch: Launch): boolean {
    return this.calledAt.has(launch)
  }

  /** Whether a launch repeats steps without having gone back explicitly. */
  isRepeating(launch: Launch): boolean {
    return (this.repeats.get(launch)?.since ?? Infinity) < (this.calledAt.get(launch) ?? Infinity)
  }

  /** Every call comes here first. Returns the loads that it is part of. */
  add(member: Member, call: Call, metrics: Metrics, pos: number): DeferredLoads {
    const launch = launchOf(member)
    this.calledAt.set(launch, Math.min(call.time, this.calledAt.get(launch) ?? Infinity))
    const known = this.of(launch).find(({ first }) => first.pass === call.pass)
    const loads = known ?? newLoads(member, call, metrics)
    if (known === undefined) this.loads.set(launch, [...this.of(launch), loads])
    loads.calls.set(member, [...(loads.calls.get(member) ?? []), call])
    this.last.set(member, loads)
    // What the saver has logged is complete once its own load has arrived.
    const isNews = loads.needed === null || loads.member === member || isSaver(member, call.state)
    if (call.awaits === 'value' && isNews) this.due.set(loads, pos)
    return loads
  }

  /** Returns the calls of the process, which no longer wait. */
  remove(loads: DeferredLoads, member: Member): Call[] {
    const [launch, calls] = [launchOf(member), loads.calls.get(member) ?? []]
    loads.calls.delete(member)
    if (this.last.get(member) === loads) this.last.delete(member)
    if (loads.calls.size > 0) return calls
    this.due.delete(loads)
    const others = this.of(launch).filter((one) => one !== loads)
    if (others.length > 0) this.loads.set(launch, others)
    else this.loads.delete(launch)
    return calls
  }

  /** The waiting load, if any, that was the last call of a process when it took this state. */
  before(state: RunState): [DeferredLoads, Member] | undefined {
    for (const loads of this.loads.values().flatMap((all) => all)) {
      const [member, calls] = loads.calls.entries().find(([one]) => isSaver(one, state)) ?? []
      const call = calls?.at(-1)
      if (member === undefined || call === undefined) continue
      const savedAt = state.time + member.clock.offset
      const next = member.turns.slice(call.pass).find(({ step }) => step !== null)
      if (call.time < savedAt && savedAt <= (next?.time ?? Infinity)) return [loads, member]
    }
    return undefined
  }

  /** Looks for repeated steps in new stretches of a launch. */
  watch(launch: Launch, stretches: Iterable<[Shape, Stretch]>, pos: number): void {
    if (this.repeats.has(launch) || launch.kind !== 'ranks' || firstOf(launch).isInherited) return
    for (const [shape, stretch] of stretches) {
      if (beganAt(stretch) >= (this.calledAt.get(launch) ?? Infinity)) continue
      const repeat = repeatIn(shape, stretch, launch)
      if (repeat === undefined || !this.roster.mainRoles().some(({ name }) => name === launch.role)) continue
      this.repeats.set(launch, repeat)
      this.due.set(repeat, pos)
      return
    }
  }

  /** Values of an earlier launch have arrived after this one began. */
  outdate(launch: Launch, groups: readonly ShapedGroup[], pos: number): void {
    const repeat = this.repeats.get(launch)
    if (repeat?.rewind === null) this.due.set(repeat, pos)
    for (const loads of this.of(launch)) if (loads.first.awaits === 'value') this.due.set(loads, pos)
    const shapes = new Set(groups.flatMap(([{ families }]) => families.flatMap((family) => family.shapes)))
    const stretches = shapes
      .values()
      .flatMap((shape) =>
        (shape.launches.get(launch)?.unpack() ?? []).map((one): [Shape, Stretch] => [shape, one]),
      )
    this.watch(launch, stretches, pos)
  }

  /** Takes a `retraining` note. Returns its candidate, unless that has become a rewind. */
  answer({ instance, seq, pos, metrics }: RetrainingBody, { list }: Metrics): Candidate | undefined {
    const member = this.roster.get(instance)
    if (!member?.launch) return undefined
    const all = [...this.of(member.launch), this.repeats.get(member.launch)]
    const candidate = all.find((one) => one?.member === member && seqOf(one) === seq)
    if (candidate === undefined) return undefined
    if ((this.due.get(candidate) ?? Infinity) <= pos) this.due.delete(candidate)
    candidate.needed = metrics.flatMap(([from, to]) => list.slice(from, to + 1).map(({ name }) => name))
    return candidate
  }

  /** The run has ended. If it was stored without `retraining` notes, it must keep reading as it did. */
  ended(): void {
    this.due.clear()
  }

  /** `other` has proved to be a part of `launch`. */
  unite(launch: Launch, other: Launch): void {
    const [loads, calledAt, repeat] = [this.of(other), this.calledAt.get(other), this.repeats.get(other)]
    if (loads.length > 0) this.loads.set(launch, [...this.of(launch), ...loads])
    if (calledAt !== undefined)
      this.calledAt.set(launch, Math.min(calledAt, this.calledAt.get(launch) ?? Infinity))
    if (repeat !== undefined && !this.repeats.has(launch)) this.repeats.set(launch, repeat)
    else if (repeat !== undefined) this.due.delete(repeat)
    for (const byLaunch of [this.loads, this.calledAt, this.repeats]) byLaunch.delete(other)
  }
}
