/** For scripts that keep no handle: calls of the open run of this process. None throws. */
import { currentRun } from './init.ts'
import type { Run } from './types.ts'
import { sayLine } from './worker-run.ts'

let told = false

/** Calls `log()` on the open run, with the same arguments. If none is open, warns once and logs nothing. */
export const log: Run['log'] = (...given) => {
  const run = currentRun()
  if (run !== null) return run.log(...given)
  if (told) return
  told = true
  sayLine(null,
    'log() was called with no active run, so nothing is recorded. Call it after init() and before end().')
}

/** Calls `end()` on the open run, if there is one. */
export const end: Run['end'] = () => currentRun()?.end() ?? Promise.resolve()
