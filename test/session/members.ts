/** Members and supervisor events for tests of how a run ends. */
import type { Departure } from '../../lib/record/index.ts'
import type { MemberEnd, Seen } from '../../lib/session/core-ends.ts'

export const member = (rank: number, more: Partial<MemberEnd> = {}): MemberEnd => ({
  rank,
  attempt: 1,
  instance: `i${rank}`,
  host: 'h',
  pid: 100 + rank,
  state: 'ended',
  endRecord: { exit: 0, logged: 10, refused: 0 },
  departure: null,
  endedAt: 1000 + rank,
  lastStep: 9,
  lastTime: 900,
  ...more,
})

export const gone = (departure: Partial<Departure>): Partial<MemberEnd> => ({
  endRecord: null,
  departure: { exit: null, signal: null, cause: 'pidfd', ...departure },
})

export const workerExit = (rank: number, more: object): Seen => ({
  host: 'h',
  at: 1500,
  event: { type: 'worker-exit', rank, pid: 100 + rank, exit: 0, signal: null, stopped: false, ...more },
})

export const commandExit = (exit: number): Seen => ({
  host: 'h',
  at: 2000,
  event: { type: 'command-exit', exit, signal: null },
})
