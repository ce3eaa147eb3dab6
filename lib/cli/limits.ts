/** Limits, timeouts and defaults of lib/cli. */
import { SNAPSHOT_INTERVAL_MS } from '../aggregator/limits.ts'
import { EXIT_TIMEOUT_MS, JOIN_TIMEOUT_MS } from '../base/limits.ts'
import { CRASH_AFTER_END_MS } from '../logger/limits.ts'

const KiB = 1024
const MiB = 1024 * 1024

/**
 * `sync` takes over a run whose aggregator is on another host when its picture has not changed for this long
 * (ms): at work it paints every second. Should it live all the same, the lock in the run directory holds.
 */
export const FOREIGN_HEAD_MS = 5000
/** `doctor` asks programs for their versions, all at once, for so long (ms); a cold Python takes seconds. */
export const PROGRAM_ANSWER_MS = 10_000
/** Timeout (ms) of the test of the diagnosis checks: importing PyTorch from a network disk is slow. */
export const TORCH_ANSWER_MS = 60_000
/** Timeout (ms) of a job of `doctor --gpu`, which also imports PyTorch, and then waits for a hang finding. */
export const GPU_TEST_MS = 180_000
/** `doctor --gpu` looks for that finding this often (ms). */
export const GPU_TEST_LOOK_MS = 500
/** `sync` tries again this often (ms) to take a run that another process took, and has not opened. */
export const SYNC_AGAIN_MS = 250
/**
 * `sync` gives up when nothing moved for this long (ms): more than a resumed run waits for ranks that never
 * come.
 */
export const SYNC_STALL_MS = JOIN_TIMEOUT_MS + EXIT_TIMEOUT_MS
/** A daemon takes a copy of the central configuration that was asked for within this (ms) as it is. */
export const CONFIG_FRESH_MS = 60_000
/** `doctor` warns below this many open files: three per agent, a few hundred agents. */
export const OPEN_FILES_MIN = 1024
/** … and below this many processes and threads of the user: one trainer has hundreds. */
export const PROCESSES_MIN = 4096
/** `doctor` warns when the head's clock is this far from ours (ms): points of two nodes seem out of order. */
export const CLOCK_OFFSET_MS_MAX = 1000
/** `export` writes in chunks of this many characters: few system calls, little memory. */
export const EXPORT_CHUNK_CHARS = 64 * KiB
/** `demo` starts so many workers, and at most … : of more, the first would have no image for a step. */
export const [DEMO_WORKERS, DEMO_WORKERS_MAX] = [4, 16] as const
/** … where a run directory of this size (bytes) finds room: several times what it comes to. */
export const DEMO_BYTES_MIN = 16 * MiB
/** `sync` looks for a full disk this often (ms), and then gives up; a freed one is noticed sooner. */
export const SYNC_FULL_DISK_MS = 3000
/** `status --watch` (ms): twice the rate at which its picture is replaced, so that no picture waits long. */
export const STATUS_REDRAW_MS = SNAPSHOT_INTERVAL_MS / 2

/** A job that is about to continue a run looks at it this often (ms). */
export const ATTACH_POLL_MS = 100
/** How long (ms) it waits for a process of the previous job to leave before it reports a collision. */
export const ATTACH_GRACE_MS = 2000 + CRASH_AFTER_END_MS
/** The same for a process on another node, whose death shows only as missing heartbeats (ms). */
export const ATTACH_REMOTE_MS = 30_000
/** How long (ms) it waits for the previous job's data to be delivered. Training starts after that anyway. */
export const ATTACH_DELIVERY_MS = 120_000
/** A run that has been idle for this long (ms) belongs to an earlier Slurm job with the same ID. */
export const REQUEUE_AGE_MS_MAX = 30 * 24 * 3_600_000
/** Before it indexes a run, `sync` waits this long (ms) for the run's aggregator to exit. */
export const SYNC_AGGREGATOR_EXIT_MS = 10_000
/** Lengths (characters) of edits. Every reader of a run parses them, and names and tags appear in tables. */
export const RUN_NAME_CHARS_MAX = 256
export const RUN_TAG_CHARS_MAX = 128
export const RUN_NOTES_CHARS_MAX = 10_000
/** Tags that `rankzero tag` can add to one run, for the same reason. */
export const EDITED_TAGS_MAX = 100
/** `rm` waits this long (ms) for the aggregator of an ended run to exit. */
export const REMOVE_LOCK_MS = 5000

/** How long `state-step` waits for the record of a state to be stored. */
export const STATE_STEP_MS = 5_000
/** A job that resumes a run waits this long (ms) for an unavailable bucket. */
export const ATTACH_BUCKET_MS = 60_000
/** A Slurm step waits this long (ms) for other nodes to report their launches: three scans of an agent. */
export const STEP_REPORTS_MS = 750
/** The first node of a step has this long (ms) to decide, before the others try. */
export const STEP_DECIDER_MS = 3000
