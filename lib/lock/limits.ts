/** Limits, timeouts and defaults of lib/lock. */

/** The holder of a key rewrites its particulars this often (ms). */
export const HOLDER_BEAT_MS = 1000
/**
 * A key without an end mark may be taken after this (ms) without a beat: sooner by what the clock of the
 * taker's node is ahead of the holder's.
 */
export const KEY_FREE_MS = 10_000
export const LOCK_POLL_MS = 250
/** Lock files in /tmp get a new time this often (ms): cleaners remove what is some days old. */
export const LOCK_FILES_TOUCH_MS = 6 * 3_600_000
/**
 * A lease lives so long (ms) after its last beat: as long as a key rests that nobody has ended. etcd counts
 * in whole seconds, and needs 1-2 s to elect another leader.
 */
export const LEASE_MS = KEY_FREE_MS
/** Of a lease: between two beats, and how long one call may take. */
export const LEASE_BEAT_PART = 1 / 5
/** … and how long before its end its holder stops: what it has sent by then arrives, or is given up. */
export const LEASE_SPARE_PART = 1 / 5
/** After a beat that failed at once (ms): another server may answer. */
export const LEASE_AGAIN_MS = 250
/** A run waits so long (ms) for lock servers before it begins without them: an election, and some more. */
export const LOCK_SERVERS_MS = 6000
/** `rankzero stacks` looks for the answer this often (ms) … */
export const STACKS_POLL_MS = 100
/** … for this long (ms): what the aggregator gives the ranks of a large job, plus its own polling. */
export const STACKS_TIMEOUT_MS = 15_000
/** The largest answer (bytes) that is read: 4,096 ranks with 100 frames each fit. */
export const STACKS_BYTES_MAX = 64 * 1024 * 1024
