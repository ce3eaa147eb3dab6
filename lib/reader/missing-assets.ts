/** The contents of assets are stored beside the run directories, so a run that is copied alone lacks them. */
import { existsSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { isBucketRun } from '../base/bucket-dir.ts'
import { plural } from '../base/terminal.ts'
import { readStatus } from '../ledger/run-directory.ts'
import { isCopy } from '../query/copy.ts'
import type { RunStatus } from '../record/run-status.ts'
import type { FoundRun } from './find-run.ts'
import { lookAt, type ShownStatus } from './live-status.ts'
import { mayRead } from './permissions.ts'
import { withBucketNumbers } from './version-numbers.ts'

/** What is missing and how to get it; null if nothing is, or if the directory is the original. */
export function missingAssets(dir: string, status: RunStatus | null): string | null {
  if (status?.assets === undefined || isBucketRun(dir)) return null
  const [here, there] = [join(dirname(dir), '.assets'), join(dirname(status.dir), '.assets')]
  if ((here === there && !isCopy(dir, status)) || !mayRead(here)) return null
  const absent = status.assets.newest.filter(
    ({ sha256 }) => sha256 !== null && !existsSync(join(here, sha256)),
  )
  if (absent.length === 0) return null
  const some = status.assets.count > status.assets.newest.length ? 'at least ' : ''
  return (
    `this copy lacks ${some}${plural(absent.length, 'media or asset file')}; to get them, run: ` +
    `rsync -a ${status.host}:${there}/ ${here}/`
  )
}

/** As `lookAt`, with `missingAssets`. Lists leave it out, because it costs a look at each file. */
export function lookWithAssets(found: FoundRun, status = readStatus(found.dir)): ShownStatus {
  const missing = missingAssets(found.dir, status)
  return {
    ...lookAt(found, withBucketNumbers(found.dir, status)),
    ...(missing !== null && { missingAssets: missing }),
  }
}
