/** A run that ends before its abandoned steps seems to end with them in a tracker. Pure. */
import { uniqueNames } from '../record/role-names.ts'
import type { MetricStatus, RunStatus } from '../record/run-status.ts'
import type { BackendPlace } from './port.ts'

/** Of a run that has ended: the true last values of the curves that end with abandoned steps. */
export function abandonedTails(
  { rewinds = [], metrics }: RunStatus,
  place: BackendPlace,
): Map<string, MetricStatus['value']> {
  // A backend that was added later did not get those steps.
  const isAffected = rewinds.some(({ time }) => time > Number(place['rewoundAt'] ?? 0))
  const names = isAffected ? uniqueNames(metrics) : []
  return new Map(
    names.flatMap((name, i) => {
      const { abandonedUpTo, value = null } = metrics[i] ?? {}
      return abandonedUpTo === undefined ? [] : [[name, value]]
    }),
  )
}

interface Tracker {
  name: string
  backend: string
  /** The subject of `have the true values`. */
  truths: string
}

/** '' if there are no metrics. */
export function tailsText([first, ...more]: readonly string[], run: string, tracker: Tracker): string {
  if (first === undefined) return ''
  const names = more.length > 0 ? `${first} and ${more.length} more` : first
  return (
    `${tracker.name} cannot delete steps, so it shows an abandoned value as the latest of ${names}. ` +
    `${tracker.truths} have the true values. ` +
    `For a copy without those steps, run: rankzero sync ${run} --backend ${tracker.backend} --fresh`
  )
}
