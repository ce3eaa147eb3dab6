/** Limits, timeouts and defaults of lib/relay. */

const MiB = 1024 * 1024

/** What a relay has read and no ledger has yet (bytes, messages): beyond it, the rest waits in the topic. */
export const [RELAY_BYTES_MAX, RELAY_ITEMS_MAX] = [16 * MiB, 50_000] as const
/** A head hears this often (ms) who still lives … */
export const RELAY_BEAT_MS = 2000
/** … of so many instances at once; so many are introduced at once. */
export const [RELAY_BEATS_MAX, RELAY_HELLOS_MAX] = [2048, 1024] as const
/** … and that time has gone on, when it has by so much (ms). */
export const RELAY_TIME_MS = 100
/** Pause (ms) before a head that went, or that could not be started, is looked for again. */
export const RELAY_AGAIN_MS = 500
