/** Limits, timeouts and defaults of lib/logger. */

const KiB = 1024
const MiB = 1024 * 1024

/** Text over this is cut and marked. */
export const TEXT_BYTES_MAX = MiB - 4 * KiB
/** Printed output that one rank records without `capture`: this much at once, … */
export const OUTPUT_BURST_BYTES = 16 * MiB
/** … and then this much per second. Further lines are counted. */
export const OUTPUT_BYTES_PER_S = 16 * KiB
/** What each line counts for, in addition to its length. */
export const OUTPUT_LINE_BYTES = 64
/** Metric names, in code points. */
export const NAME_CODEPOINTS_MAX = 1024
/** Interned layouts of one instance; a log call that would need more is split into layouts of one name. */
export const LAYOUTS_MAX = 65_536
/** Distinct metric names of one instance; values under further names are refused and counted. */
export const NAMES_MAX = 1_000_000
export const STEP_MAX = Number.MAX_SAFE_INTEGER
/** Nested log() calls (signal handlers) kept while an outer call writes. */
export const REENTRANT_MAX = 1024
/** The logger's one timer (ms): looks at the agent's beat, writes counted losses. */
export const LOGGER_TICK_MS = 1000
/** How often (ms) rank 0 records the state of a progress bar … */
export const OPEN_LINE_MS = 5000
/** … and each other rank, of which there can be thousands. */
export const OPEN_LINE_OTHER_RANKS_MS = 60_000
/** A beat older than this (ms) starts an agent; 5 ticks, so that a busy node is no false alarm. */
export const BEAT_STALE_MS = 5000
/**
 * While no agent shows itself, the pauses between starts double up to this (ms): on a disk that hangs each
 * one stays, and more of them do not help.
 */
export const AGENT_START_PAUSE_MS_MAX = 60_000
/** Without a supervisor, other local ranks leave it this long (ms) to local rank 0 to start the agent. */
export const AGENT_PATIENCE_MS = 1500
/** A crash this soon (ms) after `end()` in Node still fails the run; see after-end.ts. */
export const CRASH_AFTER_END_MS = 1000
/** The journal stays open this much longer (ms), so that the record of such a crash is in time. */
export const CRASH_RECORD_MS = 250
/** `run.id` in Python and `run.waitForId()` in Node wait this long (ms) for the agent to find the run. */
export const ID_WAIT_MS = 10_000
/** The shell that starts an agent leaves at once; one that hangs delays Python's end by this (ms) at most. */
export const SHELL_MS = 5000
/** How often a synchronous exit hook looks for the ack (ms). */
export const EXIT_POLL_MS = 5
/** log() is called so often at init(), for so long (ms) at most: V8 optimizes it after some 1,500 calls. */
export const [WARM_UP_CALLS, WARM_UP_MS_MAX] = [2048, 25] as const
/** So much of the error of a failed `run.artifact()` is recorded. */
export const ARTIFACT_ERROR_CHARS_MAX = 2000
/** A URI, and a type, in UTF-16 units. */
export const ASSET_URI_CHARS_MAX = 8 * KiB
export const ASSET_TYPE_CHARS_MAX = 100
/** Samples a second of a sound that does not say how many: as most recordings have. */
export const SOUND_RATE = 44_100
/** A process waits for the final status of this many of its newest runs; each costs a file descriptor. */
export const EXIT_RUNS_MAX = 64
/** Dimensions of a mesh, and characters of a name. Each process's origin carries them. */
export const MESH_DIMENSIONS_MAX = 16
export const MESH_NAME_MAX = 64
/** Titles whose last use is remembered; beyond this, the oldest is forgotten. */
export const ALERT_TITLES_MAX = 1000
/** Characters of a title or text that are recorded. The run shows fewer, and cuts after redaction. */
export const ALERT_CHARS_MAX = 8192
/** `read()` waits for at most this many runs that the process has ended, looking this often (ms). */
export const READ_OWN_RUNS = 256
export const READ_OWN_POLL_MS = 20

/** Earlier best values of one metric that a process keeps, for `run.summary.best` after a rewind. */
export const BESTS_KEPT_MAX = 1000
/** A peer's resumed or later run waits for the head until this long (ms) after the node's first launch. */
export const HEAD_WAIT_MS = 30_000
/** A Slurm step waits this long (ms) for its decision: one slow answer of a disk, and the start of Node. */
export const STEP_WAIT_MS = 10_000
/** Meanwhile, `init()` reads the job's log this often (ms). */
export const JOB_LOG_POLL_MS = 50
