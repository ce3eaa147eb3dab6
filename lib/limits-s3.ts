/** The numbers of limits.ts for S3. Same rules. */
const MiB = 1024 * 1024
const MINUTE = 60_000

/** S3 documents occasional 500 and 503 answers, so a call is made this often before it counts as failed. */
export const S3_TRIES = 3
/** The pause (ms) before the second try. It doubles with each further try. */
export const S3_RETRY_MS = 200
/** A page of a listing has 1,000 keys of at most 1,024 bytes, and each byte may be escaped. */
export const S3_PAGE_BYTES_MAX = 8 * MiB
/** Credentials are read again after this time (ms), because temporary ones are replaced while a job runs. */
export const S3_CREDENTIALS_MS = 5 * MINUTE
