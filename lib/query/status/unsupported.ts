/** What a run has that one of its trackers cannot take. None of it is pending, so nothing else shows it. */
import { takesAssets, takesCounts, takesImagesOnly, takesRows, versionsFor } from '../../backend/index.ts'
import type { CountsOf, CountsType } from '../../record/index.ts'
import type { BackendStatus } from '../../record/run-status.ts'
import type { State } from '../../state/index.ts'

/** @param counts One for each name of the run's histograms and confusion matrices. */
export function unsupportedBy(
  backend: string,
  { artifacts: { complete }, runMetadata }: State,
  counts: readonly CountsOf[],
): Pick<BackendStatus, 'unsupported'> {
  const { image, large, other } = runMetadata.assetKinds
  const namesOf = (type: CountsType): number =>
    takesCounts(backend, type) ? 0 : counts.filter((one) => one.type === type).length
  const ofTracker = takesRows(backend) && {
    versions: complete.length - versionsFor(backend, complete).length,
    assets: takesAssets(backend) ? (takesImagesOnly(backend) ? other : 0) : image + other,
    histograms: namesOf('histogram'),
    confusionMatrices: namesOf('confusion'),
  }
  const largeFiles = ofTracker || takesAssets(backend) ? large : 0
  const found = Object.entries({ ...ofTracker, largeFiles }).filter(([, count]) => count > 0)
  return found.length > 0 ? { unsupported: Object.fromEntries(found) } : {}
}
