/** Numbers for recovery: replaying a ledger, and reporting a full disk. */

/** A replay yields to the event loop this often (ms), so that key leases and other runs are served. */
export const REPLAY_SLICE_MS = 50
/** A replay reads the clock once per this many entries: an entry takes only some 14 µs. */
export const REPLAY_CLOCK_ENTRIES = 16
/** Progress is published, and polled, this often (ms). A shorter replay publishes nothing. */
export const REPLAY_REPORT_MS = 500
/** A replay counts as running for this long (ms) after its progress was seen to change. */
export const REPLAY_FRESH_MS = 4 * REPLAY_REPORT_MS
/** Where stderr is not a terminal, progress is first printed after this long (ms), then at this interval. */
export const [REPLAY_LOG_AFTER_MS, REPLAY_LOG_INTERVAL_MS] = [2000, 15_000] as const
/** A disk counts as full if it does not take this many bytes: SQLite needs 32 KiB to open a ledger. */
export const DISK_ROOM_BYTES = 65_536
/** `sync` looks for a full disk this often (ms), and then gives up; a freed one is noticed sooner. */
export const SYNC_FULL_DISK_MS = 3000
