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
