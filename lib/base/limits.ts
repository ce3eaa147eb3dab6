/** Limits, timeouts and defaults that several layers share. */

const MiB = 1024 * 1024

/** Outstanding segment bytes of one instance, after which loss is counted (RANKZERO_OVERFLOW_CAP). */
export const OVERFLOW_CAP_BYTES = 256 * MiB
/** Default of --exit-timeout (ms): how long an unsupervised exit waits for its ack. */
export const EXIT_TIMEOUT_MS = 10_000
/** Disk spool of one agent (RANKZERO_SPOOL_CAP). */
export const SPOOL_CAP_BYTES = 1024 * MiB
export const SPOOL_FILE_BYTES = 4 * MiB
/** Largest endpoint, holder or status file that is read (bytes): a picture of 65,536 ranks. */
export const JSON_FILE_BYTES_MAX = 64 * MiB
/** When rows close: docs/reference/rows.md. */
export const SEAL_AFTER_MS = 10_000
export const SEAL_BACKLOG_MS = 60_000
export const JOIN_TIMEOUT_MS = 30_000
/** Ranks of one run: ten times the largest jobs there are; a forged number must not fill memory. */
export const WORLD_SIZE_MAX = 2 ** 20
/** A disk must answer within this (ms): a slow network disk takes a second at times, a dead one for ever. */
export const DISK_ANSWER_MS = 5000
/** A wait longer than this (ms) shows progress on a terminal. */
export const PROGRESS_AFTER_MS = 1000
/** A temporary file of another container or host counts as abandoned after this long (ms) without a write. */
export const TEMPORARY_IDLE_MS = 24 * 3_600_000
/** Points that Comet keeps of one series, and the most bytes that it answers with when asked for them. */
export const COMET_SERIES_POINTS = 15_000
export const COMET_SERIES_BYTES_MAX = 16 * MiB
/** Longest role name. It becomes a part of metric names in trackers, which limit their length. */
export const ROLE_CHARS_MAX = 64
/** A job with more ranks has longer intervals (cadence.ts). */
export const LARGE_JOB_RANKS = 1024
/** Its flush interval (ms) keeps it at 1,024 batches per second, at some 90 µs of CPU each … */
export const FLUSH_MS_PER_RANK = 1000 / 1024
/** … up to this: a row waits SEAL_AFTER_MS for its ranks, and a restart of the aggregator adds 3 s. */
export const FLUSH_MS_MAX = 4000
/** The longest name of a file, in bytes, on common file systems. */
export const FILE_NAME_BYTES_MAX = 255
/** The holder of a run in a bucket commits this often (ms). After the second time, another may take it. */
export const [BUCKET_COMMIT_MS, BUCKET_SILENT_MS] = [10_000, 30_000] as const
/** At exit, uploads stop after this time (ms) without progress, or after a signal. */
export const UPLOAD_STALL_MS = 10_000
/** A version that the run's bucket lacks gets this time (ms) without progress, as in `use()`. */
export const VERSION_STALL_MS = 60_000
/** Slurm sends TERM twice at a preemption or a time limit. A repeat within this time (ms) is one request. */
export const SAME_SIGNAL_MS = 2000
/** The progress of uploads is printed this often (ms). */
export const UPLOAD_SHOWN_MS = 5000
/** `ps` needs some 30 ms for all processes of a laptop. It gets this long (ms). */
export const PS_MS = 2000
/** A job is quiet once nothing but logging has happened for this long (ms). Its processes then poll less. */
export const QUIET_AFTER_MS = 5000
