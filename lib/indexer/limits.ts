/** Limits of lib/indexer. */

/** A pass covers at most this many ledger entries, which bounds what a recovery or a read must replay. */
export const PASS_ENTRIES = 16_384
/** A pass also ends after this many bytes of batches. */
export const PASS_BYTES = 8 * 1024 * 1024
/** Both grow by as much again for each so many processes or metrics, since a pass does work for each. */
export const [PASS_PROCESSES, PASS_METRICS] = [512, 8192]
/** They grow at most by this factor, which is reached at 16,384 ranks. */
export const PASS_SCALE_MAX = 32
/** A pass rewrites the last file of the position index until it has this many bytes, then starts another. */
export const POSITIONS_FILE_BYTES = 64 * 1024
/** No worker starts in an aggregator's first seconds (ms): a short run is replayed quickly anyway. */
export const INDEX_WORKER_AFTER_MS = 30_000
/** A resumed run's backlog waits only this long (ms), so that recovery comes first. */
export const INDEX_CATCH_UP_AFTER_MS = 5000
/** Added to the worker's nice value. At 19 it would never finish beside data loaders that use every core. */
export const INDEX_WORKER_NICE = 10
/** The end of a run indexes a backlog of at most this many passes, and leaves a larger one to `sync`. */
export const FINAL_PASSES_MAX = 2
/** Before INDEX_WORKER_AFTER_MS, at most this many bytes: more would take as long as the run itself. */
export const SHORT_RUN_FINAL_BYTES = 4 * 1024 * 1024
/** The end of a run indexes nothing if less than this (ms) is left of the exit timeout. */
export const FINAL_PASS_MS = 3000
/** Derived files leave this many bytes free for the ledger: hours of a typical run. */
export const INDEX_DISK_RESERVE_BYTES = 128 * 1024 * 1024
/** Progress is reported after every so many entries. */
export const INDEX_PROGRESS_ENTRIES = 256
/**
 * A segment ends once it has this many numbers, 8 bytes each in memory. A pass can have more, because a batch
 * stores a constant column as one value.
 */
export const SEGMENT_CELLS_MAX = 3 * 2 ** 20
/** With many metrics it may have this many for each, since a column has a fixed cost, up to a total. */
export const [SEGMENT_METRIC_CELLS, WIDE_SEGMENT_CELLS_MAX] = [384, 16 * 2 ** 20]
/** The next pass rewrites the last segment if it is smaller than this share of a full pass. */
export const SEGMENT_RECUT_SHARE = 1 / 8
/** A file in superseded/ lists about this many points, which bounds the cost of rewriting it. */
export const SUPERSEDED_FILE_POINTS = 256 * 1024
/** Records that are in memory at once to find superseded points. No file spans more than these. */
export const SUPERSEDED_READ_BYTES = 8 * 1024 * 1024
/** Changed steps are examined in at most this many ranges, since each costs a read of its segments. */
export const SUPERSEDED_RANGES_MAX = 4
/** A run gets a pyramid once it has this many records or points. Below both, reading records is as quick. */
export const PYRAMID_RECORDS_MIN = 65_536
export const PYRAMID_POINTS_MIN = 4_194_304
/**
 * Metrics that the pyramid covers. With more, a pass would add less than a bucket to each and pay for all of
 * them. The charts of the others are computed from segments.
 */
export const PYRAMID_METRICS_MAX = 8192
/** Points of a metric per bucket of the finest level. A bucket takes about 60 bytes. */
export const PYRAMID_BUCKET_POINTS = 256
/** Rarely logged metrics share this part of the pyramid's size, to get finer buckets than that. */
export const PYRAMID_SPARSE_SHARE = 1 / 4
/** Each level of the pyramid has buckets this many times as wide as the level below. A power of two. */
export const PYRAMID_FAN_OUT = 16
/** Buckets that are read and checked together. A level that fits into one block is the last. */
export const PYRAMID_BLOCK_BUCKETS = 256
/** Layers are not merged beyond this size (bytes), which bounds the work of a pass. */
export const PYRAMID_LAYER_BYTES_MAX = 16 * 1024 * 1024
/** Memory for the records from which buckets are computed, bytes. */
export const PYRAMID_RECORD_BYTES_MAX = 32 * 1024 * 1024
/** Records take an array for each process and metric. Buckets are computed from this many at a time. */
export const PYRAMID_ARRAYS_MAX = 2 ** 17
/** A segment of a long pass grows until each process has this many rows, since each span has a cost. */
export const SEGMENT_SPAN_ROWS = 16
/** Old files are merged once they are this many, or have this many bytes, which are copied in seconds. */
export const [BUNDLE_FILES, BUNDLE_BYTES] = [256, 2 ** 30]
/** Row groups times columns of a merged segment. Each takes about 1 kB while the footer is in memory. */
export const MERGED_CHUNKS_MAX = 2 ** 17
/** Rows of at least this many ranks are summarized as they close. A bucket is as large as 22 values. */
export const PLAIN_RANKS_MIN = 32
/** A pass follows at most this many steps and buckets in that way, in about 50 MB. */
export const [PLAIN_STEPS_MAX, PLAIN_BUCKETS_MAX] = [2 ** 16, 2 ** 17]
/** Ranges of such rows that are used for each family, since each gap between two costs a read. */
export const PLAIN_RANGES_MAX = 4
/** The worker gets at most this many entries or bytes at once. Each request waits for the main thread. */
export const [REMOTE_READ_ENTRIES, REMOTE_READ_BYTES] = [4096, 2 * 1024 * 1024]
/** A file in rows/ has up to so many rows, 64 bytes each in memory, times the pass's scale up to a limit. */
export const [ROW_FILE_ROWS, ROW_FILE_SCALE_MAX] = [2 ** 18, 4]
/** The changed steps of a family, and the steps of such a file, are described by this many ranges. */
export const ROW_RANGES_MAX = 4
/** Memory for the records from which rows are computed, bytes. */
export const ROW_RECORD_BYTES_MAX = 32 * 1024 * 1024
/** A live run is indexed at least this often (ms), so that its uploaded tables are under five minutes old. */
export const TABLES_AGE_MS = 275_000
