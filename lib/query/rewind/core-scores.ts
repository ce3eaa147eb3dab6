/** Finds the scores that an evaluation job has logged for checkpoints that a rewind discards. Pure. */
import { launchOf, type Family, type Member } from '../../state/model.ts'
import { axesOf, type LimitOf } from '../../state/rewinds/axes.ts'
import { limitOf } from '../../state/rows/surviving.ts'
import type { Cut } from '../../state/types.ts'
import { idsOf, namesOf } from './core-cut.ts'
import { stretchesOf, type Scope } from './core-scope.ts'

/** It is of a role that joined later. Pool workers count steps of their own. */
const isEvaluator = (member: Member): boolean =>
  launchOf(member).kind !== 'pool' && member.rank?.role.generation !== 0

const ofOtherRoles = ({ state, roles }: Scope): Family[] =>
  [...state.inside().metrics.families].filter(({ role }) => !roles.includes(role))

/**
 * The step under which an evaluation job would log the checkpoint of a state: where the slowest axis that has
 * reached that job's steps continues. At least the state's own `step`. `reach`: of the axis before the cut.
 */
export function stepOfState(scope: Scope, after: LimitOf, step: number): { step: number; reach: number } {
  const scored: LimitOf = (family, member, pass) => (isEvaluator(member) ? limitOf(family, member, pass) : -1)
  const evaluated = axesOf(ofOtherRoles(scope), scored).own.at(-1)
  if (evaluated === undefined) return { step, reach: -1 }
  const { own } = axesOf(
    scope.families.filter(({ role }) => scope.roles.includes(role)),
    scope.limitOf,
  )
  const axis = own.find(({ reach }) => reach >= evaluated.top) ?? own.at(-1)
  const left = axesOf(axis?.families ?? [], (...pass) => Math.min(scope.limitOf(...pass), after(...pass)))
  // A checkpoint is named after its last step or the next one.
  return { step: Math.max(step, (left.own.at(-1)?.top ?? -1) + 1), reach: axis?.reach ?? -1 }
}

/** The values after `step`. A metric that has passed `reach` counts something else. `time`: of the rewind. */
export function scoresOf(
  scope: Scope,
  step: number,
  reach: number,
  time: number,
): Pick<Cut, 'scores' | 'line'> {
  const main = scope.state.roster.mainRoles().map(({ name }) => name)
  if (!scope.roles.some((role) => main.includes(role))) return {}
  const isEarlier = (member: Member): boolean => member.started < time && isEvaluator(member)
  const families = ofOtherRoles(scope).filter((family) => {
    const earlier = axesOf([family], (_, member, pass) =>
      isEarlier(member) ? limitOf(family, member, pass) : -1,
    )
    const top = earlier.own[0]?.top ?? -1
    return !main.includes(family.role) && step < top && top <= reach
  })
  if (families.length === 0) return {}
  const evaluators = new Set(
    families
      .flatMap((one) => stretchesOf(one))
      .map(({ member }) => member)
      .filter(isEarlier),
  )
  const who = [...new Set(families.map(({ role }) => role))].join(', ')
  return {
    scores: {
      step,
      metrics: idsOf(families),
      members: [...evaluators].map((one) => [one.index, one.unpack().acked]),
    },
    line:
      `role ${who} has values of ${namesOf({ families })} after step ${step}, from checkpoints ` +
      'that the rewind discarded. Their rows stay, but no longer count as the last or best value.',
  }
}
