/**
 * Room lock: who may be the agent, who the aggregator, and who holds an experiment key.
 *
 * In: names, the lock directory (`RANKZERO_LOCK_DIR`), lock servers (`RANKZERO_LOCK_SERVERS`). Out:
 * elections, meeting files, key locks.
 * Invariants: a lock is a kernel lock inside a SQLite file (ledger/lockdb.ts), freed with its process; the
 * file beside it only tells people and candidates who holds it, and is never trusted as the lock. A key's
 * term never falls.
 * Hosts that do not share the lock directory know of each other's keys by lock servers alone: a key is then
 * held in both places, and backends are called only while its lease surely lives (lease.ts).
 */
export { elect, headLockName, isElected, type Election } from './election.ts'
export { acquireKey, collision, type Holder, type KeyHold, type KeyRequest } from './key.ts'
export type { Etcd, LockServersOptions } from './etcd.ts'
export {
  fencePath, meetingPath, meetingSecretPath, readBegun, readMeeting, readShared, removeMeeting,
  removeShared, sharedPath, writeBegun, writeMeeting, writeMoved, writeShared, type Begun,
} from './meeting.ts'
