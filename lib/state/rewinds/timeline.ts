/**
 * The launches and rewinds of a run (docs/contributing/architecture.md#rewinds). Pure.
 *
 * In: batches of processes that have a launch, their ends, and `cut` notes, in ledger order. Out: the `cuts`
 * of each family, the rewinds that need a note, and which rows a rewind has changed.
 * Invariant: it keeps no values, and nothing for each step.
 */
import { globMatcher } from '../../record/glob.ts'
import { present } from '../../base/assert.ts'
import { least } from '../../base/extremes.ts'
import { stateId } from '../../record/run-state.ts'
import { Launches, precedes } from '../membership/launches.ts'
import { isAccepted } from '../membership/members.ts'
import { familiesOf } from '../metric-ranges.ts'
import type { Metrics } from '../metrics.ts'
import { launchOf, rankOf } from '../model.ts'
import type { Call, Family, Launch, Member, Rewind, Stretch } from '../model.ts'
import type { Batch, Cut, CutBody } from '../types.ts'
import { cutsOf, firstChange, inForce, NO_CUT, resolvedOf, rollbackLimit } from './cuts.ts'
import { continuesIn, hasContinued, mostFrequentMetrics } from './deferred-loads.ts'
import type { DeferredLoads, Records } from './deferred-loads.ts'
import { follow, movePresence, type ShapedGroup } from './passes.ts'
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
  /** Loaded states that are no rewinds yet. */
  readonly deferred = new Map<Launch, DeferredLoads>()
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
      this.called(member, call, around.metrics)
      since = call.seq
    }
    this.release(member, { batch, groups, from: since, to: Infinity })
    for (let pass = passes; pass <= member.turns.length; pass++) this.outdate(member, pass)
    this.advancedRoles.add(launch.role)
    if (stretches > 0 || this.rewinds.get(launch)?.length !== known) this.renew(launch.role, around)
    if (calls.length > 0 || member.turns.length > passes) this.report(member, passes, around)
  }

  /** Its last pass is complete now. */
  ended(member: Member, around: Surroundings): void {
    if (member.launch === null) return
    if (isAccepted(member)) this.reunite(member, true, around)
    if (this.advancedRoles.has(member.launch.role)) this.renew(member.launch.role, around)
    this.outdate(member, member.turns.length)
    this.report(member, member.turns.length, around)
  }

  /** Applies a `cut` note. Returns its rewind, unless the caller has called again since. */
  cut({ instance, seq, pos, cut }: CutBody, around: Surroundings): Rewind | undefined {
    const caller = around.members.findLast((member) => member.instance === instance)
    const ofLaunch = caller?.launch && this.rewinds.get(caller.launch)
    const rewind = ofLaunch?.find(({ callers }) => caller && callers.get(caller) === seq)
    if (rewind === undefined) return undefined
    if ((this.unresolved.get(rewind) ?? Infinity) <= pos) this.unresolved.delete(rewind)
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

  /** Some rewind has no cut yet. */
  get awaitsCut(): boolean {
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

  /** After the role's cuts, the order of its launches or its steps have changed. */
  renew(role: string, { metrics, rewound }: Surroundings): void {
    if (!this.inForce.has(role)) return
    this.advancedRoles.delete(role)
    const rewinds = inForce(this.rewindsOf(role))
    this.inForce.set(role, rewinds)
    for (const { metrics: globs } of rewinds) if (globs !== null) splitBy(metrics, role, globMatcher(globs))
    for (const [family, cuts] of cutsOf(role, this.launches.of({ name: role }), rewinds, metrics)) {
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
    const families = [...writer.layouts.values()].flatMap(({ shape }) => shape.families)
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

  private called(member: Member, call: Call, metrics: Metrics): void {
    const launch = launchOf(member)
    const known = this.deferred.get(launch)
    // Training has not continued from a state that the process loaded before it last logged.
    const calls = [...(known?.calls.get(member) ?? []).filter(({ pass }) => pass === call.pass), call]
    const isNew = known === undefined || call.pass > known.first.pass
    const loads: DeferredLoads = isNew
      ? { calls: known?.calls ?? new Map<Member, Call[]>(), first: call, metrics: [], seen: new Set() }
      : known
    loads.calls.set(member, calls)
    this.deferred.set(launch, loads)
    if (call.awaits === undefined || this.rewindOf(member, call) !== undefined) return this.applyLoads(member)
    if (!isNew) return
    loads.metrics = mostFrequentMetrics(metrics, member, call)
    if (hasContinued(loads, member)) this.applyLoads(member)
  }

  private release(member: Member, records: Records): void {
    const loads = this.deferred.get(launchOf(member))
    if (loads === undefined || !continuesIn(loads, member, records)) return
    const loader = loads.calls.has(member)
      ? member
      : [...loads.calls].find(([, calls]) => calls.includes(loads.first))?.[0]
    if (loader !== undefined) this.applyLoads(loader)
  }

  /** Applies the waiting calls of a process, and those with which other ranks take part in that rewind. */
  private applyLoads(loader: Member): void {
    const launch = launchOf(loader)
    const { calls: waiting } = present(this.deferred.get(launch), 'a waiting call has its launch')
    for (const call of waiting.get(loader) ?? []) this.apply(loader, call)
    waiting.delete(loader)
    for (const [member, calls] of waiting) {
      if (!calls.some((call) => this.rewindOf(member, call) !== undefined)) continue
      for (const call of calls) this.apply(member, call)
      waiting.delete(member)
    }
    if (waiting.size === 0) this.deferred.delete(launch)
  }

  private rewindOf(member: Member, call: Call): Rewind | undefined {
    return this.rewinds.get(launchOf(member))?.findLast((one) => isSameCall(one, call, member))
  }

  private apply(member: Member, made: Call): void {
    const { seq, ...call } = made
    const rewind = this.rewindOf(member, made) ?? this.add(call, launchOf(member))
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
    const [waiting, own] = [this.deferred.get(other), this.deferred.get(launch)]
    this.deferred.delete(other)
    if (waiting !== undefined) {
      this.deferred.set(launch, { ...waiting, calls: new Map([...(own?.calls ?? []), ...waiting.calls]) })
    }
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
function splitBy(metrics: Metrics, role: string, matches: (name: string) => boolean): void {
  for (const family of [...metrics.families].filter((one) => one.role === role)) {
    const part = family.metrics.filter(({ name }) => matches(name))
    if (part.length > 0) metrics.split(family, part)
  }
}
