/** Says in a tracker which files its run lacks, because its final status alone would suggest none. Pure. */
import { plural } from '../base/core-count.ts'
import type { RunStatus } from '../record/run-status.ts'

/** What the tag says once a `sync` has delivered the rest. */
export const NO_MISSING_FILES = 'none'

type Files = { pending: number; rejected?: number } | undefined

/** Null if nothing is missing, or the run has not ended. */
export const missingFiles = ({ backends, status }: RunStatus, backend: string): string | null =>
  status === null ? null : missingText(backends.find(({ name }) => name === backend) ?? {})

/** Such as `1 version pending, 2 files refused`. Null if nothing is missing. */
export function missingText({ assets, versions }: { assets?: Files; versions?: Files }): string | null {
  const counts = [
    [versions?.pending, 'version', 'pending'],
    [assets?.pending, 'file', 'pending'],
    [versions?.rejected, 'version', 'refused'],
    [assets?.rejected, 'file', 'refused'],
  ] as const
  const parts = counts.flatMap(([count = 0, noun, how]) => (count > 0 ? `${plural(count, noun)} ${how}` : []))
  return parts.length === 0 ? null : parts.join(', ')
}
