/** Limits of the wait at the exit of a trainer that has no supervisor. */

/** A failed rank waits this long (ms) for live ranks: they may be blocked in a collective until it exits. */
export const EXIT_FAILED_GRACE_MS = 2000
/** While a trainer waits, an agent asks an aggregator on another node this often (ms) about the run. */
export const EXIT_REMOTE_POLL_MS = 200
/** A process waits for the final status of this many of its newest runs; each costs a file descriptor. */
export const EXIT_RUNS_MAX = 64
/** A trainer that has to report an artifact is released this long (ms) before its exit timeout, at most. */
export const EXIT_REPORT_MS = 1000
