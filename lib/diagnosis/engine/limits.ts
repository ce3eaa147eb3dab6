/** Limits and timeouts of the loop that runs the detectors. */

/** A process that no heartbeat has mentioned for this long (ms) is unknown: at least four were missed. */
export const PROCESS_SILENT_MS = 4000
/** A process may still join a launch that ended this long (ms) before it started: imports differ in speed. */
export const LAUNCH_JOIN_MS = 10_000
/** After a restart, a stored launch takes back processes that started within this time (ms) of its first. */
export const LAUNCH_SPREAD_MS = 600_000
/** Launches kept in memory. Beyond this, the oldest that is over is forgotten. */
export const LAUNCHES_MAX = 32
/** … or beyond the newest few, once they have this many processes in all. */
export const [LAUNCHES_KEPT, PROCESSES_KEPT] = [4, 2048] as const
/** Records of one process that wait for the next check. Beyond this, the oldest is dropped. */
export const RECORDS_PER_CHECK_MAX = 4096
/** Record types per process whose newest record is kept. The probe has about a dozen. */
export const RECORD_TYPES_MAX = 64
/** Findings of one kind in a run. Each is repeated in every status file. */
export const FINDINGS_PER_KIND_MAX = 100
/** A larger finding (characters of JSON) is stored without stacks, and with the end of its traceback. */
export const FINDING_CHARS_MAX = 128 * 1024
/** So many versions of a finding are stored at once: it is often completed in several steps. */
export const PROMPT_UPDATES = 8
/** Later versions wait this long (ms), twice as long each time … */
export const UPDATE_PAUSE_MS = 5000
/** … up to this (ms), so that a finding whose figures keep changing costs little ledger space. */
export const UPDATE_PAUSE_MS_MAX = 600_000
/** Checks that are listed as off. There are about twenty, but a probe's files can name any. */
export const CHECKS_OFF_MAX = 32
/** Characters of the reason of each. */
export const REASON_CHARS_MAX = 300
/** Ranks that have no probe after the others have trained for this long (ms) will not get one. */
export const PROBES_WAIT_MS = 30_000
