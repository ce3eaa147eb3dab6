/** Limits, timeouts and defaults of lib/backend/kafka. */

const KiB = 1024

/** One send takes so many entries, and so many bytes before they are packed: a topic usually takes 1 MB. */
export const KAFKA_BATCH_ENTRIES = 4096
export const KAFKA_BATCH_BYTES = 768 * KiB
/** An entry waits this long (ms) for others to share its send. */
export const KAFKA_AGE_MS = 500
/** A connection, an answer (ms); so many tries of one call: the outbox goes on trying by itself. */
export const [KAFKA_CONNECT_MS, KAFKA_ANSWER_MS, KAFKA_TRIES] = [5000, 10_000, 3] as const
/** `doctor` waits so long (ms) for all that it asks a broker. */
export const KAFKA_CHECK_MS = 20_000
/** A relay that was killed is forgotten by the brokers after this (ms), and the next one can begin. */
export const RELAY_SESSION_MS = 10_000
/** It tells the brokers how far the ledgers are, looks for what has ended, and for room (ms). */
export const [RELAY_COMMIT_MS, RELAY_LOOK_MS, RELAY_ROOM_MS] = [1000, 1000, 20] as const
