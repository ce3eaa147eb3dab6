/** Builds the body of a `cut` note, and says what it discards. Pure. */
import { plural } from '../../base/core-count.ts'
import { rangesOf } from '../../state/metric-ranges.ts'
import { firstOf, launchOf } from '../../state/model.ts'
import type { Family, Launch, Member, Rewind, Stretch } from '../../state/model.ts'
import { affected, inForce, limitUnder } from '../../state/rewinds/cuts.ts'
import { StepSet } from '../../state/steps.ts'
import type { Cut } from '../../state/types.ts'
import { RANGES_TOLD_MAX } from '../limits.ts'
import { cutsAfter, stretchesOf, type Named, type Scope } from './core-scope.ts'

/** A family as it is now, because it may split while the ledger is read. */
export interface Timed extends Pick<Family, 'metrics'> {
  family: Family
  stretches: Stretch[]
}

export const timedOf = (family: Family, isWanted?: (launch: Launch) => boolean): Timed => ({
  family,
  metrics: family.metrics,
  stretches: stretchesOf(family, isWanted),
})

export const idsOf = (families: readonly Pick<Family, 'metrics'>[]): [number, number][] =>
  rangesOf(families.flatMap(({ metrics }) => metrics.map(({ id }) => id)))

/** `later`: the launches to discard. `limitsOf`: the last step that survives of each stretch. */
export function cutOf(
  later: readonly Launch[],
  timed: readonly Timed[],
  limitsOf: (family: Timed) => (stretch: Stretch) => number,
  discarded: readonly Named[],
): Omit<Cut, 'step'> {
  const isListed = ({ member }: { member: Member }): boolean => !later.includes(launchOf(member))
  const records = [...Map.groupBy(discarded.filter(isListed), ({ member }) => member.index)]
  return {
    timed: timed.map((family) => {
      const limitOf = limitsOf(family)
      const passes = family.stretches.filter(isListed).flatMap((stretch) => {
        const limit = limitOf(stretch)
        return limit < stretch.steps.top ? [[stretch.member.index, stretch.pass, limit] as const] : []
      })
      return { metrics: idsOf([family]), passes }
    }),
    launches: later.map((launch) => firstOf(launch).index),
    records: records.map(([index, own]) => {
      const seqs = new StepSet()
      for (const { seq } of own) seqs.add(seq)
      return [index, seqs.toRuns()]
    }),
  }
}

export function namesOf({ families }: { families: readonly Family[] }): string {
  const metrics = families.flatMap((family) => family.metrics)
  const { name } = metrics.reduce((a, b) => (a.id < b.id ? a : b))
  return metrics.length === 1 ? name : `${name} and ${metrics.length - 1} more`
}

/**
 * The steps above `kept` and up to `had` that a rewind discards. `rewind` has its new cut.
 * @param isNews Whether to omit what a rewind that it replaces had discarded before.
 */
export function* discardedSteps(
  { state, earlier }: Scope,
  rewind: Rewind,
  isNews = false,
): Generator<{ family: Family; stretch: Stretch; kept: number; had: number }> {
  const { role } = rewind.launch
  const others = inForce([...earlier, rewind]).slice(0, -1)
  const before = cutsAfter(state, role, isNews ? inForce(earlier) : others)
  const after = cutsAfter(state, role, [...others, rewind])
  for (const [family, cuts] of after) {
    const old = before.get(family) ?? null
    for (const stretch of affected(family, old, cuts)) {
      const { member, pass, steps } = stretch
      const [kept, had] = [limitUnder(cuts, member, pass), steps.floor(limitUnder(old, member, pass))]
      if (had > kept) yield { family, stretch, kept, had }
    }
  }
}

/** `rewind` has its new cut. The line is absent if it discards nothing. */
export function discardedBy(scope: Scope, rewind: Rewind): Pick<Cut, 'points' | 'line'> {
  const ranges = new Map<Family, [first: number, last: number]>()
  let points = 0
  for (const { family, stretch, kept, had } of discardedSteps(scope, rewind))
    points += family.metrics.length * stretch.steps.countBetween(kept, had)
  for (const { family, stretch, kept, had } of discardedSteps(scope, rewind, true)) {
    const [first, last] = ranges.get(family) ?? [Infinity, -1]
    ranges.set(family, [Math.min(first, stretch.steps.ceiling(kept + 1)), Math.max(last, had)])
  }
  const byRange = [
    ...Map.groupBy(ranges, ([, [first, last]]) =>
      first === last ? `step ${first}` : `steps ${first} to ${last}`,
    ),
  ]
  const parts = byRange.map(
    ([range, all]) => `${range} of ${namesOf({ families: all.map(([family]) => family) })}`,
  )
  if (parts.length > RANGES_TOLD_MAX) parts.splice(RANGES_TOLD_MAX, Infinity, 'steps of further metrics')
  const named = [...(rewind.resolved?.records.values() ?? [])].reduce(
    (sum, seqs) => sum + seqs.countBetween(-1, seqs.top),
    0,
  )
  if (named > 0) parts.push(`${plural(named, 'record')} of histograms or media`)
  return { points, ...(parts.length > 0 && { line: `${actionOf(rewind)} discarded ${parts.join('; ')}.` }) }
}

function actionOf({ rule, step }: Rewind): string {
  if (rule === 'inferred') return `rewound to step ${step}, from which the job trains again, and`
  return `rewound to ${rule === 'state' ? 'the loaded checkpoint' : `step ${step}`}, and`
}
