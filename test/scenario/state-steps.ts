import { readFileSync } from 'node:fs'
import { join } from 'node:path'

/** A job has a list of commands for each rank. `fork` and `new` must come first. */
export const CASES = JSON.parse(readFileSync(join(import.meta.dirname, 'state-steps.json'), 'utf8')) as {
  name: string
  jobs: string[][]
  /** Of `loss`. */
  curve: string
  /** The aggregator has to move calls, which the ledger in memory does not do. */
  needsMatching?: boolean
}[]
