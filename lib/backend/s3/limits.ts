/** Limits, timeouts and defaults of lib/backend/s3. */

/** Each batch of assets rewrites the index, so an asset waits this long (ms) for up to so many others. */
export const [S3_ASSETS_WAIT_MS, S3_ASSETS_MAX] = [10_000, 500] as const
