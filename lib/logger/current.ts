/** For scripts that keep no handle: calls of the open run of this process. None throws. */
import { currentRun } from './init.ts'
import type { Run } from './types.ts'
import { sayLine } from './worker-run.ts'

let told = false

/** As log() of the open run. Without one it says once what to do. */
export const log: Run['log'] = (...given) => {
  const run = currentRun()
  if (run !== null) return run.log(...given)
  if (told) return
  told = true
  sayLine(null,
    'log() was called with no active run, so nothing is recorded. Call it after init() and before end().')
}

/** As end() of the open run, if there is one. */
export const end: Run['end'] = () => currentRun()?.end() ?? Promise.resolve()
