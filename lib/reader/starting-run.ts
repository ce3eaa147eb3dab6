/** A drop-in has a run's ID before the run exists (_logger/own_id.py), and may pass it to another program. */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { isBucketDir } from '../base/bucket-dir.ts'
import { monotonicMs, sleepSync, wallMs } from '../base/clock.ts'
import { ID_WAIT_MS, READ_OWN_POLL_MS } from '../logger/limits.ts'
import { timeOfRunId } from '../record/run-id.ts'

/** Returns at once unless `word` is an ID of the last seconds whose run has no status yet. */
export function awaitStartingRun(parent: string, word: string): void {
  const age = wallMs() - timeOfRunId(word)
  if (!(age >= 0) || isBucketDir(parent)) return
  const until = monotonicMs() + ID_WAIT_MS - age
  while (monotonicMs() < until && !existsSync(join(parent, word, 'status.json'))) sleepSync(READ_OWN_POLL_MS)
}
