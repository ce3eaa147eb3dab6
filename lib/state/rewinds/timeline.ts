/**
 * Which points count for a row, after restarts and calls of `resume()` (docs/reference/rows.md). Pure.
 *
 * In: batches of processes that have a launch, and their ends, in ledger order. Out: `select`, which the live
 * state and every query use; and which rows a rewind has changed.
 * Invariant: it keeps no values, and nothing for each step.
 */
import { least } from '../../base/extremes.ts'
import { groupBy } from '../group-by.ts'
import { ANY_PASS, type LimitOf } from './axes.ts'
import {
  addLimits,
  cutsOf,
  firstDifference,
  inForce,
  matcherOf,
  momentLimit,
  momentsKey,
  momentsOf,
  resolvedOf,
} from './cuts.ts'
import { Launches, precedes } from '../membership/launches.ts'
import { isAccepted } from '../membership/members.ts'
import type { Metrics } from '../metrics.ts'
import {
  type Family,
  type Launch,
  type Member,
  type Metric,
  type Moments,
  type Call,
  type Presence,
  type Stretch,
  type Rewind,
  type Cuts,
} from '../model.ts'
import { abandons, hasLoadedBefore, isSameCall } from './rollbacks.ts'
import { follow, movePresence, passOf, type ShapedGroup } from './passes.ts'
import type { StepSet } from '../steps.ts'
import type { Batch, Cut, CutBody } from '../types.ts'

/** A record that is a candidate for a row. */
export interface Source {
  member: Member
  seq: number
}

/** The parts of the state that a `cut` note refers to by number. */
export interface Inside {
  members: readonly Member[]
  metrics: Metrics
}

/** Told that rows of the family may have changed or vanished from `step` on. */
export type Rewound = (family: Family, step: number) => void

export class Timeline {
  readonly launches = new Launches()
  readonly rewinds = new Map<Launch, Rewind[]>()
  /** Those whose `cut` note is missing or outdated, with the ledger position that made it so. */
  readonly unresolved = new Map<Rewind, number>()
  /** The ledger position of the entry that is being applied. */
  pos = 0
  /** How many `cut` notes were applied. */
  cutCount = 0
  /** By role, oldest first. */
  private readonly standing = new Map<string, Rewind[]>()
  private readonly rewoundRoles = new Set<string>()
  /** Roles that have logged since their last `renew`, which takes time for every launch and family. */
  private readonly advancedRoles = new Set<string>()

  take(
    member: Member,
    batch: Batch,
    groups: readonly ShapedGroup[],
    from: number,
    metrics: Metrics,
    rewound: Rewound,
  ): void {
    this.reunite(member, false, metrics, rewound)
    const launch = member.launch!
    const passes = member.turns.length
    const { calls, stretches } = follow(member, batch, groups, from)
    const known = this.rewinds.get(launch)?.length
    for (const call of calls) this.called(member, call)
    for (let pass = passes; pass <= member.turns.length; pass++) this.outdate(member, pass)
    this.advancedRoles.add(launch.role)
    if (stretches > 0 || this.rewinds.get(launch)?.length !== known) this.renew(launch.role, metrics, rewound)
    if (calls.length > 0 || member.turns.length > passes) this.report(member, passes, rewound)
  }

  /** Its last pass is complete now. */
  ended(member: Member, metrics: Metrics, rewound: Rewound): void {
    if (member.launch === null) return
    if (isAccepted(member)) this.reunite(member, true, metrics, rewound)
    if (this.advancedRoles.has(member.launch.role)) this.renew(member.launch.role, metrics, rewound)
    this.outdate(member, member.turns.length)
    this.report(member, member.turns.length, rewound)
  }

  /** Applies a `cut` note. Returns its rewind, unless the caller has called again since. */
  cut({ instance, seq, pos, cut }: CutBody, state: Inside, rewound: Rewound): Rewind | undefined {
    const caller = state.members.findLast((member) => member.instance === instance)
    const rewind = this.rewinds
      .get(caller?.launch as Launch)
      ?.find(({ callers }) => callers.get(caller!) === seq)
    if (rewind === undefined) return undefined
    if ((this.unresolved.get(rewind) ?? Infinity) <= pos) this.unresolved.delete(rewind)
    this.resolve(rewind, cut, state, rewound)
    return rewind
  }

  /** For a fork, which reads its parent as if a further launch of each role had made this cut. */
  assume(cut: Cut, roles: readonly string[], state: Inside): void {
    for (const role of roles) {
      const launch = this.launches.imagine(role)
      const call = { step: 0, metrics: null, pass: 0, time: Infinity, rule: 'bare' as const, states: [] }
      const rewind = {
        ...call,
        firstTime: Infinity,
        launch,
        callers: new Map(),
        reach: Infinity,
        resolved: null,
      }
      this.rewinds.set(launch, [rewind])
      this.rewoundRoles.add(role)
      this.resolve(rewind, { ...cut, step: null }, state, () => {})
    }
  }

  private resolve(rewind: Rewind, cut: Cut, { members, metrics }: Inside, rewound: Rewound): void {
    const { role } = rewind.launch
    this.cutCount++
    rewind.resolved = resolvedOf(cut, members)
    const moments = momentsOf(inForce(this.rewindsOf(role)), metrics)
    this.renew(role, metrics, rewound, (family) => moments.get(family) ?? null)
  }

  /** Whether a rewind applies to this pass of a process. With `seq`, also to records that begin no pass. */
  reaches(rewind: Rewind, member: Member, pass: number, seq = Infinity): boolean {
    const { launch } = member
    if (launch === null || launch.role !== rewind.launch.role) return false
    if (launch !== rewind.launch) return precedes(launch, rewind.launch)
    if (seq < (rewind.callers.get(member) ?? 0)) return true
    return abandons(rewind, member, pass) && !hasLoadedBefore(rewind, member, this.rewinds.get(launch)!)
  }

  /** `limitOf` as it was before this rewind, and -1 for what the rewind does not apply to. */
  limitsBefore(rewind: Rewind, metrics: Metrics): LimitOf {
    const { launch } = rewind
    const all = this.rewindsOf(launch.role)
    const earlier = inForce(all.slice(0, all.indexOf(rewind)))
    const moments = momentsOf(earlier, metrics)
    const families = [...metrics.families].filter(({ role }) => role === launch.role)
    const launches = this.launches.of({ name: launch.role })
    const cuts = cutsOf(families, launches, earlier, (family) => moments.get(family) ?? null)
    return (family, member, pass) =>
      (pass === ANY_PASS && member.launch === launch) || this.reaches(rewind, member, pass)
        ? this.limitOf({ cuts: cuts.get(family) ?? null }, member, pass)
        : -1
  }

  /** Some rewind has no `cut` note yet. */
  get awaitsCut(): boolean {
    return this.unresolved.size > 0 && [...this.unresolved.keys()].some(({ resolved }) => resolved === null)
  }

  /** A test of whether a record of an evaluation job scores a checkpoint that a rewind has discarded. */
  discardedScores({ id }: Metric): ((step: number, source: Source) => boolean) | null {
    const all = [...this.standing.values()]
      .flat()
      .flatMap(({ resolved }) => resolved?.cut.scores ?? [])
      .filter(({ metrics }) => metrics.some(([from, to]) => from <= id && id <= to))
      .map(({ step, members }) => ({ after: step, seqs: new Map(members) }))
    if (all.length === 0) return null
    return (step, { member, seq }) =>
      all.some(({ after, seqs }) => step > after && seq <= (seqs.get(member.index) ?? 0))
  }

  /** The rewinds of a role that no later one has undone, oldest first. */
  private inForce(role: string): readonly Rewind[] {
    return this.standing.get(role) ?? []
  }

  /** Oldest first. */
  private rewindsOf(role: string): Rewind[] {
    const order = ({ kind, order: place }: Launch): number => (kind === 'pool' ? -1 : place)
    const launches = [...this.rewinds.keys()].filter((launch) => launch.role === role)
    return launches
      .sort((a, b) => order(a) - order(b))
      .flatMap((launch) => this.rewinds.get(launch)!.toSorted((a, b) => a.firstTime - b.firstTime))
  }

  /** More has become known about this pass, which may change what the rewinds that apply to it cut. */
  private outdate(member: Member, pass: number): void {
    const launch = member.launch!
    if (!this.rewoundRoles.has(launch.role)) return
    const later =
      launch.kind === 'pool' ? [launch] : this.launches.of({ name: launch.role }).slice(launch.order)
    for (const rewind of later.flatMap((one) => this.rewinds.get(one) ?? [])) {
      if (needsNote(rewind) && this.reaches(rewind, member, pass)) this.unresolved.set(rewind, this.pos)
    }
  }

  /** False: every point of the family counts, unless a later one of its rank replaces it. */
  hasChoices({ role }: Pick<Family, 'role'>): boolean {
    return this.rewoundRoles.has(role) || (this.launches.byRole.get(role)?.length ?? 0) > 1
  }

  /** Those of the records of one row that count. Of several of one rank, the caller takes the last. */
  select<One extends Source>(family: Family, step: number, sources: readonly One[]): One[] {
    const { cuts } = family
    const atMoment = (member: Member, pass: number): number =>
      momentLimit(cuts?.moments ?? null, member, pass)
    return choose(step, sources, (member, pass) => this.stepLimit(cuts, member, pass), atMoment)
  }

  /** `select` for what has a name and a step but is no metric, such as a histogram. */
  selectNamed<One extends Source>(name: string, step: number, sources: readonly One[]): One[] {
    const byRole = groupBy(sources, ({ member }) => member.launch?.role)
    const cutOf = (rewind: Rewind): number => {
      const { step: cut, metrics, reach, resolved } = rewind
      // A note lists the later records. Those of its own step stay until that is logged again.
      if (needsNote(rewind)) return resolved?.cut.step === step ? step : Infinity
      return (metrics === null ? step <= reach : matcherOf(metrics)(name)) ? cut : Infinity
    }
    const limitOf = (member: Member, pass: number, seq: number): number => {
      let limit = Infinity
      for (const rewind of this.inForce(member.launch!.role)) {
        if (discards(rewind, member, seq)) return -1
        const cut = cutOf(rewind)
        if (cut < limit && this.reaches(rewind, member, pass, seq)) limit = cut
      }
      return limit
    }
    return [...byRole.values()].flatMap((ofRole) => choose(step, ofRole, limitOf, () => Infinity))
  }

  /** Whether a rewind has superseded this record, or a later launch has logged its row. */
  isSuperseded(family: Family, step: number, member: Member, seq: number): boolean {
    if (!this.hasChoices(family)) return false
    if (step > this.limitOf(family, member, passOf(member, seq))) return true
    // This runs for every step that is logged again, and nearly always for the newest launch.
    const later = this.launches.of({ name: family.role }).slice(member.launch!.order + 1)
    const hasRow = ({ steps, member: its, pass }: Stretch): boolean =>
      steps.has(step) && step <= this.limitOf(family, its, pass)
    return later.some(
      (launch) =>
        precedes(member.launch!, launch) &&
        family.shapes.some(({ launches }) => {
          const presence = launches.get(launch)
          return presence !== undefined && step <= presence.top && presence.stretches.some(hasRow)
        }),
    )
  }

  /** A test of whether the family still has a row at a step from `from` on. */
  survivors(family: Family, from: number): (step: number) => boolean {
    const presences = presencesOf(family)
      .map(([, presence]) => presence)
      .filter(({ top }) => top >= from)
      .sort((a, b) => b.top - a.top)
    // Launches that end below the steps in question stay in their archives.
    const known = new Map<Presence, { steps: StepSet; top: number }[]>()
    const leftOf = (presence: Presence): { steps: StepSet; top: number }[] => {
      const left =
        known.get(presence) ??
        presence.stretches
          .map(({ member, pass, steps }) => ({
            steps,
            top: Math.min(steps.top, this.limitOf(family, member, pass)),
          }))
          .filter(({ top }) => top >= from)
          .sort((a, b) => b.top - a.top)
      known.set(presence, left)
      return left
    }
    return (step) => {
      for (const presence of presences) {
        if (presence.top < step) break
        for (const { steps, top } of leftOf(presence)) {
          if (top < step) break
          if (steps.has(step)) return true
        }
      }
      return false
    }
  }

  /** The highest step of a pass that no rewind has superseded. */
  limitOf({ cuts }: Pick<Family, 'cuts'>, member: Member, pass: number): number {
    if (cuts === null) return Infinity
    return Math.min(this.stepLimit(cuts, member, pass), momentLimit(cuts.moments, member, pass))
  }

  /** Changes whenever `limitOf` does for a process of this launch, if none of them has changed itself. */
  limitsKey({ cuts }: Family, launch: Launch): string {
    if (cuts === null) return ''
    const own = (this.rewinds.get(launch) ?? []).map((rewind) => cuts.byRewind.get(rewind) ?? Infinity)
    const steps = [cuts.byLaunch[launch.order] ?? Infinity, ...own].map((step) =>
      step < Infinity ? step : '',
    )
    return `${steps.join()} ${momentsKey(cuts.moments, launch)}`
  }

  private stepLimit(cuts: Cuts | null, member: Member, pass: number): number {
    if (cuts === null) return Infinity
    const { kind, order } = member.launch!
    const cutOf = (rewind: Rewind): number => cuts.byRewind.get(rewind) ?? Infinity
    const inner = pass === ANY_PASS ? Infinity : this.innerLimit(member, pass, cutOf)
    return kind === 'pool' ? inner : Math.min(inner, cuts.byLaunch[order] ?? Infinity)
  }

  /** After the order of the role's launches or its steps have changed. */
  renew(role: string, metrics: Metrics, rewound: Rewound, momentsIn = keptMoments): void {
    if (!this.rewoundRoles.has(role)) return
    this.advancedRoles.delete(role)
    const all = inForce(this.rewindsOf(role))
    this.standing.set(role, all)
    for (const globs of new Set(all.flatMap(({ metrics: globs }) => (globs === null ? [] : [globs])))) {
      splitBy(metrics, role, matcherOf(globs))
    }
    const families = [...metrics.families].filter((family) => family.role === role)
    const cuts = cutsOf(families, this.launches.of({ name: role }), all, momentsIn)
    for (const family of families) {
      const [before, after] = [family.cuts, cuts.get(family)!]
      family.cuts = after
      let from = firstDifference(family, before?.moments ?? null, after.moments) - 1
      for (const rewind of new Set([...(before?.byRewind.keys() ?? []), ...after.byRewind.keys()])) {
        const [old, cut] = [before?.byRewind.get(rewind) ?? Infinity, after.byRewind.get(rewind) ?? Infinity]
        const step = Math.min(old, cut)
        if (old !== cut && step < from && hasAbandoned(family, rewind, step)) from = step
      }
      if (from < Infinity) rewound(family, from)
    }
  }

  private reunite(member: Member, isThorough: boolean, metrics: Metrics, rewound: Rewound): void {
    for (let pair; (pair = this.launches.reunite(member, isThorough)) !== null;) {
      this.unite(...pair, metrics, rewound)
    }
  }

  /** The rows of `other` get back the values of `launch` that they had displaced. */
  private unite(launch: Launch, other: Launch, metrics: Metrics, rewound: Rewound): void {
    const moved = this.rewinds.get(other) ?? []
    for (const rewind of moved) rewind.launch = launch
    for (const rewind of this.rewindsOf(launch.role).filter(needsNote)) this.unresolved.set(rewind, this.pos)
    this.rewinds.delete(other)
    if (moved.length > 0) this.rewinds.set(launch, [...(this.rewinds.get(launch) ?? []), ...moved])
    const lowest = new Map(metrics.shapes.map((shape) => [shape, movePresence(shape, other, launch)]))
    for (const { cuts } of metrics.families) {
      const limits = cuts?.moments?.passes.get(other)
      if (cuts?.moments?.passes.delete(other) === true) addLimits(cuts.moments, launch, limits!)
    }
    this.renew(launch.role, metrics, rewound)
    for (const family of metrics.families) {
      if (family.role !== launch.role) continue
      const cuts = moved.map((rewind) => family.cuts!.byRewind.get(rewind) ?? Infinity)
      const from = least(
        family.shapes.map((shape) => lowest.get(shape)!),
        least(cuts),
      )
      if (from === Infinity) continue
      if (family.sealed.has(from)) family.amended.add(from)
      rewound(family, from)
    }
  }

  private innerLimit(member: Member, pass: number, cutOf: (rewind: Rewind) => number): number {
    let limit = Infinity
    for (const rewind of this.rewinds.get(member.launch!) ?? []) {
      const cut = cutOf(rewind)
      if (cut < limit && abandons(rewind, member, pass)) limit = cut
    }
    return limit
  }

  private called(member: Member, made: Call): void {
    const { seq, ...call } = made
    const launch = member.launch!
    const rewinds = this.rewinds.get(launch) ?? []
    const same = rewinds.findLast((rewind) => isSameCall(rewind, made, member))
    const rewind: Rewind = same ?? {
      ...call,
      states: [],
      firstTime: call.time,
      launch,
      callers: new Map(),
      reach: Infinity,
      resolved: null,
    }
    if (same === undefined) rewinds.push(rewind)
    const fresh = call.states.filter((state) => !rewind.states.some((one) => one.instance === state.instance))
    const isNews =
      same === undefined || fresh.length > 0 || rewind.callers.has(member) || member.firstLoggedAt < Infinity
    if (isNews && needsNote(rewind)) this.unresolved.set(rewind, this.pos)
    rewind.states.push(...fresh)
    rewind.callers.set(member, seq)
    rewind.time = Math.max(rewind.time, call.time)
    rewind.firstTime = Math.min(rewind.firstTime, call.time)
    rewind.pass = Math.max(rewind.pass, call.pass)
    this.rewinds.set(launch, rewinds)
    this.rewoundRoles.add(launch.role)
  }

  /** Reports what rewinds of its own launch cut off the passes that the process has just left behind. */
  private report(member: Member, since: number, rewound: Rewound): void {
    if (!this.rewinds.has(member.launch!)) return
    const isLeft = (one: Stretch): boolean =>
      one.member.rank === member.rank && (one.member !== member || one.pass >= since - 1)
    for (const shape of member.rank!.slots.keys()) {
      const stretches = shape.launches.get(member.launch!)?.stretches.filter(isLeft) ?? []
      for (const family of shape.families) {
        const cutOf = (rewind: Rewind): number => family.cuts?.byRewind.get(rewind) ?? Infinity
        for (const { member: its, pass, steps } of stretches) {
          const limit = this.innerLimit(its, pass, cutOf)
          if (limit <= steps.top) rewound(family, limit)
        }
      }
    }
  }
}

const keptMoments = ({ cuts }: Family): Moments | null => cuts?.moments ?? null

const needsNote = ({ rule }: Rewind): boolean => rule === 'bare' || rule === 'state'

/** Whether the rewind's note discards this histogram or media file. */
function discards({ resolved }: Rewind, member: Member, seq: number): boolean {
  if (resolved === null) return false
  const isInLaterLaunch = resolved.launches.some(({ launch }) => launch === member.launch)
  return isInLaterLaunch || resolved.records.get(member)?.has(seq) === true
}

function choose<One extends Source>(
  step: number,
  sources: readonly One[],
  limitOf: (member: Member, pass: number, seq: number) => number,
  atMoment: (member: Member, pass: number) => number,
): One[] {
  const left: { source: One; launch: Launch; pass: number; isLast: boolean }[] = []
  let latest: Launch | null = null
  for (const source of sources) {
    const {
      member,
      member: { launch },
    } = source
    if (launch === null) continue
    const pass = passOf(member, source.seq)
    const limit = limitOf(member, pass, source.seq)
    const moment = atMoment(member, pass)
    if (step > limit || step > moment) continue
    // Ranks need not agree on the number of a pass, so here only the process's own values replace it.
    const isLater = (other: One): boolean => {
      const its = other.member === member ? passOf(member, other.seq) : -1
      return its > pass && step <= Math.min(atMoment(member, its), limitOf(member, its, other.seq))
    }
    if (step === moment && sources.some(isLater)) continue
    left.push({ source, launch, pass, isLast: step === limit })
    if (launch.kind !== 'pool' && (latest === null || precedes(latest, launch))) latest = launch
  }
  // The step of a rewind itself keeps its values only until it is logged again.
  let again = 0
  for (const { launch, pass } of left) if (launch === latest && pass > again) again = pass
  return left
    .filter(
      ({ launch, pass, isLast }) =>
        launch.kind === 'pool' || (launch === latest && !(isLast && pass < again)),
    )
    .map(({ source }) => source)
}

const presencesOf = ({ shapes }: Family): [Launch, Presence][] =>
  shapes.flatMap(({ launches }) => [...launches])

/** Whether anything was logged from `step` on before the rewind. */
const hasAbandoned = (family: Family, { launch, pass, callers }: Rewind, step: number): boolean =>
  presencesOf(family).some(
    ([other, presence]) =>
      presence.top >= step &&
      (precedes(other, launch) ||
        (other === launch &&
          presence.stretches.some(
            (one) =>
              one.steps.top >= step &&
              (one.pass < pass || (one.member.ended !== null && !callers.has(one.member))),
          ))),
  )

/** Afterwards, all metrics of a family match, or none does. */
function splitBy(metrics: Metrics, role: string, matches: (name: string) => boolean): void {
  for (const family of [...metrics.families].filter((one) => one.role === role)) {
    const part = family.metrics.filter(({ name }) => matches(name))
    if (part.length > 0) metrics.split(family, part)
  }
}
