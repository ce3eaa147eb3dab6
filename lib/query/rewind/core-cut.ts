/** Builds the body of a `cut` note. Pure. */
import { axesOf, type Axis } from '../../state/rewinds/axes.ts'
import { momentLimit, momentsOf, resolvedOf } from '../../state/rewinds/cuts.ts'
import { groupBy } from '../../state/group-by.ts'
import type { Family, Launch, Member, Stretch } from '../../state/model.ts'
import { rangesOf } from '../../state/metric-ranges.ts'
import { StepSet } from '../../state/steps.ts'
import type { Cut } from '../../state/types.ts'
import { stretchesOf, type Moment, type Named, type Scope } from './core-scope.ts'

/** A family with its metrics, because it may split while the ledger is read. */
export type Timed = Pick<Family, 'metrics'> & { stretches: Stretch[] }

export const timedOf = (
  family: Pick<Family, 'metrics' | 'shapes'>,
  isWanted?: (launch: Launch) => boolean,
): Timed => ({
  metrics: family.metrics,
  stretches: stretchesOf(family, isWanted),
})

const idsOf = (families: readonly Pick<Family, 'metrics'>[]): [number, number][] =>
  rangesOf(families.flatMap(({ metrics }) => metrics.map(({ id }) => id)))

/** `limitOf`: the last step that survives of a stretch. `discarded`: of the histograms and media. */
export function cutOf<One extends Timed>(
  { launches }: Pick<Moment, 'launches'>,
  timed: readonly One[],
  limitOf: (family: One, stretch: Stretch) => number,
  discarded: readonly Named[],
): Omit<Cut, 'step'> {
  const later = new Set(launches)
  const isListed = ({ member }: { member: Member }): boolean => !later.has(member.launch!)
  const records = [...groupBy(discarded.filter(isListed), ({ member }) => member.index)]
  return {
    timed: timed.map((family) => ({
      metrics: idsOf([family]),
      passes: family.stretches.filter(isListed).flatMap((stretch) => {
        const limit = limitOf(family, stretch)
        return limit < stretch.steps.top ? [[stretch.member.index, stretch.pass, limit] as const] : []
      }),
    })),
    launches: launches.map(({ members }) => members[0]!.index),
    records: records.map(([index, own]) => {
      const seqs = new StepSet()
      for (const { seq } of own) seqs.add(seq)
      return [index, seqs.toRuns()]
    }),
  }
}

export const namesOf = ({ families }: Pick<Axis, 'families'>): string => {
  const more = families.reduce((sum, { metrics }) => sum + metrics.length, -1)
  const first = families.map(({ metrics }) => metrics[0]!).reduce((a, b) => (a.id < b.id ? a : b))
  return more === 0 ? first.name : `${first.name} and ${more} more`
}

/**
 * The step under which an evaluation job would log the checkpoint of a state: where the slowest axis that has
 * reached that job's steps continues. At least the state's own `step`. `reach`: of the axis before the cut.
 */
export function stepOfState(scope: Scope, cut: Cut, step: number): { step: number; reach: number } {
  const { members, metrics, timeline } = scope.state.inside()
  const ofOthers = [...metrics.families].filter(({ role }) => members.roles.get(role)!.generation > 0)
  const evaluated = axesOf(
    ofOthers.filter(({ role }) => !scope.roles.includes(role)),
    (...pass) => timeline.limitOf(...pass),
  ).own.at(-1)
  if (evaluated === undefined) return { step, reach: -1 }
  const { own } = axesOf(
    scope.families.filter(({ role }) => scope.roles.includes(role)),
    scope.limitOf,
  )
  const axis = own.find(({ reach }) => reach >= evaluated.top) ?? own.at(-1)
  const moments = momentsOf([{ resolved: resolvedOf(cut, members.list) }], metrics)
  const after = axesOf(axis?.families ?? [], (family, member, pass) =>
    Math.min(scope.limitOf(family, member, pass), momentLimit(moments.get(family) ?? null, member, pass)),
  )
  // A checkpoint is named after its last step or the next one.
  return { step: Math.max(step, (after.own.at(-1)?.top ?? -1) + 1), reach: axis?.reach ?? -1 }
}

/**
 * An evaluation job logs at the step of a checkpoint, so its values after `step` are of weights that the
 * rewind has discarded. A metric that has passed `reach` counts something else. `time`: of the rewind.
 */
export function scoresOf(
  { state, roles }: Scope,
  { step, reach, time }: { step: number; reach: number; time: number },
): Pick<Cut, 'scores' | 'line'> {
  const { members, metrics, timeline } = state.inside()
  const main = members.mainRoles().map(({ name }) => name)
  if (!main.includes(roles[0]!)) return {}
  const isEarlier = ({ member }: Stretch): boolean => member.started < time
  const families = [...metrics.families].filter((family) => {
    if (main.includes(family.role) || members.roles.get(family.role)?.generation === 0) return false
    const earlier = axesOf([family], (_, member, pass) =>
      member.started < time ? timeline.limitOf(family, member, pass) : -1,
    )
    const top = earlier.own[0]?.top ?? -1
    return step < top && top <= reach
  })
  if (families.length === 0) return {}
  const evaluators = new Set(
    families.flatMap((one) =>
      stretchesOf(one)
        .filter(isEarlier)
        .map(({ member }) => member),
    ),
  )
  const who = [...new Set(families.map(({ role }) => role))].join(', ')
  return {
    scores: {
      step,
      metrics: idsOf(families),
      members: [...evaluators].map(({ index, acked }) => [index, acked]),
    },
    line:
      `role ${who} has values of ${namesOf({ families })} after step ${step}, from checkpoints ` +
      'that the rewind discarded. Their rows stay, but no longer count as the last or best value.',
  }
}
