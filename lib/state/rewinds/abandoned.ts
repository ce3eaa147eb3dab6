/** The artifact versions that the rewinds of a run have abandoned. Pure. */
import type { SavedSteps } from '../metadata/saved-steps.ts'
import type { Timeline } from './timeline.ts'

/** As `name:3`. A version whose files were also logged by the surviving training is not abandoned. */
export function abandonedVersions({ inForce }: Timeline, { calls }: SavedSteps): string[] {
  const listed = [...inForce.values()].flat().flatMap(({ resolved }) => resolved?.cut.versions ?? [])
  const abandoned = new Set(listed.map(([member, seq]) => `${member} ${seq}`))
  return [...calls]
    .filter(([, own]) => own.every(({ member, seq }) => abandoned.has(`${member.index} ${seq}`)))
    .map(([id]) => id)
}

/** Whether a store may have versions of the run that are marked as abandoned, or should be. */
export const mayHaveAbandoned = ({ rewinds }: Timeline): boolean =>
  [...rewinds.values()]
    .flat()
    .some(({ resolved }) => resolved?.cut.versions !== undefined || resolved?.cut.isUndone === true)
