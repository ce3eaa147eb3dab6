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
/** Larger files go in parts of this size. Parts grow where a file would need more than S3 allows. */
export const [S3_PART_BYTES, S3_PARTS_MAX] = [16 * MiB, 10_000] as const
/**
 * Parts also grow, up to this size, so that a file has only so many. The Versity gateway lists them in one
 * extended attribute, for which ext4 has 4 KiB. Parts are streamed, so their size costs no memory.
 */
export const [S3_PART_BYTES_GROWN, S3_PARTS_WANTED] = [1024 * MiB, 200] as const
/** So many objects are transferred at once, and so many parts of each. */
export const [S3_OBJECTS_AT_ONCE, S3_PARTS_AT_ONCE] = [8, 4] as const
/** Files are read in pieces of this size. Each transfer holds a few of them. */
export const S3_CHUNK_BYTES = MiB / 4
/** Some servers copy all parts to join them. They are given time for so many bytes per ms (10 MB/s). */
export const S3_JOIN_RATE_MIN = 10_000
/** While a server joins parts, progress is reported this often (ms). */
export const S3_JOIN_REPORT_MS = 1000
/** From so many blobs on, a listing tells faster than a HEAD for each which of them are there. */
export const S3_LIST_FROM_BLOBS = 200
/** Listing so many objects costs about as much as one HEAD. A longer listing is given up. */
export const S3_LISTED_PER_HEAD = 50
/** The index of a bucket is read as a whole. This size holds some 100,000 versions. */
export const S3_INDEX_BYTES_MAX = 64 * MiB
/** A change of the index is tried this often while other writers come first. */
export const S3_INDEX_TRIES = 50
/** gc deletes for this time (ms) after it has written its lock into the index, and then renews the lock. */
export const S3_SWEEP_MS = MINUTE
/** The lock lasts this long (ms), so that a delayed DELETE still arrives before it ends. */
export const S3_LOCK_MS = 5 * MINUTE
/** An upload that waits for the lock of gc looks again after this time (ms). */
export const S3_LOCK_POLL_MS = 3000
/** So many unneeded blobs are noted at a time, with 81 bytes each. A later gc notes the others. */
export const S3_UNNEEDED_MAX = 800_000
/** gc aborts multipart uploads that began longer ago (ms). Younger ones may be resumed. */
export const S3_UPLOAD_KEEP_MS = 7 * 24 * 60 * MINUTE
/** Each batch of assets rewrites the index, so an asset waits this long (ms) for up to so many others. */
export const [S3_ASSETS_WAIT_MS, S3_ASSETS_MAX] = [10_000, 500] as const
/** The records of one batch of assets, and a manifest that is still merged with the next, have this size. */
export const S3_ASSETS_BYTES = MiB
