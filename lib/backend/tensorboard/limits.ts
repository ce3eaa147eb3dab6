/** Limits, timeouts and defaults of lib/backend/tensorboard. */

const MiB = 1024 * 1024

/** The same of the event files of backend tensorboard: a row has some 100 bytes there. */
export const TENSORBOARD_BATCH_ROWS = 10_000
export const TENSORBOARD_BATCH_BYTES = 4 * MiB
/** A picture is read into memory as a whole, and TensorBoard sends it to a browser so. */
export const TENSORBOARD_IMAGE_BYTES_MAX = 32 * MiB
/** Lines wait this long (ms) for others on its Text page, which shows 100 pieces of each kind by default … */
export const TENSORBOARD_TEXT_AGE_MS = 10_000
/** … of so many lines at most: what a browser lays out at once. */
export const TENSORBOARD_TEXT_LINES = 1000
/**
 * With `--rank-series all` so many ranks, the first, have a run of their own: TensorBoard reads each of them
 * again and again, and each is synced with every batch.
 */
export const TENSORBOARD_RANKS_MAX = 256
/** Their files are written so many at a time, and none stays open. */
export const TENSORBOARD_FILES_OPEN = 16
