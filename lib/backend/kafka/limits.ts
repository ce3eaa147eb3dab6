/** Limits, timeouts and defaults of lib/backend/kafka. */

const KiB = 1024
const MiB = 1024 * KiB

/** One send takes so many entries, and so many bytes before they are packed: a topic usually takes 1 MB. */
export const KAFKA_BATCH_ENTRIES = 4096
export const KAFKA_BATCH_BYTES = 768 * KiB
/** An entry waits this long (ms) for others to share its send. */
export const KAFKA_AGE_MS = 500
/** A connection, an answer (ms); so many tries of one call: the outbox goes on trying by itself. */
export const [KAFKA_CONNECT_MS, KAFKA_ANSWER_MS, KAFKA_TRIES] = [5000, 10_000, 3] as const
/** The pause (ms) between those tries. */
export const KAFKA_RETRY_MS = 200
/** One call with all its tries (ms). Below OUTBOX_SEND_MS, so that the outbox learns why a send failed. */
export const KAFKA_CALL_MS = 20_000
/** A login is renewed within this time (ms). Node fires a timer beyond 24 days at once. */
export const KAFKA_SESSION_MS_MAX = 24 * 3_600_000
/** max.message.bytes to request for a new topic: twice the largest frame, then Confluent Cloud's cap. */
export const KAFKA_MESSAGE_BYTES = [16 * MiB, 8 * MiB] as const
/** Compressed bytes per fetch, which the relay holds in memory. A larger batch still arrives whole. */
export const RELAY_FETCH_BYTES = MiB
/** A broker holds an empty fetch this long (ms), which is below KAFKA_ANSWER_MS. Data ends the wait. */
export const RELAY_FETCH_MS = 3000
/** A relay looks for new partitions this often (ms). */
export const RELAY_METADATA_MS = 30_000
/** The pause (ms) before a relay reconnects, doubling from the first to the second. */
export const [RELAY_RETRY_MS_MIN, RELAY_RETRY_MS_MAX] = [500, 8000] as const
/** It tells the brokers how far the ledgers are, looks for what has ended, and for room (ms). */
export const [RELAY_COMMIT_MS, RELAY_LOOK_MS, RELAY_ROOM_MS] = [1000, 1000, 20] as const
