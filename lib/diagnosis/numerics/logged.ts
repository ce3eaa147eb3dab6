/** The origin of a NaN or infinity in a job without PyTorch, judged by the values that its ranks log. */
import { least } from '../../base/extremes.ts'
import type { LoggedNonfinite } from '../../record/nonfinite.ts'
import { ranksText } from '../../record/rank-text.ts'
import type { FindingDraft } from '../types.ts'
import { modelDimensionsOf, partition, roleField } from './peers.ts'

/** Scripts log NaN as a placeholder for other metrics, and start a best loss at infinity. */
const isTrainingLoss = (metric: string): boolean =>
  /loss/i.test(metric) && !/val|test|best|min|scale/i.test(metric)

const hasOrigin = (value: LoggedNonfinite): boolean =>
  value.finiteRanks > 0 && (value.ranks.length === 1 || modelDimensionsOf(value).length === 0)

function findingOf(value: LoggedNonfinite): FindingDraft {
  const { role, metric, kind, step } = value
  const ranks = hasOrigin(value) || value.worldSize === 1 ? value.ranks : []
  const others = value.finiteRanks > 0 ? ' On the other ranks it was still finite.' : ''
  const message =
    ranks.length > 0
      ? `${metric} became ${kind} on ${ranksText(ranks)} at step ${step}.${others}`
      : `${metric} became ${kind} at step ${step}; origin unknown.`
  const id = `nonfinite:logged:${role}`
  return { id, kind: 'nonfinite', level: 'error', ranks, ...roleField(role), step, message }
}

/** At most one finding per role, for its earliest value. */
export function loggedFindings(values: readonly LoggedNonfinite[], final: boolean): FindingDraft[] {
  return partition(values, ({ role }) => role).flatMap((ofRole) => {
    const relevant = ofRole.filter((value) => hasOrigin(value) || isTrainingLoss(value.metric))
    const step = least(relevant.map((value) => value.step))
    const earliest = relevant.filter((value) => value.step === step)
    if (!final && earliest.some(({ awaitedRanks }) => awaitedRanks > 0)) return []
    const best = earliest.find(hasOrigin) ?? earliest[0]
    return best === undefined ? [] : findingOf(best)
  })
}
