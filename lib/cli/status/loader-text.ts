/** The line of `rankzero status` for a job whose steps mostly wait for data. */
import { least } from '../../base/extremes.ts'
import type { PhaseMeans, PhaseTimes } from '../../record/diagnosis.ts'
import { rolePrefix } from '../../record/role-names.ts'

/** The loader dominates a step if it takes more than this part of it. */
const SHARE_MIN = 0.5
/** The first batches also wait for the workers to start. */
const STEPS_MIN = 20

/** Compilation happens once, so it is no part of a usual step. */
const shareOf = ({ data, compute, gc, wait }: PhaseMeans): number => data / (data + compute + gc + wait)

export function loaderFields(phases: readonly PhaseTimes[] = []): [string, string][] {
  return phases.flatMap(({ role, worldSize, ranks }): [string, string][] => {
    const share = least(ranks.map(({ meanMs }) => shareOf(meanMs)))
    const isKnown = ranks.length >= worldSize && ranks.every(({ steps }) => steps >= STEPS_MIN)
    if (!isKnown || !(share > SHARE_MIN)) return []
    const who = worldSize === 1 ? `${rolePrefix(role)}rank 0 waits` : `all ${rolePrefix(role)}ranks wait`
    const time = `${worldSize === 1 ? '' : 'at least '}${Math.floor(100 * share)}% of each step`
    return [['loader', `${who} for the DataLoader for ${time}; try more num_workers or faster storage`]]
  })
}
