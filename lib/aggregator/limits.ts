/** Limits, timeouts and defaults of lib/aggregator. */

const MiB = 1024 * 1024

/** Bytes one agent may have in flight before the aggregator acknowledged them. */
export const CREDIT_BYTES = 8 * MiB
/** Group commit (ms): one fsync for all frames that came in this window. */
export const COMMIT_INTERVAL_MS = 8
/** … after a commit of this many entries so late that waiting for the disk is this part of the time … */
export const COMMIT_MANY = 32
export const COMMIT_PART = 0.1
/** … or after this (ms). */
export const COMMIT_INTERVAL_MS_MAX = 100
/** … or as soon as this much is waiting. */
export const COMMIT_BYTES = 4 * MiB
/** On a network file system, batches and seals are committed this often (ms) … */
export const NETWORK_COMMIT_MS = 1000
/** … unless this much is waiting: an agent sends a rank's next batch only below CALM_FLIGHT_BYTES. */
export const NETWORK_COMMIT_BYTES = 128 * 1024
/**
 * When all others have ended, a rank whose node was not heard of for this long (ms) is waited for no more:
 * its agent gave up after HEAD_PATIENCE_MS, or is gone; `sync` on that node delivers the rest.
 */
export const MEMBER_SILENT_MS = 600_000
/** Agents that the status lists before those without a running process are removed from it. */
export const AGENTS_KEPT = 256
/** Health is looked at this often (ms): at 4,096 ranks a look costs some 20 ms. */
export const HEALTH_INTERVAL_MS = 1000
/** If nothing else changes the status, it is refreshed this often (ms). Each time creates a file. */
export const STATUS_REFRESH_MS = 2000
/** Runs that an aggregator looks at before it begins one: as many as may end while it starts. */
export const LATE_RUNS_MAX = 32
/** Seals and ends are decided when something came, but not more often than this (ms) … */
export const TICK_REST_MS = 100
/** … and this often (ms) when nothing comes. Each wake takes a core from ranks that run in step. */
export const TICK_IDLE_MS = 250
/** … and this often (ms) in a quiet job: just above the one-second polls, so that each tick serves them. */
export const TICK_QUIET_MS = 1050
/** status.json is replaced at most this often (ms). */
export const SNAPSHOT_INTERVAL_MS = 500
/** … and painting it takes at most this part of the head's time: with 4,096 ranks it takes 0.1 s. */
export const SNAPSHOT_PART_MAX = 0.04
/** … but it pauses no longer than this (ms): readers take an old status for a dead aggregator. */
export const SNAPSHOT_REST_MS_MAX = 5000
/** After a registry that could not take a version, the next try comes so much later (ms). */
export const ARTIFACT_RETRY_MS = 5000
/** The aggregator removes leftovers of snapshots at most this often (ms). */
export const SNAPSHOT_CLEAN_MS = 5000
/** After so many new records per rank, seals do not wait for TICK_REST_MS: an open step takes 300 bytes. */
export const SEAL_SOON_RECORDS = 2048
/** Frames that wait in memory while a fork copies its history. Agents send the rest again. */
export const FORK_HELD_BYTES_MAX = 64 * 2 ** 20
/** What a waiting frame other than a batch counts toward that limit. */
export const SMALL_FRAME_BYTES = 1024
/** A replay yields to the event loop this often (ms), so that key leases and other runs are served. */
export const REPLAY_SLICE_MS = 50
/** A replay reads the clock once per this many entries: an entry takes only some 14 µs. */
export const REPLAY_CLOCK_ENTRIES = 16
/** Progress is published, and polled, this often (ms). A shorter replay publishes nothing. */
export const REPLAY_REPORT_MS = 500
/** The aggregator spends at most about this long (ms) per tick on updating the metrics of versions. */
export const VERSION_METRICS_SLICE_MS = 50
/** Last and best values are recomputed in slices this long (ms), well below the time between two commits … */
export const SUMMARY_SLICE_MS = 5
/** … with at least this pause (ms) between two readings of the ledger … */
export const SUMMARY_REST_MS = 1000
/** … and for at most this part of the time. */
export const SUMMARY_PART_MAX = 0.1
/** At the end of a run, a rewind whose reading has failed is tried again after this long (ms). */
export const TASK_RETRY_MS = 200
/** The run directory is checked this often (ms) for a job that wants to join from another node. */
export const REQUESTS_POLL_MS = 1000
/** Once a rank has called `should_stop()`, a heartbeat checks for a request unless one did this recently. */
export const STOP_REQUEST_POLL_MS = 250
/** The detectors run this often (ms) while the run has probes … */
export const DIAGNOSIS_INTERVAL_MS = 1000
/** … but for at most this part of the time. */
export const DIAGNOSIS_PART_MAX = 0.1
/** `rankzero stacks` gets the stacks that arrive within this time (ms): two heartbeats and a slow probe. */
export const STACKS_WAIT_MS = 6000
/** The aggregator checks this often (ms) that its run directory is still there. */
export const DISPLACED_MS = 1000
/** In a bucket, building and uploading the tables each get this time (ms), even after the timeout. */
export const TABLES_MS = 5000
/** At exit, uploads to trackers stop after this time (ms) without progress, as a single request does. */
export const TRACKER_STALL_MS = 25_000
/** After their last file, trackers get this time (ms) for the final status. */
export const FINAL_STATUS_MS = 5000
/** At exit, a failed upload is tried again within this time (ms). */
export const UPLOAD_RETRY_MS = 2000
/** While files are uploaded, their local copies are trimmed this often (ms). */
export const CACHE_TRIM_MS = 60_000
/** A message names so many of the files that are not uploaded. */
export const UPLOADS_NAMED_MAX = 8
/** A status younger than this (ms) is of an aggregator that was just there. */
export const PICTURE_FRESH_MS = 2 * STATUS_REFRESH_MS
/** A printed warning cannot be withdrawn, so a slower rank gets this long to report a loaded state (ms). */
export const ROW_WARNING_AFTER_MS = 30_000
/** The steps of ranks and of child processes are compared this often (ms). It visits every process. */
export const ROW_CHECK_INTERVAL_MS = 10_000
/** Undeclared nodes get this long (ms) to ask for the run of a short launch. It is half the exit timeout. */
export const PEERS_AFTER_START_MS = 5000
/** … and this long (ms) after any launch, since their ranks may have called `init()` just before its end. */
export const PEERS_AFTER_END_MS = 2000
/** `wait()` gives other ranks this time (ms) to log their shards: the default timeout of a collective. */
export const OTHER_SHARDS_MS = 600_000
/** … and only this time if their call has failed, or the caller has logged the same files before. */
export const LONE_SHARD_MS = 10_000
/** An upload of ranks that have ended is given up after this time (ms) without progress, if `use()` waits. */
export const UPLOAD_ABANDONED_MS = 30_000
/** A job is warned if so many versions of one name have waited for their upload for this time (ms). */
export const [BACKLOG_VERSIONS, BACKLOG_MS] = [3, 10_000]
/** Missing files in one heartbeat or status, and ledger entries that a search for them reads in one turn. */
export const [MISSING_FILES_AT_ONCE, SCAN_ENTRIES_AT_ONCE] = [256, 64]
/** Characters of artifact calls in a WELCOME, which must cross a slow link before the agent's timeout. */
export const UNSTORED_CHARS_MAX = 512 * 1024
/** A call without a step waits this long (ms) for records that are on their way: several flush intervals. */
export const MATCH_SHORT_MS = 2000
/** … for a rank that has shown no sign of making it. This is below the deadline of a row. */
export const MATCH_DOUBT_MS = 8000
/** … for a rank 0 that has logged nothing yet: as long as rows wait for it to join. */
export const MATCH_START_MS = 30_000
/** … and for a rank that is expected to make it, such as one that evaluates or saves a checkpoint. */
export const MATCH_LONG_MS = 300_000
/** A waiting frame is written to the ledger after this time (ms): two flushes, but before agents spool. */
export const MATCH_UNSTORED_MS = 500
/** … or once a process has so many waiting bytes, well below what its agent may have in flight. */
export const MATCH_UNSTORED_BYTES = 64 * 1024
/** Beyond so many waiting bytes of all processes, the longest waits end. */
export const MATCH_WAITING_BYTES_MAX = 128 * MiB
/** Timeouts of waiting frames are checked this often (ms). */
export const MATCH_POLL_MS = 100
/** A call that waits to see whether training follows a load is looked at this often (ms). */
export const MATCH_LOAD_POLL_MS = 100
/** The first calls of a process do not show yet which of its names are optional or rare. */
export const MATCH_FIRST_CALLS = 64
/** The times of calls tell nothing about batches that take less than this (ms). */
export const MATCH_BATCH_MS_MIN = 8
/** Rows that are remembered as taken by a call that the lowest rank did not make. */
export const MATCH_CLAIMS_MAX = 4096
