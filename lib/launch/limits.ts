/** Limits, timeouts and defaults of lib/launch. */
import { REPLAY_REPORT_MS } from '../aggregator/limits.ts'

const KiB = 1024
const MiB = 1024 * 1024

/**
 * The time until SIGKILL (ms): for all workers after a failure or a second signal, and for the other programs
 * of a stopped script after its rank has exited.
 */
export const STOP_GRACE_MS = 10_000
/** The supervisor looks at its daemons this often (ms), and at the log of a quiet job … */
export const WATCH_INTERVAL_MS = 1000
/** … but this often (ms) while a daemon is gone, or the agent has been silent for this long (ms). */
export const [WATCH_CLOSELY_MS, WATCH_CLOSELY_AFTER_MS] = [250, 2500]
/** A declared node that waits for another supervisor checks this often (ms). */
export const DECLARED_POLL_MS = 500
/** srun ends its step at the second Ctrl-C within this time (ms). */
export const SRUN_SURE_MS = 1000
/** An srun that was interrupted and leaves within this time (ms) was told twice, whatever we heard of it. */
export const SRUN_END_MS = 5000
/** A signal to our process group has reached the others of it after this (ms), also on a busy machine. */
export const CANARY_MS = 150
/** A scheduler may signal one process after another. Our TERM is awaited this long (ms) after COMMAND's. */
export const LATE_SIGNAL_MS = 500
/** A batch system is waited for this long (ms) to say why it stops a job: it kills after some 30 s. */
export const BATCH_ANSWER_MS = 3000
/** A task that its launcher stops waits no longer (ms) for delivery: Open MPI kills 2 s after its notice. */
export const STOPPED_WAIT_MS = 1500
/** Slurm must answer within this (ms) when its step is to be told to stop; else srun is. */
export const SLURM_ANSWER_MS = 5000
/** A meeting that nobody serves for this long (ms) is free: an elected aggregator tells sooner. */
export const MEETING_GONE_MS = 1500
/** A guest's supervisor asks its journal for the name of the run this often (ms). */
export const RUN_NAME_POLL_MS = 100
/** A daemon must report ready within this (ms); cold disks load Node slowly. */
export const DAEMON_READY_MS = 20_000
/** The supervisor looks this often (ms) whether its ranks have begun another run. */
export const JOB_RUNS_LOOK_MS = 250
/** The supervisor's own journal: a few events per worker, never values. */
export const SUPERVISOR_RING_BYTES = 256 * KiB
/** A line waits this long (ms) for other ranks to say the same: below what a person takes for a delay. */
export const CONSOLE_HOLD_MS = 250
/** Lines that wait at once, and their characters: more are shown without waiting. */
export const CONSOLE_HELD_LINES_MAX = 4000
export const CONSOLE_HELD_CHARS_MAX = MiB
/** While lines wait, the console looks at its clock this often (ms). */
export const CONSOLE_TICK_MS = 50
/** A terminal's line of progress is drawn anew at most this often (ms). */
export const CONSOLE_REDRAW_MS = 200
/** A line without its end is shown on a terminal after this (ms): a prompt, a slow print. */
export const CONSOLE_PARTIAL_MS = 500
/** Bytes that wait for one reader (terminal, pipe, file) before the workers' pipes are left unread. */
export const CONSOLE_QUEUE_BYTES = MiB
/** … for at most this long (ms): a reader that stands still must not stop training. */
export const CONSOLE_STALL_MS = 2000
/** … or this many times as long, for a file that still takes something: it is to have all that was said. */
export const CONSOLE_FILE_STALLS = 5
/** A full terminal or pipe is tried again after this (ms), doubling between the bounds. */
export const CONSOLE_RETRY_MS_MIN = 1
export const CONSOLE_RETRY_MS_MAX = 20
/** After the last worker: the pipes are read until they close, or nothing came for this long (ms) … */
export const CONSOLE_QUIET_MS = 100
/** … or at most this long (ms), since processes that workers left behind may keep writing. */
export const CONSOLE_DRAIN_MS = 2000
/** An unfinished line that is longer (bytes) is redacted and written to its rank's log in pieces. */
export const CONSOLE_REDACTED_LINE_BYTES_MAX = 65_536
/** A replay counts as running for this long (ms) after its progress was seen to change. */
export const REPLAY_FRESH_MS = 4 * REPLAY_REPORT_MS
/** Where stderr is not a terminal, progress is first printed after this long (ms), then at this interval. */
export const [REPLAY_LOG_AFTER_MS, REPLAY_LOG_INTERVAL_MS] = [2000, 15_000] as const
/** A session waits this long (ms) for that of the head node, which may still be pulling its image. */
export const HEAD_SESSION_MS = 300_000
/** `session.run()` waits this long (ms) for the exception of a worker that has failed. */
export const EXCEPTION_WAIT_MS = 5000
/** `session.run()` waits this long (ms) for the IDs of its runs, whose aggregators may still be starting. */
export const RUN_ID_WAIT_MS = 30_000
/** After the launcher was interrupted, its Ctrl-C may still reach the supervisor within this time (ms). */
export const INTERRUPT_WAIT_MS = 500

/** During a stop request, the supervisor looks this often (ms) for its answer and for another launch. */
export const STOP_POLL_MS = 50
/** It tells its own ranks after this long (ms). Earlier, other nodes could exit before they know why. */
export const STOP_LOCALLY_MS = 1000
/** Without such ranks, a signal is forwarded unless the aggregator accepts it within this time (ms). */
export const STOP_ANSWER_MS = 10_000
