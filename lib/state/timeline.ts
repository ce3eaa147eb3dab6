/**
 * Which points count for a row, after restarts and calls of `resume()` (docs/reference/rows.md). Pure.
 *
 * In: batches of processes that have a launch, and their ends, in ledger order. Out: `select`, which the live
 * state and every query use; and which rows a rewind has changed.
 * Invariant: it keeps no values, and nothing for each step.
 */
import { groupBy } from './group-by.ts'
import { globToRegExp } from '../record/index.ts'
import { axisOf, continuesFrom, isOnAxis, reachOf } from './axes.ts'
import { Launches, precedes } from './launches.ts'
import { isAccepted, isChild } from './members.ts'
import type { Metrics } from './metrics.ts'
import {
  isOlder,
  type Family,
  type Launch,
  type Member,
  type Shape,
  type Call,
  type Presence,
  type Stretch,
  type Rewind,
  type Cuts,
} from './model.ts'
import { follow, movePresence, passOf, type ShapedGroup } from './passes.ts'
import type { Batch } from './types.ts'

/** A record that is a candidate for a row. */
export interface Source {
  member: Member
  seq: number
}

/** Told that rows of the family may have changed or vanished from `step` on. */
export type Rewound = (family: Family, step: number) => void

export class Timeline {
  readonly launches = new Launches()
  readonly rewinds = new Map<Launch, Rewind[]>()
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
    this.advancedRoles.add(launch.role)
    if (stretches > 0 || this.rewinds.get(launch)?.length !== known) this.renew(launch.role, metrics, rewound)
    if (calls.length > 0 || member.turns.length > passes) this.report(member, passes, rewound)
  }

  /** Its last pass is complete now. */
  ended(member: Member, metrics: Metrics, rewound: Rewound): void {
    if (member.launch === null) return
    if (isAccepted(member)) this.reunite(member, true, metrics, rewound)
    if (this.advancedRoles.has(member.launch.role)) this.renew(member.launch.role, metrics, rewound)
    this.report(member, member.turns.length, rewound)
  }

  /** False: every point of the family counts, unless a later one of its rank replaces it. */
  hasChoices({ role }: Pick<Family, 'role'>): boolean {
    return this.rewoundRoles.has(role) || (this.launches.byRole.get(role)?.length ?? 0) > 1
  }

  /** Those of the records of one row that count. Of several of one rank, the caller takes the last. */
  select<One extends Source>(family: Family, step: number, sources: readonly One[]): One[] {
    return choose(step, sources, (member, pass) => this.limitOf(family, member, pass))
  }

  /** `select` for what has a name and a step but is no metric, such as a histogram. */
  selectNamed<One extends Source>(name: string, step: number, sources: readonly One[]): One[] {
    const byRole = groupBy(sources, ({ member }) => member.launch?.role)
    const cutOf = ({ step: cut, metrics, reach }: Rewind): number =>
      (metrics === null ? step <= reach : matcherOf(metrics)(name)) ? cut : Infinity
    const limitOf = (member: Member, pass: number, seq: number): number => {
      let limit = this.innerLimit(member, pass, cutOf, seq)
      for (const [launch, rewinds] of this.rewinds) {
        if (launch.role !== member.launch!.role || !precedes(member.launch!, launch)) continue
        for (const rewind of rewinds) limit = Math.min(limit, cutOf(rewind))
      }
      return limit
    }
    return [...byRole.values()].flatMap((ofRole) => choose(step, ofRole, limitOf))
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
    const left = presencesOf(family)
      .flatMap(([, { top, stretches }]) => (top < from ? [] : stretches))
      .map(({ member, pass, steps }) => ({
        steps,
        top: Math.min(steps.top, this.limitOf(family, member, pass)),
      }))
      .filter(({ top }) => top >= from)
      .sort((a, b) => b.top - a.top)
    return (step) => {
      for (const { steps, top } of left) {
        if (top < step) return false
        if (steps.has(step)) return true
      }
      return false
    }
  }

  /** For each role that has a row, the highest step that no rewind has superseded. */
  lastSteps(families: Iterable<Family>): Map<string, number> {
    const last = new Map<string, number>()
    for (const family of families) {
      let found = last.get(family.role) ?? -1
      // The newest launch usually has the answer, which rules out the others without a look at their ranks.
      for (const [launch, { top, stretches }] of presencesOf(family).reverse()) {
        const cut = launch.kind === 'pool' ? undefined : family.cuts?.byLaunch[launch.order]
        const bound = Math.min(top, cut ?? Infinity)
        for (const { member, pass, steps } of stretches) {
          if (found >= bound) break
          if (steps.top > found) found = Math.max(found, steps.floor(this.limitOf(family, member, pass)))
        }
      }
      if (found >= 0) last.set(family.role, found)
    }
    return last
  }

  /** The highest step of a pass that no rewind has superseded. */
  limitOf({ cuts }: Family, member: Member, pass: number): number {
    if (cuts === null) return Infinity
    const { kind, order } = member.launch!
    const inner = this.innerLimit(member, pass, (rewind) => cuts.byRewind.get(rewind) ?? Infinity)
    return kind === 'pool' ? inner : Math.min(inner, cuts.byLaunch[order] ?? Infinity)
  }

  /** After the order of the role's launches or its steps have changed. */
  renew(role: string, metrics: Metrics, rewound: Rewound): void {
    if (!this.rewoundRoles.has(role)) return
    this.advancedRoles.delete(role)
    const all = [...this.rewinds].flatMap(([launch, rewinds]) => (launch.role === role ? rewinds : []))
    for (const globs of new Set(all.flatMap(({ metrics: globs }) => (globs === null ? [] : [globs])))) {
      splitBy(metrics, role, matcherOf(globs))
    }
    const families = [...metrics.families].filter((family) => family.role === role)
    const cuts = cutsOf(families, this.launches.of({ name: role }), all)
    for (const family of families) {
      const [before, after] = [family.cuts, cuts.get(family)!]
      family.cuts = after
      let from = Infinity
      for (const [rewind, cut] of after.byRewind) {
        const old = before?.byRewind.get(rewind) ?? Infinity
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
    this.rewinds.delete(other)
    if (moved.length > 0) this.rewinds.set(launch, [...(this.rewinds.get(launch) ?? []), ...moved])
    const lowest = new Map(metrics.shapes.map((shape) => [shape, movePresence(shape, other, launch)]))
    this.renew(launch.role, metrics, rewound)
    for (const family of metrics.families) {
      if (family.role !== launch.role) continue
      const cuts = moved.map((rewind) => family.cuts!.byRewind.get(rewind)!)
      const from = Math.min(...family.shapes.map((shape) => lowest.get(shape)!), ...cuts)
      if (from === Infinity) continue
      if (family.sealed.has(from)) family.amended.add(from)
      rewound(family, from)
    }
  }

  /** Only metrics begin passes, so other records need their `seq` to show that they precede a call. */
  private innerLimit(member: Member, pass: number, cutOf: (rewind: Rewind) => number, seq?: number): number {
    let limit = Infinity
    for (const rewind of this.rewinds.get(member.launch!) ?? []) {
      const cut = cutOf(rewind)
      if (cut >= limit) continue
      const isBeforeCall = seq !== undefined && seq < (rewind.callers.get(member) ?? 0)
      if (isBeforeCall || abandons(rewind, member, pass)) limit = cut
    }
    return limit
  }

  private called(member: Member, { seq, ...call }: Call): void {
    const launch = member.launch!
    const rewinds = this.rewinds.get(launch) ?? []
    const same = rewinds.findLast(
      ({ step, pass, metrics }) =>
        step === call.step && pass === call.pass && String(metrics) === String(call.metrics),
    )
    if (same === undefined) {
      rewinds.push({ ...call, launch, callers: new Map([[member, seq]]), reach: Infinity })
    } else {
      same.callers.set(member, seq)
      same.time = Math.max(same.time, call.time)
    }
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

/** Whether a rewind applies to a pass of a process of its own launch. */
function abandons(
  { callers, launch, pass: next, step, time }: Rewind,
  member: Member,
  pass: number,
): boolean {
  if (callers.has(member)) return pass < next
  if (launch.kind === 'pool') return false
  const { lives } = member.rank!
  const isReplaced =
    !isChild(member) && lives.some((life) => callers.has(life) && !isChild(life) && isOlder(member, life))
  if (isReplaced) return true
  if (pass >= next) return false
  const start = member.turns[pass - 1]
  // Its own call began this pass, and its own call ends it.
  if (start?.step === step && member.turns[pass]?.step !== null) return false
  if ((start?.time ?? member.started) > time) return false
  // A rank that logs on without going back has not taken part in the rollback.
  return (
    pass < member.turns.length || (member.ended !== null && member.loggedAt + member.clock.offset <= time)
  )
}

function choose<One extends Source>(
  step: number,
  sources: readonly One[],
  limitOf: (member: Member, pass: number, seq: number) => number,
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
    if (step > limit) continue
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
    ([other, { top, stretches }]) =>
      top >= step &&
      (precedes(other, launch) ||
        (other === launch &&
          stretches.some(
            (one) =>
              one.steps.top >= step &&
              (one.pass < pass || (one.member.ended !== null && !callers.has(one.member))),
          ))),
  )

function matcherOf(globs: readonly string[]): (name: string) => boolean {
  const patterns = globs.map(globToRegExp)
  return (name) => patterns.some((pattern) => pattern.test(name))
}

/** Afterwards, all metrics of a family match, or none does. */
function splitBy(metrics: Metrics, role: string, matches: (name: string) => boolean): void {
  for (const family of [...metrics.families].filter((one) => one.role === role)) {
    const part = family.metrics.filter(({ name }) => matches(name))
    if (part.length > 0) metrics.split(family, part)
  }
}

function cutsOf(
  families: readonly Family[],
  launches: readonly Launch[],
  rewinds: readonly Rewind[],
): Map<Family, Cuts> {
  const cuts = new Map(
    families.map((family): [Family, Cuts] => [family, { byRewind: new Map(), byLaunch: [] }]),
  )
  const byLaunch = groupBy(rewinds, ({ launch }) => launch)
  const scales = new Map<Family, number>()
  let highest = 0
  for (const launch of [...launches, ...[...byLaunch.keys()].filter(({ kind }) => kind === 'pool')]) {
    const own = byLaunch.get(launch) ?? []
    // A call at the start of a launch refers to what earlier launches logged.
    for (const rewind of own) if (rewind.pass === 0 && scales.size > 0) cut(rewind, cuts, scales, highest)
    const isFirst = scales.size === 0
    for (const family of families) {
      const last = furthest(family.shapes, launch)
      if (last === null) continue
      scales.set(family, Math.max(scales.get(family) ?? 1, last.scale))
      highest = Math.max(highest, last.top)
    }
    for (const rewind of own) if (rewind.pass > 0 || isFirst) cut(rewind, cuts, scales, highest)
  }
  for (const { byRewind, byLaunch: limits } of cuts.values()) {
    let limit = Infinity
    for (const launch of launches.toReversed()) {
      limits.push(limit)
      for (const rewind of byLaunch.get(launch) ?? []) limit = Math.min(limit, byRewind.get(rewind)!)
    }
    limits.reverse()
  }
  return cuts
}

function furthest(shapes: readonly Shape[], launch: Launch): Presence | null {
  let found: Presence | null = null
  for (const { launches } of shapes) {
    const one = launches.get(launch)
    if (one !== undefined && one.top > (found?.top ?? -1)) found = one
  }
  return found
}

function cut(
  rewind: Rewind,
  cuts: ReadonlyMap<Family, Cuts>,
  scales: ReadonlyMap<Family, number>,
  highest: number,
): void {
  const { step, metrics } = rewind
  const axis = axisOf(step, scales.values(), highest)
  rewind.reach = isOnAxis(1, axis) ? Infinity : reachOf(axis!, highest)
  const matches = metrics === null ? null : matcherOf(metrics)
  const isFaster = (scale: number): boolean => axis !== null && scale < axis && !isOnAxis(scale, axis)
  // Early in training, a batch number can pass for an epoch. A faster metric that goes on from it shows that.
  const isMistaken =
    matches === null &&
    [...scales].some(([family, scale]) => isFaster(scale) && continuesFrom(step, resumedAt(family, rewind)))
  for (const [family, { byRewind }] of cuts) {
    const isMeant = matches?.(family.metrics[0]!.name) ?? isOnAxis(scales.get(family) ?? 1, axis)
    const own = matches === null && (isMistaken || !isMeant) ? resumedAt(family, rewind) : Infinity
    byRewind.set(rewind, Math.min(own, isMeant ? step : Infinity))
  }
}

/**
 * A metric on another axis goes back to the step at which it is first logged after the rewind. Step 0 does
 * not count, because scripts log a baseline there at every start.
 */
function resumedAt({ shapes }: Family, { launch, pass }: Rewind): number {
  let found = { pass: Infinity, firstPositive: Infinity }
  for (const { launches } of shapes) {
    for (const one of launches.get(launch)?.stretches ?? []) {
      if (one.pass < pass || one.firstPositive === Infinity) continue
      if ((one.pass - found.pass || one.firstPositive - found.firstPositive) < 0) found = one
    }
  }
  return found.firstPositive
}
