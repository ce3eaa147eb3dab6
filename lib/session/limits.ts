/** Limits, timeouts and defaults of lib/session. */

/**
 * Who takes a run over from another node, or for `sync`, closes the members that nobody speaks for after this
 * (ms): an agent that lives says HELLO within 12 s (PEER_SILENT_MS + CONNECT_MS + RECONNECT_MS_MAX +
 * CLOCK_ASK_MS).
 */
export const NODE_LOST_MS = 15_000
/**
 * Failures seen within this time (ms) of each other may have happened in another order: agents look every 250
 * ms, and launchers stop the others at once.
 */
export const FAILURES_TOGETHER_MS = 1000
/** A failure may be timed this much (ms) later than those that it caused: a look and a heartbeat. */
export const FAILURE_SEEN_LATE_MS = 2000
/**
 * The rank that broke a collective may be reported this long (ms) after the ranks that lost it: it is still
 * cleaning up, and torchrun waits 30 s before it kills.
 */
export const CULPRIT_WAIT_MS = 35_000
/** All instances ended and nobody new for this long (ms): an unsupervised run drains. */
export const RUN_LINGER_MS = 750
/**
 * … and this long where nobody can be new: agents must hear that their last records are safe, or they start
 * another aggregator.
 */
export const ACK_LINGER_MS = 100
/** One ID per rank of a large job. Each is in status.json, and takes two requests in a bucket. */
export const ALIASES_MAX = 4096
