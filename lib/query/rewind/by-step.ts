/**
 * Cuts at a bare step: its own axis at that step, and the other axes at the moment when it was passed.
 * The rule is in state/rewinds/axes.ts and docs/guide/resume.md.
 */
import { greatest, least } from '../../base/extremes.ts'
import { firstOf, launchOf, type Family, type Launch, type Stretch } from '../../state/model.ts'
import { ANY_PASS, axesOf, axisOf, endsWith, shareRank, type Axis } from '../../state/rewinds/axes.ts'
import type { Cut } from '../../state/types.ts'
import { cutOf, namesOf, timedOf } from './core-cut.ts'
import { firstPosOf, isNamedAfter, stretchesOf, type Moment, type Named, type Scope } from './core-scope.ts'
import { limitsAt, readNamed } from './scan.ts'
import { momentOfStep } from './step-moment.ts'

export interface StepCut extends Cut {
  /** The axis that the step refers to; undefined if the script has logged no metric. */
  axis: Axis | undefined
}

/** @param last The last step that survives: `step` in a rewind, the one before it in a fork. */
export function* cutAtStep(scope: Scope, step: number, last: number): Generator<void, StepCut> {
  const byRole = Map.groupBy(scope.families, ({ role }) => (scope.roles.includes(role) ? '' : role))
  const { own, automatic } = axesOf(byRole.get('') ?? [], scope.limitOf)
  const axis = step === 0 ? undefined : axisOf(own, step, scope.limitOf)
  const from = axis === undefined ? 1 : firstPosOf(launchesFrom(scope, axis, last))
  const named = yield* readNamed(scope, from)
  const isPast = (one: Named): boolean => one.step > last
  if (axis === undefined)
    return { ...cutOf([], [], () => () => last, named.filter(isPast)), step: last, axis }

  const followers = [...byRole].flatMap(([role, families]) =>
    role === '' ? [] : axesOf(families, scope.limitOf),
  )
  // These are cut at a moment. Without a common rank, nothing shows that a lower step came later.
  const others = [
    ...own.filter((other) => other !== axis && (other.top > axis.top || shareRank(axis, other))),
    ...[automatic, ...followers.flatMap((one) => [...one.own, one.automatic])]
      .filter((other) => other !== null)
      .filter((other) => !endsWith(axis, other)),
  ]
  const families = others.flatMap((other) => other.families)
  const timed = families.map((family) => timedOf(family))
  const fasterFamilies = others.filter(({ top }) => top > axis.top).flatMap((other) => other.families)
  const faster = firstSeqsOf(fasterFamilies)
  const timedNames = namesOffAxis(named, axis, last)
  const moment =
    timed.length + timedNames.size > 0 ? yield* momentOfStep(scope, axis, last, from, faster) : NEVER
  const limits = yield* limitsAt(scope, moment, families)
  const byFamily = new Map(timed.map(({ family, stretches }) => [family, stretches]))
  const ofFamily = new Map(others.flatMap((other) => withPeers(other.families, byFamily, limits, axis)))
  // A faster axis may also be the same one on a rank that was ahead, so it keeps what either reading keeps.
  const limitOf = (family: Family, stretch: Stretch): number =>
    Math.max(ofFamily.get(family)?.get(stretch) ?? Infinity, faster.has(stretch) ? last : -1)
  const discarded = named.filter((one) =>
    timedNames.has(one.name) ? isNamedAfter(moment, one) : isPast(one),
  )
  const cut = cutOf(moment.launches, timed, ({ family }) => limitOf.bind(null, family), discarded)
  const ends = [...new Set([...own, ...others])]
    .filter((other) => other !== axis)
    .map((other) => ({
      other,
      end: others.includes(other) ? endOf(scope, other, moment, limitOf) : other.top,
    }))
    .filter(({ other, end }) => own.includes(other) || end !== Math.min(other.top, last))
  return { ...cut, step: last, axis, ...(ends.length > 0 && { line: lineOf(step, last, axis, ends) }) }
}

/** When each stretch's metrics began in its pass. With varying names, that is earlier than the stretch. */
function firstSeqsOf(families: readonly Family[]): Map<Stretch, number> {
  const seqs = new Map<Stretch, number>()
  for (const family of families) {
    for (const own of Map.groupBy(stretchesOf(family), (one) => `${one.member.index}:${one.pass}`).values()) {
      const first = least(own.map(({ firstSeq }) => firstSeq))
      for (const one of own) seqs.set(one, Math.min(first, seqs.get(one) ?? Infinity))
    }
  }
  return seqs
}

/**
 * The limits of the families of another axis. Ranks are not in step, so one that does not log `axis` is cut
 * where those that do had come to on the other one.
 */
function withPeers(
  families: readonly Family[],
  byFamily: ReadonlyMap<Family, readonly Stretch[]>,
  limits: ReadonlyMap<Stretch, number>,
  axis: Axis,
): [Family, Map<Stretch, number>][] {
  const onAxis = new Set(axis.families.flatMap((one) => stretchesOf(one)).map(({ member }) => member))
  const keyOf = ({ member, pass }: Stretch): string => `${launchOf(member).order}:${pass}`
  const guidesOf = (family: Family): Stretch[] =>
    (byFamily.get(family) ?? []).filter((one) => onAxis.has(one.member) && limits.has(one))
  const stopOf = (one: Stretch): number => limits.get(one) ?? Infinity
  // A rare metric's next step says little, so the first one that followed on the whole axis counts.
  const leads = Map.groupBy(
    families.flatMap(guidesOf).filter(({ isBehind }) => !isBehind),
    keyOf,
  )
  const nextOf = (one: Stretch): number => one.steps.ceiling(stopOf(one) + 1)
  const ends = new Map([...leads].map(([key, guides]) => [key, least(guides.map(nextOf)) - 1]))
  return families.map((family) => {
    const shared = new Map<string, number>()
    for (const [key, guides] of Map.groupBy(guidesOf(family), keyOf)) {
      const end = Math.min(greatest(guides.map(stopOf)), ends.get(key) ?? Infinity)
      shared.set(
        key,
        greatest(
          guides.map((one) => one.steps.floor(stopOf(one))),
          end,
        ),
      )
    }
    const limitOf = (one: Stretch): number =>
      (onAxis.has(one.member) || !limits.has(one) ? undefined : shared.get(keyOf(one))) ?? stopOf(one)
    return [family, new Map(byFamily.get(family)?.map((one) => [one, limitOf(one)]))]
  })
}

const NEVER: Moment = { from: Infinity, isAfter: () => false, launches: [] }

/** The first launch in which the axis has rows after `last`, or else its latest one, and all that follow. */
function launchesFrom({ state, limitOf }: Scope, { families }: Axis, last: number): Launch[] {
  const found = new Map<Launch, boolean>()
  for (const family of families) {
    for (const [launch, presence] of family.shapes.flatMap(({ launches }) => [...launches])) {
      const top = Math.min(presence.top, limitOf(family, firstOf(launch), ANY_PASS))
      // An archived launch that ends below the step need not be unpacked.
      const isEarlier = presence.archive !== null && top <= last
      if (isEarlier && top >= 0 && !found.has(launch)) found.set(launch, false)
      for (const { member, pass, steps } of isEarlier ? [] : presence.unpack()) {
        const limit = limitOf(family, member, pass)
        if (limit >= 0 && found.get(launch) !== true) found.set(launch, steps.floor(limit) > last)
      }
    }
  }
  const launches = [...found.keys()].sort((a, b) => a.order - b.order)
  const order = (launches.find((launch) => found.get(launch)) ?? launches.at(-1))?.order ?? 0
  const processes = state.roster.list.filter(({ isDerived }) => !isDerived)
  return [...new Set(processes.flatMap(({ launch }) => launch ?? []))].filter(
    (launch) =>
      launch.order >= order || launch.kind === 'pool' || !families.some(({ role }) => role === launch.role),
  )
}

/** A series that passes the step no faster than the axis is cut by step, which keeps more. */
function namesOffAxis(named: readonly Named[], axis: Axis, last: number): Set<string> {
  const isOffAxis = ([, records]: [string, Named[]]): boolean => {
    const steps = records.map(({ step }) => step)
    const top = greatest(steps)
    const reach =
      top +
      Math.max(
        1,
        top -
          greatest(
            steps.filter((step) => step < top),
            0,
          ),
      )
    return top > axis.reach + 1 || (top <= last && !endsWith(axis, { top, reach }))
  }
  return new Set([...Map.groupBy(named, ({ name }) => name)].filter(isOffAxis).map(([name]) => name))
}

/** The highest step of another axis that survives. */
function endOf(
  scope: Scope,
  other: Axis,
  { launches }: Moment,
  limitOf: (family: Family, stretch: Stretch) => number,
): number {
  const endIn = (family: Family, one: Stretch): number =>
    one.steps.floor(Math.min(limitOf(family, one), scope.limitOf(family, one.member, one.pass)))
  const isLeft = (launch: Launch): boolean => !launches.includes(launch)
  return greatest(
    other.families.flatMap((family) => stretchesOf(family, isLeft).map((one) => endIn(family, one))),
    -1,
  )
}

function lineOf(
  step: number,
  last: number,
  axis: Axis,
  ends: readonly { other: Axis; end: number }[],
): string {
  const where = ends.map(({ other, end }) =>
    end < 0 ? `nothing of ${namesOf(other)}` : `${namesOf(other)} up to step ${end}`,
  )
  return (
    `the metrics have different step counters, and step ${step} was taken as a step of ${namesOf(axis)}. ` +
    `Kept: that counter up to step ${Math.min(last, axis.top)}; ${where.join('; ')}. To be exact, save ` +
    'run.state_dict() in the checkpoint and pass it to run.load_state_dict() or init(fork_from=).'
  )
}
