/** Limits, timeouts and defaults of lib/s3. */

const MiB = 1024 * 1024
const MINUTE = 60_000

/** S3 documents occasional 500 and 503 answers, so a call is made this often before it counts as failed. */
export const S3_TRIES = 5
/** The pause (ms) before the second try is between this and twice this. It doubles with each further try. */
export const S3_RETRY_MS = 200
/** A page of a listing has 1,000 keys of at most 1,024 bytes, and each byte may be escaped. */
export const S3_PAGE_BYTES_MAX = 8 * MiB
/** Credentials without an expiry are read again after this time (ms), because files are replaced in a run. */
export const S3_CREDENTIALS_MS = 5 * MINUTE
/** Others are renewed when half of their time is left, but not more often than this (ms). */
export const S3_RENEW_MIN_MS = 1000
/** So many objects are transferred at once, and so many parts of each. */
export const [S3_OBJECTS_AT_ONCE, S3_PARTS_AT_ONCE] = [8, 4] as const
/** For small objects, latency matters more than bandwidth. */
export const S3_SMALL_AT_ONCE = 32
/** Some servers copy all parts to join them. They are given time for so many bytes per ms (10 MB/s). */
export const S3_JOIN_RATE_MIN = 10_000
/** While a server joins parts, progress is reported this often (ms). */
export const S3_JOIN_REPORT_MS = 1000
/** The same while sent bytes may still be in buffers. */
export const S3_DRAIN_REPORT_MS = 1000
/** An upload that waits for the lock of gc looks again after this time (ms). */
export const S3_LOCK_POLL_MS = 3000
/** The records of one batch of assets, and a manifest that is still merged with the next, have this size. */
export const S3_ASSETS_BYTES = MiB
