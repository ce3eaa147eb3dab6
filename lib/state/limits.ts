/** Limits, timeouts and defaults of lib/state. */

const MiB = 1024 * 1024

/** Damaged entries of a ledger that are named, in an audit that a person reads; the rest is counted. */
export const DAMAGES_MAX = 10
/** Memory of open rows; above it the oldest rows seal partial. */
export const OPEN_ROWS_BYTES_MAX = 256 * MiB
/** Steps in a seal note: twice what fits OPEN_ROWS_BYTES_MAX at 200 bytes each; a damaged one claims more. */
export const SEAL_STEPS_MAX = OPEN_ROWS_BYTES_MAX / 100
/**
 * Large blocks kept for the next row (bytes): some seconds' worth at 4,096 ranks; more goes back to the heap.
 */
export const SPARE_BLOCK_BYTES_MAX = 64 * MiB
/**
 * A life still seen alive this long (ms) after another of its rank began is its rival: above beat and clock
 * skew.
 */
export const RANK_OVERLAP_MS = 2000
/** A life not heard of for this long (ms) is followed by the next of its rank: ten beats. */
export const HEIR_AFTER_MS = 5000
/**
 * Health: steps per rank that pace and lateness are judged by, and how many it takes to judge: enough for a
 * median, few enough that a change shows within seconds.
 */
export const PACE_STEPS = 16
export const PACE_MIN = 8
/** A step is still normal if it takes this part longer than usual: half way to a straggler. */
export const PACE_SLACK = 0.25
export { SNAPSHOT_METRICS_MAX, SNAPSHOT_METRICS_MIN } from '../record/limits.ts'
/** A status lists fewer metrics where their ranks would have more values than this, of 24 bytes each. */
export const SNAPSHOT_VALUES_MAX = 500_000
/** Newest assets that `status` lists; all are counted. */
export const ASSETS_SHOWN_MAX = 1000
/** Histograms and confusion matrices that `status` lists by name. */
export const COUNTS_SHOWN_MAX = 1000
/** Closed rows that have changed are sent anew after this (ms): it costs a reading of the ledger … */
export const AMEND_AFTER_MS = 30_000
/** … or as soon as so many steps of metrics have changed: what is to be sent is kept in memory until then. */
export const AMEND_ROWS_MAX = 65_536
/** Rows that are built at once when one decision closes many. */
export const STREAM_ROWS = 1024
/** One entry of the step index covers at most this many batches and records: some milliseconds to read. */
export const [STEP_INDEX_BATCHES, STEP_INDEX_RECORDS] = [256, 65_536] as const
/** Entries of the index, of 144 bytes each in every snapshot. Beyond it, neighbors are joined. */
export const STEP_INDEX_SPANS_MAX = 8192
/** Step ranges per entry of the index. Further layouts share a range, which only costs extra reads. */
export const STEP_INDEX_RANGES = 8
/** A process takes a vacant rank in a launch active this close (ms) to it: the default join timeout. */
export const LAUNCH_GAP_MS = 30_000
/** Step axes differ when one counts at least this many times as fast: an epoch has two batches or more. */
export const AXIS_RATIO = 2
/** Passes of one process that begin without `resume()`; bounds memory when steps come in no order. */
export const PASSES_MAX = 1000
/** Newest launches and rewinds that `status` lists. */
export const LAUNCHES_SHOWN_MAX = 1000
/** Slots that a new pool process tries to reuse: enough to keep most in use, at a constant cost per join. */
export const POOL_SLOT_PROBES = 8
/** Bytes of a state snapshot. A larger one is ignored, and the ledger is replayed. */
export const SNAPSHOT_FILE_BYTES_MAX = 512 * 1024 * 1024
/**
 * Values (ranks times metrics) of newest rows in a state snapshot, at 24 bytes each. Beyond it, only the
 * metrics of `status.json` keep theirs, and a status with all metrics replays the whole ledger.
 */
export const SNAPSHOT_NEWEST_VALUES_MAX = 1 << 19
/** Alerts that are listed; older ones are counted as dropped. Each is repeated in every status file. */
export const ALERTS_LISTED_MAX = 100
/** Longer titles and texts of alerts are cut (characters). */
export const [ALERT_TITLE_CHARS_MAX, ALERT_TEXT_CHARS_MAX] = [256, 4096] as const
/** Metrics whose first NaN is compared across ranks. Each costs a pass over all members in every check. */
export const NONFINITE_METRICS_MAX = 32
/**
 * The newest `keptLaunches` of each role and the newest `keptProcesses` are never archived, so that most runs
 * have no archive. One holds at least `least` processes.
 */
export const ARCHIVE_SIZES = { keptLaunches: 2, keptProcesses: 1024, least: 256 }
/** Failures that stay listed of an archived launch. Causes come before their consequences. */
export const ARCHIVED_FAILURES_MAX = 3
/** Values that wait to reach a tracker after another one of their step. Each takes about 1 KB. */
export const OPEN_REPEATS_MAX = 50_000
/** Sets of metric names that a process can have matched, and again as many names of histograms and files. */
export const CALL_KINDS_MAX = 1024
/** Combinations of optional keys that are told apart for one call. Matching visits each of them. */
export const OPTIONAL_KINDS_MAX = 16
/** After so many kinds, a call that has so many more sets of names gets one kind for all further ones … */
export const VARYING_SETS = 16
/** … and so many calls are watched for that at a time. */
export const VARYING_CALLS_MAX = 4
/**
 * Runs of evenly spaced calls that are remembered of rank 0, and of all other ranks together. A loop takes a
 * few per epoch, or one per step if it logs at random. They bound how far a rank can fall behind.
 */
export const CALL_RUNS_MAX = 32_768
/** … and at least so many for each kind of call of a process. */
export const CALL_RUNS_MIN = 16
/** While a job runs, a series is written to TensorBoard again only if that takes at most so many rows … */
export const REPEAT_ROWS_FREE = 256
/** … and so many more for each one that has changed. Its files then grow no faster than the changes. */
export const REPEAT_ROWS_PER_CHANGE = 8
/** Changes of a count that are kept apart until its total is derived. A reading spans far fewer entries. */
export const RATE_CHANGES_MAX = 1000
/** Numbers that are kept of replaced values, until the first row of their metrics closes. */
export const EARLY_VALUES_MAX = 2 ** 18
/**
 * Sets of names that a metric occurs in before further ones are split (model.ts). Closing a row looks into
 * each. Scripts with fixed calls have a few, and those that log only the classes of a batch have thousands.
 */
export const FAMILY_SHAPES_MAX = 16
