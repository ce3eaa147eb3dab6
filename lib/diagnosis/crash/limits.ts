/** Limits and timeouts of the crash detector. */

/** A death is reported at most this long (ms) after it happened: one look of the agent and one heartbeat. */
export const DEATH_LAG_MS = 2000
/** While ranks still run, a failure is named after this time (ms), so that an earlier one can arrive. */
export const SETTLE_MS = 2500
/** Without a culprit, or with a silent node, the wait lasts this long (ms): torchrun kills after 30 s. */
export const ORIGIN_WAIT_MS = 35_000
/** Failures without a probe belong to one attempt unless they are further apart than this (ms). */
export const ATTEMPT_GAP_MS = 60_000
/** Characters of an exception's message in the message of a finding. The traceback has the rest. */
export const ERROR_CHARS_MAX = 200
/** An abort within this part of the group's timeout after the last step is no timeout. A host runs ahead. */
export const TIMEOUT_SHARE_MAX = 0.5
