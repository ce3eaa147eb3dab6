/** Limits, timeouts and defaults of lib/artifact. */

const MiB = 1024 * 1024
const MINUTE = 60_000

/** A file changed after it was logged if it is newer by this (ms): the kernel stamps files by its tick … */
export const ARTIFACT_TICK_MS = 20
/** … and a server of files by a clock of its own, which may be this far (ms) from ours. */
export const ARTIFACT_SERVER_CLOCK_MS = 2000
/** While a large file is read, a sign of life comes each so many bytes: some seconds of a slow disk … */
export const ARTIFACT_SIGN_BYTES = 64 * MiB
/** … and an end waits no longer (ms) for who gives none. */
export const ARTIFACT_SILENCE_MS = 60_000
/** Files whose digests are remembered, so that unchanged ones are not read again: some 40 MB of memory. */
export const ARTIFACT_KNOWN_MAX = 200_000
/** Newest versions that `status` lists; all are counted. */
export const ARTIFACTS_SHOWN_MAX = 1000
/** Who waits for a version looks this often (ms). */
export const ARTIFACT_WAIT_MS = 250
/** Files of up to so many bytes are stored so many at a time: 32 MiB of memory, and one wait for the disk. */
export const [ARTIFACT_SMALL_BYTES, ARTIFACT_SMALL_AT_ONCE] = [MiB / 4, 128] as const
/** Files behind one reference: their list is some 50 MB of JSON, and 250 pages of a bucket. */
export const REFERENCE_FILES_MAX = 250_000
/** A listed file counts as so many bytes read, so that each page of a listing gives a sign of life. */
export const REFERENCE_FILE_BYTES = ARTIFACT_SIGN_BYTES / 512
/** A tracker's list of the files of a version may be this long: 100,000 files with their metadata. */
export const ARTIFACT_LISTING_BYTES_MAX = 64 * MiB
/** Directory entries left out of a version that are recorded by name; all are counted. */
export const ARTIFACT_SKIPPED_MAX = 50
/** Changed files in one rank's part that may be other ranks' shards. Their names must fit in a record. */
export const ARTIFACT_UNSETTLED_MAX = 1024
/** A snapshot leaves as much disk space free as it takes, up to this many bytes. */
export const SNAPSHOT_RESERVE_BYTES = 1024 * MiB
/** Free space is checked again after this many copied bytes, since other ranks copy at the same time. */
export const SNAPSHOT_CHECK_BYTES = 8 * MiB
/** A rank that waits for another rank's copy checks this often (ms). */
export const SNAPSHOT_POLL_MS = 5
/** It makes its own copy when the other has not grown for this long (ms). */
export const SNAPSHOT_STALL_MS = 10_000
/** A rank that logs a file this long (ms) after another rank's copy was stored still shares that copy. */
export const SNAPSHOT_DIGEST_MS = 600_000
/** Largest inventory that the record carries when the disk is full: a quarter of a record. */
export const SNAPSHOT_INLINE_BYTES_MAX = MiB / 4
/** Content of one asset: what fits a zip with room for others; above it, a reference. */
export const ASSET_BYTES_MAX = 2 * 1024 * MiB
/** It is read, hashed and sent in pieces of this size. */
export const ASSET_CHUNK_BYTES = MiB
/** Tags of one call, and of a run. */
export const TAGS_MAX = 1000
/**
 * What is known of histograms and matrices that are not whole yet, in characters of JSON: those of a thousand
 * ranks at a hundred steps. Beyond it the first are sent as they are.
 */
export const COUNTS_OPEN_CHARS_MAX = 64 * MiB
/** What is said of one asset beside its content: metadata and names. */
export const ASSET_BATCH_BYTES = MiB
/** One upload may take this long (ms): ASSET_BYTES_MAX at 5 Mbit/s. */
export const ASSET_SEND_MS = 3_600_000
/** OCI registries take no larger manifest; above it, an index of manifests. */
export const MANIFEST_BYTES_MAX = 4 * MiB
/** Names of artifacts, aliases and tags, in UTF-16 units. */
export const ARTIFACT_NAME_CHARS_MAX = 255
/**
 * Contents that nothing needs any more stay this long (ms): longer than the longest upload, and than anybody
 * takes to say what he has found there.
 */
export const GC_GRACE_MS = 24 * 3_600_000
/** Stored content is hashed before each reuse. From this size on, a stamp remembers the result … */
export const STAMP_FROM_BYTES = 8 * MiB
/** … for this long (ms), since a failing disk changes bytes without changing file times … */
export const STAMP_VALID_MS = 24 * 3_600_000
/** … unless the file is younger than this (ms): file times can be too coarse to show a further write. */
export const STAMP_SETTLED_MS = 2000
/** Contents that are removed at once: others wait so long for the registry. */
export const GC_BATCH = 1000
/** A statement on the registry waits this long (ms) for others: a version of 100,000 files takes 2 s. */
export const REGISTRY_BUSY_MS = 10_000
/** … and looks again after a random pause up to this (ms). */
export const REGISTRY_TRY_PAUSE_MS = 10
/** The view of versions for other tools is written at most this often (ms), and for this part of the time. */
export const [PUBLISH_REST_MS, PUBLISH_PART_MAX] = [1000, 0.02] as const
/** Larger files go in parts of this size. Parts grow where a file would need more than S3 allows. */
export const [S3_PART_BYTES, S3_PARTS_MAX] = [16 * MiB, 10_000] as const
/**
 * Parts also grow, up to this size, so that a file has only so many. The Versity gateway lists them in one
 * extended attribute, for which ext4 has 4 KiB. Parts are streamed, so their size costs no memory.
 */
export const [S3_PART_BYTES_GROWN, S3_PARTS_WANTED] = [1024 * MiB, 200] as const
/** Files are read in pieces of this size. Each transfer holds a few of them. */
export const S3_CHUNK_BYTES = MiB / 4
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
/** So many unneeded blobs are noted at a time, with 81 bytes each. A later gc notes the others. */
export const S3_UNNEEDED_MAX = 800_000
/** gc aborts multipart uploads that began longer ago (ms). Younger ones may be resumed. */
export const S3_UPLOAD_KEEP_MS = 7 * 24 * 60 * MINUTE
/** Hex digits of the hash that keeps names apart when they are reduced to the characters that OCI allows. */
export const OCI_NAME_HASH_CHARS = 8
/** `wait()` and `use()` give up after this time (ms) without progress, and look for an answer this often. */
export const ANSWER_SILENCE_MS = 60_000
export const ANSWER_POLL_MS = 50
/** After this time (ms) without an aggregator, `use()` goes on alone if the store leaves no doubt. */
export const AGGREGATOR_ABSENT_MS = 10_000
/** What a live run needs of the store is kept for it so long (ms) after its head was last there. */
export const ARTIFACT_LEASE_MS = 24 * 3_600_000
