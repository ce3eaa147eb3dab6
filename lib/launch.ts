/** Entry point of `rankzero/launch`, for launchers that start their own workers. */
import { startSession, type Session } from './launch/launcher-api/session.ts'
import type { SessionOptions } from './launch/launcher-api/session-types.ts'

export { RankzeroError } from './base/errors.ts'
export type { Session } from './launch/launcher-api/session.ts'
export type {
  Pending,
  ProcessExit,
  RunOptions,
  RunResult,
  SessionEvent,
  SessionFollowOptions,
  SessionOptions,
  SessionResult,
  SessionRun,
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
  return startSession(options, {
    async *one(dir, wanted) {
      const { read } = await import('./read.ts')
      const reader = read(dir)
      for await (const event of reader.follow(wanted)) yield { ...event, run: reader.id }
    },
    async *all(list, wanted) {
      const { followRuns } = await import('./reader/follow-runs.ts')
      yield* followRuns(list, wanted, (what) => process.emitWarning(`rankzero: damaged: ${what}`))
    },
  })
}
