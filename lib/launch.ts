/** Entry point of `rankzero/launch`, for launchers that start their own workers. */
export { RankzeroError } from './base/errors.ts'
export { openSession, type Session, type WorkerOptions } from './launch/session.ts'
export type { ProcessExit, SessionOptions, SessionResult, World } from './launch/session-types.ts'
