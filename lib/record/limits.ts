/** Limits, timeouts and defaults of lib/record. */

const KiB = 1024

/** Versions and aliases that are named on stderr at exit as not stored; `audit` has the others. */
export const ARTIFACT_PROBLEMS_TOLD_MAX = 5
/** Bins of a histogram: as many as a chart can show, in a record of less than a kilobyte. */
export const HISTOGRAM_BINS_MAX = 128
/** A longer line is shown cut, with the number of characters that are left out. */
export const CONSOLE_LINE_CHARS_MAX = 16 * KiB
/** A row that progress bars may come back to is final after this (ms): they go down and up at once. */
export const CONSOLE_SETTLE_MS = 100
/** Rows that a cursor may come back to: more bars than a screen has lines. */
export const CONSOLE_ROWS_MAX = 64
/** A finding is announced this long (ms) after it was raised: a few heartbeats. */
export const FINDING_SETTLE_MS = 2000
/** A finding's message is cut to this (characters) where it has one line. Slack shows 4,000. */
export const FINDING_LINE_CHARS_MAX = 1000

/** Window (ms) in which equal alerts are merged and the rate limit counts. W&B's default `wait_duration`. */
export const ALERT_WINDOW_MS = 60_000
/** Alerts of one level per window, for a process and for the run: more would flood a chat channel. */
export const ALERTS_PER_WINDOW_MAX = 10
/** A line about rejected or downsampled data names this many metrics, so that it stays readable. */
export const OMISSION_NAMES_MAX = 5
/** Each name is cut to this many characters, because every note about a rejected batch stores them. */
export const OMISSION_NAME_CHARS_MAX = 100
/** Metrics in status.json (1.5 MB). For a run that has more, readers replay the ledger. */
export const SNAPSHOT_METRICS_MAX = 10_000
/** It has room for at least this many, which is also all that earlier versions wrote. */
export const SNAPSHOT_METRICS_MIN = 200
