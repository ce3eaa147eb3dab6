/** Entry point of `rankzero/launch`, for launchers that start their own workers. */
export { RankzeroError } from './base/errors.ts'
export { openSession, type Session } from './launch/launcher-api/session.ts'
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
