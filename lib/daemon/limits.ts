/** Limits, timeouts and defaults of lib/daemon. */

/**
 * Environment in which agent and aggregator start. V8's young space grows to 48 MB before it is tidied, and
 * malloc keeps what it once had: over an hour of bursts both looked like a leak (64 to 93 MB).
 */
export const DAEMON_MEMORY = 'NODE_OPTIONS=--max-semi-space-size=4 MALLOC_ARENA_MAX=2'
  + ' MALLOC_TRIM_THRESHOLD_=131072 MALLOC_MMAP_THRESHOLD_=131072'
