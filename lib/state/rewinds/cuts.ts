/**
 * Turns the rewinds of a role into the highest step that survives, for each family. Pure.
 *
 * A rewind with `metrics` or to step 0 says that itself. Any other is resolved against the ledger
 * (query/rewind/), and a `cut` note stores the result.
 */
import { globToRegExp } from '../../record/index.ts'
import { groupBy } from '../group-by.ts'
import { precedes } from '../membership/launches.ts'
import { cutByScale } from './legacy-axes.ts'
import { limitIn, limitsOf } from './pass-limits.ts'
import type { Metrics } from '../metrics.ts'
import type {
  Cuts,
  Family,
  Launch,
  Limits,
  Member,
  Moments,
  Presence,
  Resolved,
  Rewind,
  Shape,
} from '../model.ts'
import { familiesOf } from '../metric-ranges.ts'
import { StepSet } from '../steps.ts'
import type { Cut } from '../types.ts'

export const NO_CUT: Cut = { step: null, timed: [], launches: [], records: [] }

export function matcherOf(globs: readonly string[]): (name: string) => boolean {
  const patterns = globs.map(globToRegExp)
  return (name) => patterns.some((pattern) => pattern.test(name))
}

/** `members`: all of the run, by index. */
export function resolvedOf({ timed, records, ...cut }: Cut, members: readonly Member[]): Resolved {
  return {
    cut,
    timed: timed.map(({ metrics, passes }) => ({ metrics, limits: limitsOf(passes, members) })),
    launches: cut.launches.map((index) => members[index]!),
    records: new Map(records.map(([index, seqs]) => [members[index]!, StepSet.of(seqs)])),
    saver: cut.saved === undefined ? null : members[cut.saved.member]!,
  }
}

/** Oldest first. A rewind to a state also undoes the rewinds that came after that state. */
export function inForce(rewinds: readonly Rewind[]): Rewind[] {
  const kept: Rewind[] = []
  let latest: { launch: Launch; time: number } | null = null
  for (const rewind of rewinds.toReversed()) {
    const { launch, firstTime, resolved } = rewind
    const isUndone =
      latest !== null &&
      (launch === latest.launch ? firstTime > latest.time : precedes(latest.launch, launch))
    if (isUndone && launch.kind !== 'pool') continue
    kept.push(rewind)
    const saver = resolved?.saver
    if (saver?.launch?.role === launch.role)
      latest = { launch: saver.launch, time: resolved!.cut.saved!.time }
  }
  return kept.reverse()
}

const newMoments = (): Moments => ({ rewinds: new Set(), launches: new Set(), passes: new Map() })

/** What these rewinds cut at a moment in time. */
export function momentsOf(
  rewinds: readonly Pick<Rewind, 'resolved'>[],
  metrics: Metrics,
): Map<Family, Moments> {
  const groups = rewinds.flatMap((rewind) =>
    (rewind.resolved?.timed ?? []).map((group) => ({ rewind, ...group })),
  )
  const all = new Map<Family, Moments>()
  for (const { rewind, metrics: ranges, limits } of groups) {
    for (const family of familiesOf(metrics, ranges)) {
      const moments = all.get(family) ?? newMoments()
      all.set(family, moments)
      moments.rewinds.add(rewind)
      for (const { launch } of rewind.resolved!.launches) moments.launches.add(launch!)
      for (const one of limits) addLimits(moments, one.member.launch!, [one])
    }
  }
  return all
}

export function addLimits({ passes }: Moments, launch: Launch, limits: readonly Limits[]): void {
  passes.set(launch, [...(passes.get(launch) ?? []), ...limits])
}

/** Equal for a launch whose passes have the same limits. */
export const momentsKey = (moments: Moments | null, launch: Launch): string =>
  moments?.launches.has(launch) === true
    ? 'all'
    : (moments?.passes.get(launch) ?? []).map(({ checksum }) => checksum).join()

export const momentLimit = (moments: Moments | null, member: Member, pass: number): number =>
  moments === null
    ? Infinity
    : moments.launches.has(member.launch!)
      ? -1
      : limitIn(moments.passes.get(member.launch!), member, pass)

/** The lowest step whose row may differ between the two; Infinity if none does. */
export function firstDifference({ shapes }: Family, before: Moments | null, after: Moments | null): number {
  let lowest = Infinity
  for (const { launches } of before === after ? [] : shapes) {
    for (const [launch, presence] of launches) {
      if (presence.archive !== null && momentsKey(before, launch) === momentsKey(after, launch)) continue
      for (const { member, pass, steps } of presence.stretches) {
        const [old, now] = [momentLimit(before, member, pass), momentLimit(after, member, pass)]
        if (old !== now) lowest = Math.min(lowest, steps.ceiling(Math.min(old, now) + 1))
      }
    }
  }
  return lowest
}

/** `rewinds`: those of one role that are in force. */
export function cutsOf(
  families: readonly Family[],
  launches: readonly Launch[],
  rewinds: readonly Rewind[],
  momentsIn: (family: Family) => Moments | null,
): Map<Family, Cuts> {
  const cuts = new Map(
    families.map((family): [Family, Cuts] => [
      family,
      { byRewind: new Map(), byLaunch: [], moments: momentsIn(family) },
    ]),
  )
  const byLaunch = groupBy(rewinds, ({ launch }) => launch)
  for (const rewind of rewinds) {
    const { rule, step, metrics, resolved } = rewind
    const matches = metrics === null ? null : matcherOf(metrics)
    for (const [family, { byRewind, moments }] of rule === 'legacy' ? [] : cuts) {
      const isMeant = matches?.(family.metrics[0]!.name) ?? moments?.rewinds.has(rewind) !== true
      byRewind.set(
        rewind,
        !isMeant ? Infinity : rule === 'explicit' ? step : (resolved?.cut.step ?? Infinity),
      )
    }
  }
  if (rewinds.some(({ rule }) => rule === 'legacy')) cutLegacy(cuts, launches, byLaunch)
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

function cutLegacy(
  cuts: ReadonlyMap<Family, Cuts>,
  launches: readonly Launch[],
  byLaunch: ReadonlyMap<Launch, Rewind[]>,
): void {
  const scales = new Map<Family, number>()
  let highest = 0
  for (const launch of [...launches, ...[...byLaunch.keys()].filter(({ kind }) => kind === 'pool')]) {
    const own = (byLaunch.get(launch) ?? []).filter(({ rule }) => rule === 'legacy')
    // A call at the start of a launch refers to what earlier launches logged.
    for (const rewind of own)
      if (rewind.pass === 0 && scales.size > 0) cutByScale(rewind, cuts, scales, highest)
    const isFirst = scales.size === 0
    for (const family of cuts.keys()) {
      const last = furthest(family.shapes, launch)
      if (last === null) continue
      scales.set(family, Math.max(scales.get(family) ?? 1, last.scale))
      highest = Math.max(highest, last.top)
    }
    for (const rewind of own) if (rewind.pass > 0 || isFirst) cutByScale(rewind, cuts, scales, highest)
  }
}

function furthest(shapes: readonly Shape[], launch: Launch): Presence | null {
  let found: Presence | null = null
  for (const { launches } of shapes) {
    const one = launches.get(launch)
    if (one !== undefined && one.top > (found?.top ?? -1)) found = one
  }
  return found
}
