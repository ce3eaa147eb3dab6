/** Limits, timeouts and defaults of lib/ledger. */

const KiB = 1024

/** A statement on the ledger waits this long (ms) for another process: longer than any checkpoint. */
export const LEDGER_BUSY_MS = 2000
/** Entries read per step, 6 MiB of usual batches: a replay holds no more than this. */
export const LEDGER_READ_ENTRIES = 64
/** A reader without locks reads so much at once (bytes), and keeps so many of them: 1 MiB. */
export const LEDGER_CHUNK_BYTES = 64 * KiB
export const LEDGER_CHUNKS = 16
/** … and reads again after this (ms) what its writer moved meanwhile. */
export const LEDGER_TORN_MS = 10
/** The winner of a lock waits this long (ms) for candidates that still read it. */
export const LOCK_COMMIT_MS = 2000
/** Looks at a held lock before it counts as held, with a random pause up to this (ms) between. */
export const LOCK_TRIES = 3
export const LOCK_TRY_PAUSE_MS = 4
/** A disk counts as full if it does not take this many bytes: SQLite needs 32 KiB to open a ledger. */
export const DISK_ROOM_BYTES = 65_536
/** Frames of a write-ahead log that are read at once: 256 KiB. */
export const WAL_READ_FRAMES = 64
/** A copy is checked for missing entries from this many before the end of its shorter table. */
export const COPY_CHECKED_ENTRIES = 64
/** The search for the end of a torn table gives up after this many pages: a few full interior ones. */
export const COPY_SEARCHED_PAGES = 4096
