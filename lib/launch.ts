/** Entry point of `rankzero/launch`, for launchers that start their own workers. */
import { startSession, type Session } from './launch/launcher-api/session.ts'
import type { SessionOptions } from './launch/launcher-api/session-types.ts'

export { RankzeroError } from './base/errors.ts'
export type { Session } from './launch/launcher-api/session.ts'
export type {
  ProcessExit,
  RunOptions,
  RunResult,
  SessionOptions,
  SessionResult,
  WorkerFailure,
  WorkerOptions,
  World,
} from './launch/launcher-api/session-types.ts'

/**
 * Opens a run and takes the lock on its key. It changes neither signal handlers nor `process.env`.
 * @param options The size of the job, and the settings of `rankzero run`.
 * @throws RankzeroError `COLLISION` if another job holds the key, `USAGE` for a wrong option, or `TIMEOUT` if
 *   the head node has opened no session within 5 minutes.
 */
export function openSession(options: SessionOptions = {}): Promise<Session> {
  return startSession(options, async function* (dir, wanted) {
    const { read } = await import('./read.ts')
    yield* read(dir).follow(wanted)
  })
}
