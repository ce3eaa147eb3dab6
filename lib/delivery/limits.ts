/** Limits, timeouts and defaults of lib/delivery. */

const MiB = 1024 * 1024

/** A commit that failed (disk full) is tried again after this (ms). */
export const COMMIT_RETRY_MS = 500
/** Near the end the supervisor looks at status.json this often (ms), and the head at its connections. */
export const END_POLL_MS = 20
/** … and gives its last look this long (ms), also without an exit timeout: a process must start for it. */
export const END_LOOK_MS = 500
/** Opening, one send, or the end of a backend may take this long (ms); then it counts as hanging. */
export const OUTBOX_SEND_MS = 30_000
/**
 * More than a backend can take is thinned when it has waited this long (ms), so that there is something to
 * choose from. What it can send in OUTBOX_LAG_MS, or in that part of the time in which it was logged, is not
 * too much: a burst is sent whole, a little later, and a backlog is made up for.
 */
export const OUTBOX_THIN_MS = 10_000
export const OUTBOX_LAG_MS = 20_000
export const OUTBOX_SPAN_PART = 0.8
/** … by `sync`, which nobody waits for: all that can be sent in so long (ms). */
export const OUTBOX_SYNC_LAG_MS = 10 * 60_000
/**
 * Of the points that a series may have, this part is sent as it comes. The rest is for what comes later, by
 * stretches of rows, so many for each e-fold of the series and for each point that it may have. Rows wait
 * their part of the age of their series, so that stretches are seldom cut: the age by so much of a point.
 */
export const SERIES_FREE = 4 / 15
export const SERIES_STRETCHES = 66 / 15_000
export const SERIES_LAG = 150
/** … or as soon as so much waits. */
export const OUTBOX_WINDOW_ROWS = 20_000
export const OUTBOX_WINDOW_BYTES = 16 * MiB
/** Reading rows for a backend gives way to others after this (ms): less than a group commit waits. */
export const OUTBOX_SLICE_MS = 5
/**
 * At the end of a run: when nothing was delivered for this long (ms), and no server or budget has asked for a
 * pause, what is left is for `sync`.
 */
export const OUTBOX_STALL_MS = 20_000
/**
 * Added to that (ms) while a tracker's client starts, and while `sync` waits for responses, so that one or
 * two lost responses end no delivery.
 */
export const OUTBOX_HANG_MS = 60_000
/**
 * … and so much (ms) before the exit time-out is over, or half of it, so that whoever waits sees the end: a
 * run lingers and seals before it delivers.
 */
export const OUTBOX_END_SPARE_MS = 3000
/** `sync` takes its time: a backlog of days may be sent for so long (ms), as long as anything moves. */
export const OUTBOX_SYNC_MS = 24 * 3_600_000
/** The end tells so many failures and newest rows: what fits a message that people read. */
export const EVENT_FAILURES_MAX = 10
export const EVENT_METRICS_MAX = 50
/** Ranks that stand again and again are told of until a run has so many events: all are kept in memory. */
export const EVENTS_MAX = 1000
/** Alerts of a run that are sent as events. The rest of EVENTS_MAX is kept for stalls. */
export const ALERT_EVENTS_MAX = EVENTS_MAX / 2
/** A crash finding waits this long (ms) to be sent with its `failure` event, which not every crash has. */
export const FAILURE_EVENT_WAIT_MS = 10_000
/** Project and name are cut to this (characters) in the text of an event. */
export const EVENT_NAME_CHARS_MAX = 200
/** A `failure` event waits this long (ms) for its crash finding, which normally takes about 4 s. */
export const CRASH_FINDING_WAIT_MS = 10_000
/** A backend that has never answered is reported after failing this long (ms): a few retries have failed. */
export const START_FAULT_MS = 3000
/** The end of a run in a bucket waits this long (ms) for its files, which mostly saves a second commit. */
export const SMALL_FILES_MS = 1000
/** For a tracker that takes each step once, the ranks' progress is read this often (ms) … */
export const FRONTIER_LOOK_MS = 1000
/** … and complete steps are released this often. On average, a value waits half of it and 3 s. */
export const FRONTIER_ROUND_MS = 8000
/** A step waits at most this long (ms) for a rank that is behind, as during a long validation. */
export const FRONTIER_HOLD_MS = 30 * 60_000
/** A value on a GPU can be written this many optimizer steps after the automatic metrics of its step. */
export const FRONTIER_LEAD_STEPS = 3
/** Held rows are released at most this often (ms), because each backend then reads them from the ledger. */
export const RELEASE_PAUSE_MS = 5000
/** Beyond so many held rows of all metrics, they are sent as they are, and corrected later. */
export const HELD_ROWS_MAX = 262_144
