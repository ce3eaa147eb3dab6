/** The numbers of limits.ts for assets and histograms. Same rules. */
const KiB = 1024
const MiB = 1024 * KiB

/** Content of one asset: what fits a zip with room for others; above it, a reference. */
export const ASSET_BYTES_MAX = 2 * 1024 * MiB
/** It is read, hashed and sent in pieces of this size. */
export const ASSET_CHUNK_BYTES = MiB
/** A URI, and a type, in UTF-16 units. */
export const ASSET_URI_CHARS_MAX = 8 * KiB
export const ASSET_TYPE_CHARS_MAX = 100
/** Samples a second of a sound that does not say how many: as most recordings have. */
export const SOUND_RATE = 44_100
/** Tags of one call, and of a run. */
export const TAGS_MAX = 1000
/** Newest assets that `status` lists; all are counted. */
export const ASSETS_SHOWN_MAX = 1000
/** Histograms and confusion matrices that `status` lists by name. */
export const COUNTS_SHOWN_MAX = 1000
/**
 * What is known of histograms and matrices that are not whole yet, in characters of JSON: those of a thousand
 * ranks at a hundred steps. Beyond it the first are sent as they are.
 */
export const COUNTS_OPEN_CHARS_MAX = 64 * MiB
/** What is said of one asset beside its content: metadata and names. */
export const ASSET_BATCH_BYTES = MiB
/** One upload may take this long (ms): ASSET_BYTES_MAX at 5 Mbit/s. */
export const ASSET_SEND_MS = 3_600_000
/**
 * Assets whose bytes are not at the head are put aside, and looked for again at the end. Each note of a
 * delivery names them all, so there are so many at most, of so many bytes of JSON; with the next, all wait.
 */
export const [ASSETS_ASIDE_MAX, ASSETS_ASIDE_BYTES_MAX] = [100, 64 * KiB] as const
/** Contents of one archive, all together: zips of 4 GiB need no extensions. */
export const ARCHIVE_CONTENT_BYTES_MAX = 3 * 1024 * MiB
/** … and how many: such a zip counts its files in 16 bits. */
export const ARCHIVE_FILES_MAX = 65_000
/** Bins of a histogram: as many as a chart can show, in a record of less than a kilobyte. */
export const HISTOGRAM_BINS_MAX = 128

// --- artifacts -------------------------------------------------------------------------------------------
/** OCI registries take no larger manifest; above it, an index of manifests. */
export const MANIFEST_BYTES_MAX = 4 * MiB
/** Names of artifacts, aliases and tags, in UTF-16 units. */
export const ARTIFACT_NAME_CHARS_MAX = 255
/**
 * Contents that nothing needs any more stay this long (ms): longer than the longest upload, and than anybody
 * takes to say what he has found there.
 */
export const GC_GRACE_MS = 24 * 3_600_000
/** A temporary file of another container or host counts as abandoned after this long (ms) without a write. */
export const TEMPORARY_IDLE_MS = 24 * 3_600_000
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

// Relations that the code relies on.
if (GC_GRACE_MS <= ASSET_SEND_MS) throw new Error('limits-asset.ts: contents go before they are sent')
