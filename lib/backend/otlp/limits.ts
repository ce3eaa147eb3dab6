/** Limits, timeouts and defaults of lib/backend/otlp. */

const KiB = 1024

/**
 * One call carries so many points, of some 300 bytes each: what vendors take at least is 5 MB, and 0.5 MB
 * when it is compressed.
 */
export const OTLP_BATCH_POINTS = 5000
/** … and so many bytes of what they are made of, for names that are long. */
export const OTLP_BATCH_BYTES = 1024 * KiB
/** Lines of one call: a text of 1 MiB is one of its own. */
export const OTLP_BATCH_LINES = 1000
/** A value waits this long (ms) for others to share its call: seen within 3 s, with a slow server's call. */
export const OTLP_AGE_MS = 1000
/** `doctor` waits so long (ms) for what it asks a server. */
export const OTLP_CHECK_MS = 20_000
/** Values of headers that are shorter (characters) are no keys, and stay in messages. */
export const OTLP_KEY_CHARS_MIN = 6
/** The longest request timeout (ms) that can be configured: a hung request blocks all later ones. */
export const OTLP_TIMEOUT_MS_MAX = 600_000
