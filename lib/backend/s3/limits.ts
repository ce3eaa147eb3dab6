/** Limits, timeouts and defaults of lib/backend/s3. */

/** Each batch of assets rewrites the index, so an asset waits this long (ms) for up to so many others. */
export const [S3_ASSETS_WAIT_MS, S3_ASSETS_MAX] = [10_000, 500] as const
/** Media files in one batch. With more, each batch would list the bucket. */
export const MEDIA_AT_ONCE = 192
/** Media of another node are waited for until they are this old (ms), and looked for this often. */
export const [OTHER_NODE_MS, OTHER_NODE_POLL_MS] = [5000, 1000]
/** Of the pending files of other machines, each batch checks the newest, and an error names a few. */
export const [PENDING_RECHECKED, PENDING_NAMED_MAX] = [4, 5]
/** Each change rewrites the whole index, so up to this many versions of this total size share one. */
export const [VERSIONS_AT_ONCE, VERSIONS_AT_ONCE_BYTES] = [200, 4 * 1024 * 1024]
