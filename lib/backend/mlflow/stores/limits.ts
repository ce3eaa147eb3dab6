/** Limits and timeouts of uploads to a run's artifact root. */

const MiB = 1024 * 1024

/** A server copies an upload to its own store before it responds, at this rate (bytes per ms) or faster. */
export const STORE_COPY_RATE_MIN = 1000
/** Besides, a file of some megabytes gets as long (ms) as MLflow's client gives every request. */
export const STORE_RESPONSE_MS = 120_000
/** No wait is longer than this (ms), which is also within the range of a timer. */
export const STORE_WAIT_MS_MAX = 24 * 3_600_000
/** Bytes of one part of a presigned upload, as in MLflow's client, and the number of parts that S3 allows. */
export const STORE_PART_BYTES = 10 * MiB
export const STORE_PARTS_MAX = 10_000
/** Bytes of the response that lists the URLs of all parts, which have up to 2 KB each. */
export const STORE_URLS_BYTES_MAX = 32 * MiB
/** S3 accepts this many bytes in one PUT. */
export const STORE_PUT_BYTES_MAX = 5 * 1024 * MiB
