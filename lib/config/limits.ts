/** Limits, timeouts and defaults of lib/config. */

const MINUTE = 60_000

/** Default of the setting systemMetrics (ms), and the least: steps are whole seconds. */
export const SYSTEM_INTERVAL_MS = 10_000
export const SYSTEM_INTERVAL_MS_MIN = 1000
/** Defaults of the settings cometCalls …: what the vendor allows one API key, and one user. */
export const COMET_CALLS = { max: 15_000, windowMs: 60 * MINUTE }
export const COMET_METRICS = { max: 12_000, windowMs: MINUTE }
export const COMET_PARAMETERS = { max: 10_000, windowMs: MINUTE }
export const COMET_OUTPUT = { max: 12_000, windowMs: MINUTE }
export const COMET_OTHER = { max: 8_000, windowMs: MINUTE }
/** Largest configuration, of a file or the central one, and its signature (bytes): some settings as JSON. */
export const CONFIG_BYTES_MAX = 1024 * 1024
export const CONFIG_SIGNATURE_BYTES_MAX = 4096
/** The server of the central configuration must answer within this (ms): before COMMAND starts. */
export const CONFIG_FETCH_MS = 5000
/**
 * A key: largest (bytes), and how long (ms) a command may take to tell it: a vault asks others, and a starter
 * waits DAEMON_READY_MS in all.
 */
export const KEY_BYTES_MAX = 16 * 1024
export const KEY_COMMAND_MS = 10_000
