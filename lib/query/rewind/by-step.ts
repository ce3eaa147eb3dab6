/**
 * Cuts at a bare step: its own axis at that step, and the other axes at the moment when it was passed.
 * The rule is in state/rewinds/axes.ts and docs/guide/resume.md.
 */
import {
  ANY_PASS,
  axesOf,
  axisOf,
  endsWith,
  floorOf,
  shareRank,
  type Axes,
  type Axis,
} from '../../state/rewinds/axes.ts'
import { groupBy } from '../../state/group-by.ts'
import type { Launch, Stretch } from '../../state/model.ts'
import { StepSet } from '../../state/steps.ts'
import type { Cut } from '../../state/types.ts'
import { cutOf, namesOf, timedOf, type Timed } from './core-cut.ts'
import {
  byPass,
  firstPosOf,
  isNamedAfter,
  stretchesOf,
  type Moment,
  type Named,
  type Scope,
} from './core-scope.ts'
import { limitsAt, readNamed } from './scan.ts'
import { momentOfStep } from './step-moment.ts'

export interface StepCut extends Cut {
  /** The axis that the step refers to; undefined if the script has logged no metric. */
  axis: Axis | undefined
}

/** @param last The last step that survives: `step` in a rewind, the one before it in a fork. */
export function* cutAtStep(scope: Scope, step: number, last: number): Generator<void, StepCut> {
  const byRole = groupBy(scope.families, ({ role }) => (scope.roles.includes(role) ? '' : role))
  const axes = axesOf(byRole.get('') ?? [], scope.limitOf)
  const axis = step === 0 ? undefined : axisOf(axes, step, scope.limitOf)
  const others =
    axis === undefined
      ? []
      : otherAxes(
          axis,
          axes,
          [...byRole].filter(([role]) => role !== ''),
          scope,
        )
  const timed = others.flatMap((other) => other.families.map((family) => ({ ...timedOf(family), other })))
  const from = axis === undefined ? 1 : firstPosOf(launchesFrom(scope, axis, last))
  const named = yield* readNamed(scope, from)
  const timedNames = axis === undefined ? new Set<string>() : namesOffAxis(named, axis, last)
  const faster = new Set(
    timed.filter(({ other }) => other.top > axis!.top).flatMap(({ stretches }) => stretches),
  )
  const needsMoment = axis !== undefined && timed.length + timedNames.size > 0
  const moment = needsMoment ? yield* momentOfStep(scope, axis, last, from, faster) : NEVER
  const limits = yield* limitsAt(
    scope,
    moment,
    others.flatMap(({ families }) => families),
  )
  const ofFamily = new Map(timed.map((one) => [one.metrics[0]!, withPeers(one.stretches, limits, axis!)]))
  // A faster axis may also be the same one on a rank that was ahead, so it keeps what either reading keeps.
  const limitOf = ({ metrics }: Pick<Timed, 'metrics'>, stretch: Stretch): number =>
    Math.max(ofFamily.get(metrics[0]!)?.get(stretch) ?? Infinity, faster.has(stretch) ? last : -1)
  const discarded = named.filter((one) =>
    timedNames.has(one.name) ? isNamedAfter(moment, one) : one.step > last,
  )
  const cut = { ...cutOf(moment, timed, limitOf, discarded), step: last, axis }
  const ends = [...axes.own.filter((one) => one !== axis), ...others.filter((one) => !axes.own.includes(one))]
    .map((other) => ({
      other,
      end: others.includes(other) ? endOf(scope, other, moment, limitOf) : other.top,
    }))
    .filter(({ other, end }) => axes.own.includes(other) || end !== Math.min(other.top, last))
  return ends.length === 0 ? cut : { ...cut, line: lineOf(step, last, axis!, ends) }
}

/** Ranks are not in step, so one that does not log the axis is cut at the step of those that do. */
function withPeers(
  stretches: readonly Stretch[],
  limits: ReadonlyMap<Stretch, number>,
  axis: Axis,
): Map<Stretch, number> {
  const onAxis = new Set(axis.families.flatMap((one) => stretchesOf(one)).map(({ member }) => member))
  const keyOf = ({ member, pass }: Stretch): string => `${member.launch!.order}:${pass}`
  const shared = new Map<string, number>()
  for (const one of stretches.filter((each) => onAxis.has(each.member) && limits.has(each))) {
    shared.set(keyOf(one), Math.max(shared.get(keyOf(one)) ?? -1, limits.get(one)!))
  }
  const limitOf = (one: Stretch): number =>
    (onAxis.has(one.member) || !limits.has(one) ? undefined : shared.get(keyOf(one))) ??
    limits.get(one) ??
    Infinity
  return new Map(stretches.map((one) => [one, limitOf(one)]))
}

const NEVER: Moment = { from: Infinity, isAfter: () => false, launches: [] }

/** Those that are cut at a moment. Without a common rank, nothing shows that a lower step came later. */
function otherAxes(
  axis: Axis,
  { own, automatic }: Axes,
  roles: [string, Axis['families']][],
  scope: Scope,
): Axis[] {
  const followers = roles
    .map(([, families]) => axesOf(families, scope.limitOf))
    .flatMap((ofRole) => [...ofRole.own, ofRole.automatic])
  return [
    ...own.filter((other) => other !== axis && (other.top > axis.top || shareRank(axis, other))),
    ...[automatic, ...followers].filter((other) => other !== null).filter((other) => !endsWith(axis, other)),
  ]
}

/** The first launch in which the axis has rows after `last`, or else its latest one, and all that follow. */
function launchesFrom({ state, limitOf }: Scope, { families }: Axis, last: number): Launch[] {
  const found = new Map<Launch, boolean>()
  for (const family of families) {
    for (const [launch, presence] of family.shapes.flatMap(({ launches }) => [...launches])) {
      const top = Math.min(presence.top, limitOf(family, launch.members[0]!, ANY_PASS))
      // An archived launch that ends below the step need not be unpacked.
      const isEarlier = presence.archive !== null && top <= last
      if (isEarlier && top >= 0 && !found.has(launch)) found.set(launch, false)
      for (const { member, pass, steps } of isEarlier ? [] : presence.stretches) {
        const limit = limitOf(family, member, pass)
        if (limit >= 0 && found.get(launch) !== true) found.set(launch, steps.floor(limit) > last)
      }
    }
  }
  const launches = [...found.keys()].sort((a, b) => a.started - b.started)
  const { started } = launches.find((launch) => found.get(launch)) ?? launches.at(-1)!
  const all = new Set(state.roster.list.map(({ launch }) => launch))
  return [...all]
    .filter((launch) => launch !== null)
    .filter((launch) => launch.started >= started || !families.some(({ role }) => role === launch.role))
}

/** A series that passes the step no faster than the axis is cut by step, which keeps more. */
function namesOffAxis(named: readonly Named[], axis: Axis, last: number): Set<string> {
  const isOffAxis = ([, records]: [string, Named[]]): boolean => {
    const steps = new StepSet()
    for (const { step } of records) steps.add(step)
    const { top } = steps
    const reach = top + Math.max(1, top - Math.max(0, steps.floor(top - 1)))
    return top > axis.reach + 1 || (top <= last && !endsWith(axis, { top, reach }))
  }
  return new Set([...groupBy(named, ({ name }) => name)].filter(isOffAxis).map(([name]) => name))
}

/** The highest step of another axis that survives. */
function endOf(
  scope: Scope,
  other: Axis,
  { launches }: Moment,
  limitOf: (family: Pick<Timed, 'metrics'>, stretch: Stretch) => number,
): number {
  let end = -1
  for (const family of other.families) {
    const stretchOf = byPass(stretchesOf(family))
    const after: Scope['limitOf'] = (_, member, pass) => {
      const stretch = stretchOf(member, pass)
      const limit = launches.includes(member.launch!) ? -1 : stretch ? limitOf(family, stretch) : Infinity
      return Math.min(limit, scope.limitOf(family, member, pass))
    }
    end = Math.max(end, floorOf(family, Infinity, after))
  }
  return end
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
    `the metrics have different step axes, and step ${step} was taken as a step of ${namesOf(axis)}. Kept: ` +
    `that axis up to step ${Math.min(last, axis.top)}; ${where.join('; ')}. To be exact, save ` +
    'run.state_dict() in the checkpoint and pass it to run.load_state_dict() or init(fork_from=).'
  )
}
