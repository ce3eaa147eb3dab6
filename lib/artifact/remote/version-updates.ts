/**
 * The versions of a run in a bucket, for `wait()` in ranks that cannot see the run's status.json.
 * Only clients of earlier releases read this file. It stays because releases may be mixed in one job.
 */
import { mkdirSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { replaceFile } from '../../base/temporary.ts'

export const versionUpdatesPath = (dir: string): string =>
  join(dirname(dir), '.versions', `${basename(dir)}.json`)

/** @param text The fields `artifacts` and `state` of a status. */
export function writeVersionUpdates(parent: string, run: string, text: string): void {
  const path = versionUpdatesPath(join(parent, basename(run)))
  mkdirSync(dirname(path), { recursive: true })
  replaceFile(path, text)
}
