/** Limits, timeouts and defaults of lib/query. */

const MiB = 1024 * 1024

/** Records that an export holds in memory at once; above it the ledger is read several times. */
export const EXPORT_BYTES_MAX = 256 * MiB
/** A large metric is read in step windows of this share of that, which keeps garbage and merging small. */
export const WINDOW_BYTES_SHARE = 1 / 16
/** Windows are used only if at most this share of the ledger's entries follows the last segment. */
export const WINDOW_TAIL_SHARE_MAX = 1 / 16
/** Values of metrics that a version keeps of its run. */
export const ARTIFACT_METRICS_MAX = 1000
/** Each message says what its records are of, up to so many names. */
export const KAFKA_NAMES_MAX = 1000
/** A layout is compared with those of this many processes, the first of the run, to share their names. */
export const SHARED_LAYOUT_PROBES = 16
/**
 * Rows of a metric that closed together get times of their own, a ms apart: ahead of the clock by so much
 * (ms) at most, which only a run with more than a thousand steps each second comes to.
 */
export const ROW_TIME_AHEAD_MS = 60_000
/**
 * System metrics of a node go to backends this often (s), or, of more nodes, so seldom that all of them
 * together cost the same; and by this part of the age of the run: 15,000 times in a year.
 */
export const SYSTEM_TOLD_S = 30
export const SYSTEM_TOLD_GROWTH = 1 / 2000
/** Memory for records while last and best values are recomputed; it is taken from a running aggregator. */
export const SUMMARY_BYTES_MAX = 32 * 1024 * 1024
/** Rows that are reduced between two chances to pause: some milliseconds at 1,024 ranks. */
export const SUMMARY_SLICE_ROWS = 256
/** Rows that are reduced at a time to choose samples: about 0.5 MB of columns. */
export const SAMPLE_SLICE_ROWS = 4096
/** Families whose plans are kept during an export: metrics of a few take turns, by name. */
export const PLANS_KEPT = 16
/** Memory for the records behind an overview, bytes. More are read in several parts. */
export const OVERVIEW_BYTES_MAX = 128 * MiB
/** Rows that are merged into buckets at a time, so that they stay in the CPU cache. */
export const OVERVIEW_SLICE_ROWS = 2048
/** Changed ranges of a family that are read separately. Closer ones are joined, since each costs a read. */
export const CHANGED_RANGES_MAX = 8
/** Ledger entries whose steps are indexed together. */
export const TAIL_BLOCK_ENTRIES = 128
/** The newest batches are indexed one by one, so that a live reader decodes only those with its steps. */
export const TAIL_SINGLE_BATCHES = 128
/** Newest values of an x axis kept for the row stream, besides those that open rows need (16 bytes each). */
export const AXIS_VALUES_KEPT = 4096
/** The ledger is read from this long (ms) before a state was taken: ranks ahead and clock errors are less. */
export const STATE_MARGIN_MS = 60_000
/** The calls of an earlier attempt that are read to find the metrics of its training step. */
export const TAIL_CALLS_MAX = 200_000
/** A reader reports an unusable snapshot of at least this many entries. Fewer are replayed quickly. */
export const REPLAY_TOLD_ENTRIES = 8192

/** Ranges of steps that the line about a rewind lists. */
export const RANGES_TOLD_MAX = 4

/** A run whose status.json is younger than this is taken to be written by its aggregator. */
export const STATUS_LIVE_MS = 30_000
/** A longer span of the step index (entries) is read from segments, not from the ledger. */
export const STEP_SPAN_ENTRIES_MAX = 8192
/** An edit waits this long (ms) for other edits of the same run, each of which syncs one small file. */
export const EDIT_LOCK_MS = 15_000
/** Rows that `follow()` holds at a time, as objects of about 0.5 kB each. */
export const FOLLOW_ROWS = 32_768
/** Separate ranges of steps that it reads for one metric. Each takes a pass over the newest entries. */
export const FOLLOW_RANGES_MAX = 4
/** Launches in the `replacements` of a status. Each takes a paragraph, and a loop can cause hundreds. */
export const REPLACEMENTS_SHOWN_MAX = 3
/** Records (bytes) in one reading that counts overwritten values. The aggregator sorts them in one slice. */
export const OVERWRITES_BYTES_MAX = 16 * 1024 * 1024
/** Derived rows in one ledger entry: about 2 MB. A fork's history may need several. */
export const RATE_BATCH_ROWS = 50_000
