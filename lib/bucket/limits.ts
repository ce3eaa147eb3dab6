/** Limits and intervals of lib/bucket. */

const KiB = 1024

/**
 * Entries leave the head for a chunk once they have the first size (bytes). Each commit sends them again
 * until then, but a resume reads every chunk since the last snapshot. A backlog uses the second size.
 */
export const [CHUNK_BYTES, CHUNK_BYTES_MAX] = [512 * KiB, 4 * KiB * KiB]
/** The head lists this many of the newest chunks, so that a resume finds them without a listing. */
export const RECENT_CHUNKS = 64
/** A checkpoint, a signal or an exit is committed after this time (ms), so other ranks' values are too. */
export const URGENT_COMMIT_MS = 1000
/** Training starts without the bucket if it has not answered within this time (ms). */
export const START_MS = 5000
/** The last commit gets this time (ms) even if nothing is left of the exit timeout. */
export const LAST_COMMIT_MS = 2000
/** A conditional write gives up after losing this many races. */
export const WRITE_TRIES = 8
/** Requests in flight. Most objects are small, so latency matters more than bandwidth. */
export const REQUESTS_AT_ONCE = 32
/** Files are hashed and uploaded in pieces of this many bytes. */
export const PIECE_BYTES = KiB * KiB
/** The object of a run key lists this many of its newest runs. Older ones are found by listing all runs. */
export const KEY_RUNS_MAX = 8
/** A job that waits for a run key asks the bucket this often (ms). */
export const KEY_POLL_MS = 2000
/** After this time (ms) without a number from the bucket, `wait()` returns a digest reference. */
export const NUMBER_MS = 10_000
/** After so many failures of a download, only bytes beyond its furthest attempt count as progress. */
export const DOWNLOAD_TRIES = 3
/** Local copies of files take at most so many bytes, and at most this share of their disk. */
export const [CACHE_BYTES_MAX, CACHE_DISK_SHARE] = [10 * KiB ** 3, 1 / 4]
/** A file that was used within this time (ms) may be in a record that no status shows yet. */
export const CACHE_RECENT_MS = 60_000
/** Pins are renewed this often, and other hosts honor them this long (ms), which allows for wrong clocks. */
export const [PIN_RENEW_MS, PIN_LEASE_MS] = [600_000, 24 * 3_600_000]
/** A guest sends its entries this often (ms), and merges them into an ended run at most this often. */
export const [GUEST_SEND_MS, GUEST_MERGE_MS] = [10_000, 60_000]
/** Aliases of a run that are listed side by side, with two requests each. */
export const ALIASES_AT_ONCE = 32
