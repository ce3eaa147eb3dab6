/** Limits, timeouts and defaults of lib/daemon. */

/**
 * Environment in which agent and aggregator start. V8's young space grows to 48 MB before it is tidied, and
 * malloc keeps what it once had: over an hour of bursts both looked like a leak (64 to 93 MB).
 */
export const DAEMON_MEMORY = 'NODE_OPTIONS=--max-semi-space-size=4 MALLOC_ARENA_MAX=2'
  + ' MALLOC_TRIM_THRESHOLD_=131072 MALLOC_MMAP_THRESHOLD_=131072'
/** An aggregator for several nodes may grow its young space further, which saves a fifth of its CPU … */
export const WIDE_NODE_OPTIONS = '--max-semi-space-size=32'
/** … but not beyond this size (bytes) for at most this many ranks. */
export const [SMALL_YOUNG_BYTES, SMALL_YOUNG_RANKS] = [8 * 2 ** 20, 64]
