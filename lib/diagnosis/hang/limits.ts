/** Thresholds of the hang detector. Times are in ms. */

/** Stacks are requested after this time without progress, which leaves room for several before a finding. */
export const SUSPECT_MS = 8000
/** A hang is reported after this time without progress. With heartbeats, that is within 30 s. */
export const HANG_MS = 20_000
/** With slow steps, the time is at least this many mean steps. */
export const HANG_STEPS = 3
/** After a pause that ended by itself, the time is at least this multiple of it, up to PATIENT_MS. */
export const HANG_PAUSES = 2
/** The time if no rank is to blame. Connecting a large job or a huge transfer looks the same for a while. */
export const UNKNOWN_ORIGIN_MS = 120_000
/** The time if a rank may be inside one long call that works. It is half of NCCL's default timeout. */
export const PATIENT_MS = 300_000
/** The time in a job without a process group, where nothing shows that a rank waits for another. */
export const IDLE_MS = 300_000
/** The shortest interval between the stacks of a rank. */
export const SAMPLE_MS = 3000
/** The interval grows to this share of the pause, so that a long one costs little … */
export const SAMPLE_SHARE = 0.1
/** … up to this. */
export const SAMPLE_MS_MAX = 30_000
/** Stacks of every rank that a finding needs: the second one shows whether it moves. */
export const SAMPLES_MIN = 2
/** After a longer gap between checks, the aggregator itself was suspended and knows nothing of that time. */
export const CHECK_GAP_MS = 10_000
/** Bytes of main-thread I/O within HANG_MS that count as progress. Polling a small file takes fewer. */
export const MAIN_IO_BYTES = 16 * 1024
/** The share of a core above which the main thread is busy. A loop that polls and sleeps uses far less. */
export const MAIN_CPU_SHARE = 0.01
/** The same for other threads and child processes, which include those of the logger. */
export const HELPER_CPU_SHARE = 0.05
/** Their I/O in bytes per ms that counts as progress. Keep-alives and a loader worker's stack take less. */
export const HELPER_IO_RATE = 16
/** Rates are measured over at least this time, since CPU time advances in ticks of 10 ms. */
export const RATE_MS_MIN = 2000
/** Groups of equal stacks in a finding, which is repeated in every status file. */
export const STACK_GROUPS_MAX = 8
/** Collectives that a message names. */
export const MESSAGE_GROUPS_MAX = 3

/** By log times, a rank has stopped after this time without a record … */
export const SILENT_MS = 10_000
/** … and this many times its usual pause. */
export const SILENT_PAUSES = 10
/** The time if all ranks are silent at one step. Most evaluations are shorter. */
export const ALL_SILENT_MS = 60_000
