/** Limits, timeouts and defaults of lib/backend. */

const KiB = 1024
const MiB = 1024 * 1024

/** While another run sends the same version to a tracker, a run looks again after this (ms). */
export const RECEIPT_BUSY_MS = 1000
/** Before a version is sent, so many of its files are looked for in the store before others have a turn. */
export const ARTIFACT_STATS_AT_ONCE = 500
/**
 * Assets whose bytes are not at the head are put aside, and looked for again at the end. Each note of a
 * delivery names them all, so there are so many at most, of so many bytes of JSON; with the next, all wait.
 */
export const [ASSETS_ASIDE_MAX, ASSETS_ASIDE_BYTES_MAX] = [100, 64 * KiB] as const
/** Part of a limit that may be spent at once; the rest comes evenly. A burst of a job that starts fits. */
export const BUDGET_BURST = 0.25
/** The last window is shown in so many slices: what is said of it is off by one of them. */
export const BUDGET_SLICES = 20
/** A row waits this long (ms) for others to share its batch: what people see is seconds old at most. */
export const OUTBOX_AGE_MS = 1000
/** Of backend jsonl: some hundred KB per fsync. */
export const JSONL_BATCH_ROWS = 2048
export const JSONL_BATCH_BYTES = MiB
/** Largest event of backend webhook (bytes). */
export const WEBHOOK_BODY_BYTES_MAX = MiB
/** Fields of one protobuf message, and elements of one tensor. Each takes far more memory than its bytes. */
export const PROTO_FIELDS_MAX = 1_000_000
/** Pause (ms) after a failed send, doubling between the bounds, jittered. */
export const OUTBOX_RETRY_MS_MIN = 500
export const OUTBOX_RETRY_MS_MAX = 60_000
/** A key or an address that is refused is tried once more after this (ms), and then as seldom as it says. */
export const OUTBOX_AGAIN_MS = 3000
/** A server that asks for a longer pause (ms) is asked again after this: its clock or ours may be wrong. */
export const OUTBOX_RETRY_AFTER_MS_MAX = 3_600_000
/** An upload that takes less than this (ms) is never interrupted for a newer version. */
export const OVERTAKE_AFTER_MS = 1000
