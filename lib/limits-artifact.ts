/** The numbers of limits.ts for versions of artifacts. Same rules. */
const MiB = 1024 * 1024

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
/** Values of metrics that a version keeps of its run. */
export const ARTIFACT_METRICS_MAX = 1000
/** Newest versions that `status` lists; all are counted. */
export const ARTIFACTS_SHOWN_MAX = 1000
/** Versions and aliases that are named on stderr at exit as not stored; `audit` has the others. */
export const ARTIFACT_PROBLEMS_TOLD_MAX = 5
/** So much of the error of a failed `run.artifact()` is recorded. */
export const ARTIFACT_ERROR_CHARS_MAX = 2000
/** After a registry that could not take a version, the next try comes so much later (ms). */
export const ARTIFACT_RETRY_MS = 5000
/** Who waits for a version looks this often (ms). */
export const ARTIFACT_WAIT_MS = 250
/** What a live run needs of the store is kept for it so long (ms) after its head was last there. */
export const ARTIFACT_LEASE_MS = 24 * 3_600_000
/** Files of up to so many bytes are stored so many at a time: 32 MiB of memory, and one wait for the disk. */
export const [ARTIFACT_SMALL_BYTES, ARTIFACT_SMALL_AT_ONCE] = [MiB / 4, 128] as const
/** A full disk is given this long (ms) before files are tried again. */
export const ARTIFACT_LATER_MS = 30_000
/** Files behind one reference: their list is some 50 MB of JSON, and 250 pages of a bucket. */
export const REFERENCE_FILES_MAX = 250_000
/** A listed file counts as so many bytes read, so that each page of a listing gives a sign of life. */
export const REFERENCE_FILE_BYTES = ARTIFACT_SIGN_BYTES / 512
/** While another run sends the same version to a tracker, a run looks again after this (ms). */
export const RECEIPT_BUSY_MS = 1000
/** A tracker's list of the files of a version may be this long: 100,000 files with their metadata. */
export const ARTIFACT_LISTING_BYTES_MAX = 64 * MiB
/** Before a version is sent, so many of its files are looked for in the store before others have a turn. */
export const ARTIFACT_STATS_AT_ONCE = 500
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
/** The aggregator removes leftovers of snapshots at most this often (ms). */
export const SNAPSHOT_CLEAN_MS = 5000
