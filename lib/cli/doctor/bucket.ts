import type { Finding } from '../../backend/index.ts'
import { isBucketDir } from '../../base/bucket-dir.ts'
import { RankzeroError } from '../../base/errors.ts'

/** Whether a job could store its run in the bucket. */
export async function bucketFindings(dir: string): Promise<Finding[]> {
  if (!isBucketDir(dir)) return []
  const { withStore } = await import('../../bucket/index.ts')
  try {
    await withStore(dir, (store) => store.list('.heads/', '', 1).then(() => store.verify()))
    return []
  } catch (error) {
    if (!(error instanceof RankzeroError)) throw error
    return [{ level: 'error', what: error.message, remedy: error.remedy }]
  }
}
