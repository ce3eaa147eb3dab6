/** `run.shouldStop()`. `_logger/stopping.py` is the Python side. */
import { closeSync, constants, openSync } from 'node:fs'
import { messageOf } from '../base/errors.ts'
import { say } from '../base/terminal.ts'
import { isStopRequested, markStoppable } from '../journal/stop-marks.ts'
import type { Recorder } from './recorder.ts'
import type { Run } from './types.ts'

const NO_COLLECTIVE =
  'shouldStop() returns false, because the ranks have no way to agree. Pass a function that returns ' +
  'whether its argument is true on any rank'

/** A run that records nothing still takes part in the collective. */
export const withoutRequest: Run['shouldStop'] = async (agree) => {
  if (!(await agree?.(false))) return false
  tellLauncher()
  return true
}

let hasTold = false

/** Creates the file that `session.run()` looks for, in launch/launcher-api/session-launch.ts. */
function tellLauncher(): void {
  const path = process.env['RANKZERO_STOPPED_FILE']
  if (!path || hasTold) return
  hasTold = true
  try {
    closeSync(openSync(path, constants.O_WRONLY | constants.O_CREAT | constants.O_NOFOLLOW, 0o600))
  } catch (error) {
    say(`the launcher may treat this training as complete. Make the directory writable: ${messageOf(error)}`)
  }
}

/** @param journal Returns its path, or null once the run has ended. */
export function shouldStopOf(
  recorder: Recorder,
  journal: () => string | null,
  worldSize: number,
): Run['shouldStop'] {
  let [isAnnounced, hasStopped] = [false, false]
  return async (agree) => {
    if (agree === undefined && worldSize > 1) {
      if (!hasStopped) recorder.refusals.warn(NO_COLLECTIVE)
      return hasStopped
    }
    const path = journal()
    if (path && !isAnnounced) {
      isAnnounced = true
      recorder.event(() => ({ type: 'stoppable' }))
      markStoppable(path)
    }
    const own = hasStopped || (path !== null && isStopRequested(path))
    if (!(agree === undefined ? own : await agree(own))) return false
    if (!hasStopped && journal() !== null) recorder.event((step) => ({ type: 'stopped', step }))
    tellLauncher()
    return (hasStopped = true)
  }
}
