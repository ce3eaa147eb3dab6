/** Limits, timeouts and defaults of lib/journal. */

const KiB = 1024
const MiB = 1024 * 1024

/** Ring of one instance: ~0.1 s of the fastest trainer, hours of a normal one. */
export const RING_BYTES = 4 * MiB
/** … of a child that logs into its parent's run: many, and mostly a few values each. */
export const CHILD_RING_BYTES = 512 * KiB
/** One segment file; deleted as a whole when acknowledged or spooled. */
export const SEGMENT_BYTES = 4 * MiB
/** No directory takes a segment (disk full): the next attempt after this (ms); until then calls are lost. */
export const SEGMENT_RETRY_MS = 1000
/** No directory takes a journal: a logger tries again after this (ms), which starts a process per disk. */
export const LATE_RETRY_MS = 2000
/** Parameters, texts and definitions that wait for such a journal (bytes); text may take half of it. */
export const LATE_BYTES_MAX = MiB
/**
 * A record that its writer has counted but that does not check is damaged if it stays so for this long (ms).
 */
export const HOLE_CONFIRM_MS = 50
/** Shared memory is used only if this much is free, or SHM_FACTOR times what all local ranks need. */
export const SHM_FREE_BYTES_MIN = 1024 * MiB
export const SHM_FACTOR = 16
/** Largest record; a longer payload is cut (text) or refused. A quarter of the ring: one always fits. */
export const RECORD_BYTES_MAX = MiB
/** Names in one layout: a record of 8 bytes each must stay below RECORD_BYTES_MAX. */
export const LAYOUT_NAMES_MAX = 65_536
/** What loggers of one node say they have begun: far more than any job writes; a larger file is not read. */
export const JOB_RUNS_BYTES_MAX = 16 * MiB
/** How long (ms) a node remembers the launches of a job whose supervisor is on another node. */
export const JOB_LOG_KEPT_MS = 7 * 24 * 3_600_000
