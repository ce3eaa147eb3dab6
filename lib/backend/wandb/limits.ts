/** Limits, timeouts and defaults of lib/backend/wandb. */

const MiB = 1024 * 1024

/** Rows, or anything else, that are written at once; each costs an fsync. */
export const WANDB_BATCH_ROWS = 10_000
export const WANDB_BATCH_BYTES = 4 * MiB
/** Its file is read in pieces of this size, and so much of it is in order at once at the end of a run. */
export const WANDB_READ_BYTES = MiB
export const WANDB_SORT_BYTES = 16 * MiB
/** To find where a file ends, its last bytes are read, then more, then all. */
export const WANDB_TAIL_BYTES = [MiB, 64 * MiB, Infinity] as const
/** Name, tags, parameters and newest values are told this often (ms) at most: each takes room in the file. */
export const WANDB_TELL_MS = 30_000
/** `wandb sync` may take so long (ms), where whoever waits for the run allows it. */
export const WANDB_SYNC_MS = 30 * 60_000
/** What is kept of its words: the last characters. */
export const WANDB_SAID_CHARS = 2000
/** Whether it is done is looked at this often (ms). */
export const WANDB_LOOK_MS = 250
/** So long (ms) its server, or its program, may take to show that it is there. */
export const WANDB_CHECK_MS = 10_000
/** The longest project name and tag that the wandb package accepts (characters). */
export const [WANDB_PROJECT_CHARS_MAX, WANDB_TAG_CHARS_MAX] = [128, 64] as const
/** The wandb command may be beside the job's Python, which the provenance names within this time (ms). */
export const WANDB_PROVENANCE_MS = 5000
/** Live delivery takes and sends what is new at least this often (ms). The frontier usually comes sooner. */
export const WANDB_SEND_MS = 10_000
/** A run with no news sends a heartbeat after this (ms), so within the 30 s of the wandb package. */
export const WANDB_HEARTBEAT_MS = 20_000
/** So many failures in a row are no accident, and take a few seconds. */
export const WANDB_FAILURES_REPORTED = 4
/** At the exit timeout, the last data and the end may each take this long (ms): see OUTBOX_END_SPARE_MS. */
export const WANDB_LEAVE_MS = 1000
/** The lines of one request (characters). The wandb package sends at most 10 MB. */
export const WANDB_REQUEST_CHARS = 4 * MiB
/** A response may hold the last history line, which can be as large as a request. */
export const WANDB_ANSWER_BYTES_MAX = 16 * MiB
/** Values that wait for their line, at about 150 bytes each. Beyond it, the oldest steps are sent early. */
export const WANDB_HELD_VALUES_MAX = 100_000
/** A server that works otherwise, but fails so many rewinds in a row, is taken to lack the feature. */
export const WANDB_REWIND_ATTEMPTS = 3
/** The latest values of each declared x axis that are kept for lines that come out of order. */
export const WANDB_AXIS_VALUES_MAX = 1000
/** Upload addresses that are requested at once. They expire, so not those of all files. */
export const WANDB_FILES_AT_ONCE = 20
/** The longest group, job type and alert title that W&B's server accepts (characters). */
export const [WANDB_GROUP_CHARS_MAX, WANDB_JOB_TYPE_CHARS_MAX, WANDB_ALERT_CHARS_MAX] = [128, 64, 63] as const
/**
 * Added to the usual timeouts (ms) for `file_stream`: the first, and the next after each timeout. A lost
 * response is repeated before `sync` gives up, and a slow server gets the 180 s of the wandb package.
 */
export const WANDB_STREAM_PATIENCE_MS = [20_000, 60_000, 165_000] as const
/** After so many 404s for a run that exists, the server lacks `file_stream`. They take about 10 s. */
export const WANDB_NOT_FOUND_MAX = 5
/** Shorter values of extra headers (characters) are no secrets, and hiding them would garble messages. */
export const WANDB_HEADER_SECRET_CHARS_MIN = 4
/** After the last byte of an artifact, W&B has this long (ms) to commit it before that counts as a stall. */
export const WANDB_RESPONSE_MS = 20_000
/** The slowest rate at which wandb is expected to compute the digests of an artifact: 50 MB/s. */
export const WANDB_HASH_BYTES_PER_MS = 50_000
