/**
 * The launches and rewinds of a run (docs/contributing/architecture.md#rewinds). Pure.
 *
 * In: batches of processes that have a launch, their ends, and notes, in ledger order. Out: the `cuts`
 * of each family, the rewinds that need a note, and which rows a rewind has changed.
 * Invariant: it keeps no values, and nothing for each step.
 */
import { globMatcher } from '../../record/glob.ts'
import { least } from '../../base/extremes.ts'
import { stateId } from '../../record/run-state.ts'
import { Launches, precedes } from '../membership/launches.ts'
import { isAccepted, type Members } from '../membership/members.ts'
import { familiesOf } from '../metric-ranges.ts'
import type { Metrics } from '../metrics.ts'
import { familiesIn, launchOf, rankOf } from '../model.ts'
import type { Call, Family, Launch, Member, Rewind, Stretch } from '../model.ts'
import type { Batch, Cut, CutBody, RetrainingBody } from '../types.ts'
import { Candidates } from './candidates.ts'
import { cutsOf, firstChange, inForce, NO_CUT, resolvedOf, rollbackLimit } from './cuts.ts'
import { hasUpdate, sightRecords, type DeferredLoads, type Records } from './deferred-loads.ts'
import { follow, movePresence } from './passes.ts'
import type { ShapedGroup } from '../shaped-groups.ts'
import { extendsRewind, youngStretches, type RepeatedSteps } from './repeated-steps.ts'
import { isRetraining, retrainedOf, type Retrained } from './retraining.ts'
import { abandons, firstCallOf, hasLoadedBefore, isSameCall } from './rollbacks.ts'

/** The parts of the state that a timeline reads, and the one that it tells of changes. */
export interface Surroundings {
  members: readonly Member[]
  metrics: Metrics
  /** Rows of the family may have changed or vanished from `step` on. */
  rewound: (family: Family, step: number) => void
}

export class Timeline {
  readonly launches = new Launches()
  readonly rewinds = new Map<Launch, Rewind[]>()
  /** What may yet become a rewind. */
  readonly candidates: Candidates
  /** Those whose `cut` note is missing or outdated, with the ledger position that made it so. */
  readonly unresolved = new Map<Rewind, number>()
  /** By role: the rewinds that no later one has undone, oldest first. */
  readonly inForce = new Map<string, Rewind[]>()
  /** The ledger position of the entry that is being applied. */
  pos = 0
  /** How many `cut` notes were applied. */
  cutCount = 0
  /** Roles that have logged since their last `renew`, which takes time for every launch and family. */
  private readonly advancedRoles = new Set<string>()

  constructor(roster: Members) {
    this.candidates = new Candidates(roster)
  }

  take(
    member: Member,
    batch: Batch,
    groups: readonly ShapedGroup[],
    from: number,
    around: Surroundings,
  ): void {
    if (member.isDerived) {
      for (const { step } of follow(member, batch, groups, from).calls) this.withdraw(member, step, around)
      return
    }
    this.reunite(member, false, around)
    const launch = launchOf(member)
    const [passes, known] = [member.turns.length, this.rewinds.get(launch)?.length]
    const { calls, stretches } = follow(member, batch, groups, from)
    let since = from
    for (const call of calls) {
      this.release(member, { batch, groups, from: since, to: call.seq })
      this.called(member, call, around)
      since = call.seq
    }
    this.release(member, { batch, groups, from: since, to: Infinity })
    this.watchRepeats(member, { batch, groups, from, to: Infinity }, around)
    for (let pass = passes; pass <= member.turns.length; pass++) this.outdate(member, pass)
    this.advancedRoles.add(launch.role)
    if (this.rewinds.get(launch)?.length !== known) this.renew(launch.role, around)
    else if (stretches > 0) this.renew(launch.role, around, calls.length > 0 ? undefined : groups)
    if (calls.length > 0 || member.turns.length > passes) this.report(member, passes, around)
  }

  /** Its last pass is complete now. */
  ended(member: Member, around: Surroundings): void {
    if (member.launch === null) return
    if (isAccepted(member)) this.reunite(member, true, around)
    if (this.advancedRoles.has(member.launch.role)) this.renew(member.launch.role, around)
    this.outdate(member, member.turns.length)
    this.report(member, member.turns.length, around)
    const repeat = this.candidates.repeats.get(member.launch)
    if (repeat !== undefined && repeat.mediaBatches > 0) this.outdateInferred(repeat)
  }

  /** Applies a `retraining` note. */
  retraining(body: RetrainingBody, around: Surroundings): void {
    const candidate = this.candidates.answer(body, around.metrics)
    if (candidate === undefined) return
    if ('calls' in candidate) this.applyIfRetraining(candidate)
    else this.infer(candidate, around)
  }

  /** Applies a `cut` note. Returns its rewind, unless the caller has called again since. */
  cut({ instance, seq, pos, cut }: CutBody, around: Surroundings): Rewind | undefined {
    const caller = around.members.findLast((member) => member.instance === instance)
    if (!caller?.launch) return undefined
    // In ledgers without `retraining` notes, only the cut shows that training has continued.
    const loads = this.candidates.of(caller.launch).find(({ calls }) => calls.get(caller)?.[0]?.seq === seq)
    if (loads !== undefined) this.applyLoads(loads, caller)
    const rewind = this.rewinds.get(caller.launch)?.find(({ callers }) => callers.get(caller) === seq)
    if (rewind === undefined) return undefined
    if (loads !== undefined || (this.unresolved.get(rewind) ?? Infinity) <= pos)
      this.unresolved.delete(rewind)
    this.resolve(rewind, cut, around)
    return rewind
  }

  /** Reads the run as if a further launch of the role had made this cut, as a fork does. */
  assume(cut: Cut, role: string, around: Surroundings): void {
    const call = { step: 0, metrics: null, pass: 0, time: Infinity, rule: 'bare', state: null } as const
    this.resolve(this.add(call, this.launches.imagine(role)), { ...cut, step: null }, around)
  }

  /** Whether a rewind applies to this pass of a process. With `seq`, also to records that begin no pass. */
  reaches(rewind: Rewind, member: Member, pass: number, seq = Infinity): boolean {
    const { launch } = member
    if (launch === null || launch.role !== rewind.launch.role) return false
    if (launch !== rewind.launch) return precedes(launch, rewind.launch)
    if (seq < (rewind.callers.get(member) ?? 0)) return true
    return abandons(rewind, member, pass) && !hasLoadedBefore(rewind, member, this.rewinds.get(launch) ?? [])
  }

  /** How many `cut` and `retraining` notes are missing or outdated. */
  get dueCount(): number {
    return this.unresolved.size + this.candidates.due.size
  }

  /** Some rewind has no cut yet, or only a note is missing to tell whether there is a rewind. */
  get awaitsCut(): boolean {
    if (this.candidates.isWaiting) return true
    return this.unresolved.size > 0 && [...this.unresolved.keys()].some(({ resolved }) => resolved === null)
  }

  /** False: every point of the family counts, unless a later one of its rank replaces it. */
  hasChoices({ role }: Pick<Family, 'role'>): boolean {
    return this.inForce.has(role) || this.launches.of({ name: role }).length > 1
  }

  /** Oldest first. */
  rewindsOf(role: string): Rewind[] {
    const order = ({ kind, order: place }: Launch): number => (kind === 'pool' ? -1 : place)
    return [...this.rewinds]
      .filter(([launch]) => launch.role === role)
      .sort(([a], [b]) => order(a) - order(b))
      .flatMap(([, rewinds]) => rewinds.toSorted((a, b) => a.firstTime - b.firstTime))
  }

  /**
   * After the role's cuts, the order of its launches or its steps have changed.
   *
   * @param logged All that is new. Without it, ever new names would take quadratic time.
   */
  renew(role: string, { metrics, rewound }: Surroundings, logged?: readonly ShapedGroup[]): void {
    const before = this.inForce.get(role)
    if (before === undefined) return
    const rewinds = inForce(this.rewindsOf(role))
    this.inForce.set(role, rewinds)
    // Under the old rules, the steps of one family bear on the cuts of all.
    const isSame = (one: Rewind, at: number): boolean => one === before[at] && one.rule !== 'legacy'
    const only = rewinds.length === before.length && rewinds.every(isSame) ? logged : undefined
    if (only === undefined) this.advancedRoles.delete(role)
    const among = (): Set<Family> =>
      only ? new Set(only.flatMap(([shape]) => shape.families)) : metrics.families
    for (const { metrics: globs } of rewinds)
      if (globs !== null) splitBy(metrics, among(), role, globMatcher(globs))
    for (const [family, cuts] of cutsOf(role, this.launches.of({ name: role }), rewinds, metrics, among())) {
      const from = firstChange(family, family.cuts, cuts)
      family.cuts = cuts
      if (from < Infinity) rewound(family, from)
    }
  }

  /** Discards the derived values after a step. That is no rewind of the run. */
  private withdraw(writer: Member, step: number, around: Surroundings): void {
    const { role } = launchOf(writer)
    for (const turn of writer.turns) turn.step = Math.min(turn.step ?? step, step)
    // Readers look for limits only in families that have cuts.
    this.inForce.set(role, this.inForce.get(role) ?? [])
    this.renew(role, around)
    const families = [...writer.layouts.values()].flatMap(({ shape }) => familiesIn(shape))
    for (const family of new Set(families)) around.rewound(family, step)
  }

  private add(call: Omit<Call, 'seq'>, launch: Launch): Rewind {
    // It needs no reading of the ledger, so it applies at once.
    const resolved = call.rule === 'explicit' ? resolvedOf({ ...NO_CUT, step: call.step }, []) : null
    const empty = { callers: new Map(), loads: new Map(), reach: Infinity }
    const rewind: Rewind = { ...call, ...empty, firstTime: call.time, launch, resolved }
    this.rewinds.set(launch, [...(this.rewinds.get(launch) ?? []), rewind])
    this.inForce.set(launch.role, this.inForce.get(launch.role) ?? [])
    return rewind
  }

  private called(member: Member, call: Call, around: Surroundings): void {
    const loads = this.candidates.add(member, call, around.metrics, this.pos)
    const repeat = this.candidates.repeats.get(launchOf(member))
    if (repeat !== undefined && call.time <= repeat.since) this.outdateInferred(repeat)
    if (call.awaits === undefined || this.rewindOf(member, call) !== undefined) this.applyLoads(loads, member)
  }

  private release(member: Member, records: Records): void {
    const own = this.candidates.lastOf(member)
    if (own !== undefined && hasUpdate(records)) return this.applyLoads(own, member)
    const loads =
      own ?? this.candidates.of(launchOf(member)).findLast((one) => this.candidates.isCurrent(one))
    if (loads === undefined || (own?.calls.get(member)?.at(-1) ?? loads.first).awaits !== 'value') return
    sightRecords(loads, member, records)
    this.applyIfRetraining(loads)
  }

  private applyIfRetraining(loads: DeferredLoads): void {
    const { needed, sightings, saved, calls } = loads
    if (needed === null || !isRetraining(needed, sightings, saved)) return
    const retrained = retrainedOf(needed, sightings)
    for (const [member, own] of calls)
      if (own.at(-1)?.awaits === 'value') this.applyLoads(loads, member, retrained)
  }

  /** Applies the waiting calls of a process, and those with which other ranks take part in that rewind. */
  private applyLoads(loads: DeferredLoads, loader: Member, retrained?: Retrained): void {
    const { candidates } = this
    for (const call of candidates.remove(loads, loader)) this.apply(loader, call).retrained ??= retrained
    for (const waiting of candidates.of(launchOf(loader))) {
      for (const [member, calls] of waiting.calls) {
        // A process that has logged and loaded again has not trained on from its earlier state.
        if (waiting !== loads && candidates.lastOf(member) !== waiting) continue
        if (!calls.some((call) => this.rewindOf(member, call) !== undefined)) continue
        for (const call of candidates.remove(waiting, member)) this.apply(member, call)
      }
    }
  }

  /** Training continues from a state, and so also from the one that its saver had loaded before. */
  private applyAncestor({ state }: Call): void {
    const found = state && this.candidates.before(state)
    if (found) this.applyLoads(...found)
  }

  /** A launch that has logged all needed metrics is retraining. */
  private infer(repeat: RepeatedSteps, around: Surroundings): void {
    const { member, needed, steps } = repeat
    const launch = launchOf(member)
    const isLogged = (name: string): boolean =>
      around.metrics.get(name, launch.role)?.family.shapes.some(({ launches }) => launches.has(launch)) ===
      true
    if (repeat.rewind !== null || !this.candidates.isRepeating(launch) || !needed?.every(isLogged)) return
    // Every state of the launch was taken after it.
    const time = least(launch.members.map(({ started }) => started))
    const call = { step: steps[0], metrics: null, pass: 0, time, rule: 'inferred', state: null } as const
    repeat.rewind = this.add(call, launch)
    repeat.rewind.callers.set(member, 0)
    this.unresolved.set(repeat.rewind, this.pos)
    this.outdate(member, 0)
  }

  private watchRepeats(member: Member, { batch, groups }: Records, around: Surroundings): void {
    const launch = launchOf(member)
    if (launch.kind === 'pool') return
    if (groups.length > 0) {
      for (const later of this.launches.of({ name: launch.role }).slice(launch.order + 1))
        this.candidates.outdate(later, groups, this.pos)
    }
    if (launch.order === 0) return
    const young = [...youngStretches(member, groups)]
    this.candidates.watch(launch, young, this.pos)
    const repeat = this.candidates.repeats.get(launch)
    if (repeat === undefined) return
    this.infer(repeat, around)
    if (extendsRewind(repeat, launch, young, batch)) this.outdateInferred(repeat)
  }

  private outdateInferred({ rewind }: RepeatedSteps): void {
    if (rewind !== null && needsNote(rewind)) this.unresolved.set(rewind, this.pos)
  }

  private rewindOf(member: Member, call: Call): Rewind | undefined {
    return this.rewinds.get(launchOf(member))?.findLast((one) => isSameCall(one, call, member))
  }

  private apply(member: Member, made: Call): Rewind {
    const { seq, ...call } = made
    const known = this.rewindOf(member, made)
    if (known === undefined && call.followsLineage === true) this.applyAncestor(made)
    const rewind = known ?? this.add(call, launchOf(member))
    const { callers, loads } = rewind
    const states = [...(loads.get(member) ?? []), ...(call.state === null ? [] : [call.state])]
    // Most ranks load the same state at their start. They share one list, and change nothing.
    const [first] = loads.values()
    const isShared = first?.map(stateId).join() === states.map(stateId).join()
    const isNews = !isShared || callers.has(member) || member.unpack().firstLoggedAt < Infinity
    loads.set(member, isShared ? first : states)
    if (call.state === null || !callers.has(member)) callers.set(member, seq)
    rewind.time = Math.max(rewind.time, call.time)
    rewind.firstTime = Math.min(rewind.firstTime, call.time)
    rewind.pass = Math.max(rewind.pass, call.pass)
    if (isNews && needsNote(rewind)) this.unresolved.set(rewind, this.pos)
    // Later rewinds build on it, and may have their cuts already.
    if (known === undefined && call.followsLineage === true) this.outdate(member, call.pass)
    return rewind
  }

  private resolve(rewind: Rewind, cut: Cut, around: Surroundings): void {
    this.cutCount++
    rewind.resolved = resolvedOf(cut, around.members)
    // Afterwards, a group of the cut has all metrics of a family, or none.
    for (const { metrics } of cut.timed) familiesOf(around.metrics, metrics)
    this.renew(rewind.launch.role, around)
  }

  /** More has become known about this pass, which may change what the rewinds that apply to it cut. */
  private outdate(member: Member, pass: number): void {
    const launch = launchOf(member)
    if (!this.inForce.has(launch.role)) return
    const later =
      launch.kind === 'pool' ? [launch] : this.launches.of({ name: launch.role }).slice(launch.order)
    for (const rewind of later.flatMap((one) => this.rewinds.get(one) ?? []))
      if (needsNote(rewind) && this.reaches(rewind, member, pass)) this.unresolved.set(rewind, this.pos)
  }

  /** Reports what rewinds of its own launch cut off the passes that the process has just left behind. */
  private report(member: Member, since: number, { rewound }: Surroundings): void {
    if (!this.rewinds.has(launchOf(member))) return
    const isLeft = (one: Stretch): boolean =>
      one.member.rank === member.rank && (one.member !== member || one.pass >= since - 1)
    for (const { launches, families } of rankOf(member).slots.keys()) {
      for (const stretch of launches.get(launchOf(member))?.unpack().filter(isLeft) ?? []) {
        for (const family of families) {
          const limit = rollbackLimit(family.cuts, stretch.member, stretch.pass)
          if (limit <= stretch.steps.top) rewound(family, limit)
        }
      }
    }
  }

  private reunite(member: Member, isThorough: boolean, around: Surroundings): void {
    for (let pair; (pair = this.launches.reunite(member, isThorough)) !== null;) this.unite(...pair, around)
  }

  /** The rows of `other` get back the values of `launch` that they had displaced. */
  private unite(launch: Launch, other: Launch, around: Surroundings): void {
    const { metrics, rewound } = around
    const moved = this.rewinds.get(other) ?? []
    for (const rewind of moved) rewind.launch = launch
    this.rewinds.delete(other)
    if (moved.length > 0) this.rewinds.set(launch, [...(this.rewinds.get(launch) ?? []), ...moved])
    this.candidates.unite(launch, other)
    for (const rewind of this.rewindsOf(launch.role).filter(needsNote)) this.unresolved.set(rewind, this.pos)
    const lowest = new Map(metrics.shapes.map((shape) => [shape, movePresence(shape, other, launch)]))
    const restored = new Map<Family, number>()
    this.renew(launch.role, { ...around, rewound: (family, step) => restored.set(family, step) })
    for (const family of metrics.families) {
      const from = least(
        family.shapes.map((shape) => lowest.get(shape) ?? Infinity),
        restored.get(family),
      )
      if (from === Infinity) continue
      if (family.sealed.has(from)) family.amended.add(from)
      rewound(family, from)
    }
  }
}

/** Earlier versions stored notes only for states and bare steps. */
function needsNote(rewind: Rewind): boolean {
  if (rewind.rule === 'legacy' || rewind.resolved?.cut.isUndone === true) return false
  return rewind.rule !== 'explicit' || !firstCallOf(rewind)[0].hasOldRules
}

/** Afterwards, all metrics of a family match, or none does. */
function splitBy(
  metrics: Metrics,
  among: Set<Family>,
  role: string,
  matches: (name: string) => boolean,
): void {
  for (const family of [...among].filter((one) => one.role === role)) {
    const part = family.metrics.filter(({ name }) => matches(name))
    if (part.length > 0) metrics.split(family, part)
  }
}
