/** Limits, timeouts and defaults of lib/reader. */
import { ADOPT_AFTER_MS, ADOPT_SPREAD_MS } from '../agent/limits.ts'

/**
 * A picture of another host that is older than this (ms), by two clocks that may differ by seconds, does not
 * count as live any more.
 */
export const SILENT_AFTER_MS = 15_000
/**
 * `status --watch` and followers end when nobody has worked on the run for this long (ms): whoever
 * notices starts a new aggregator within a second, on another node after ADOPT_AFTER_MS.
 */
export const WATCH_GIVE_UP_MS = 5000
export const WATCH_GIVE_UP_NODES_MS = ADOPT_AFTER_MS + ADOPT_SPREAD_MS + 5000
/** Maximum length of a run filter (characters). It bounds the work per run, and fits a link. */
export const FILTER_CHARS_MAX = 2000
/** Levels of parentheses and negations in a filter. It bounds the recursion of the parser. */
export const FILTER_DEPTH_MAX = 64
/** Names and values are cut to this length (characters) in messages, and longer names get no suggestion. */
export const FILTER_QUOTED_CHARS_MAX = 120
/**
 * A file that changed less than this long ago (ms) could change again within the same timestamp, so its run
 * is not cached yet. Linux advances file times every 10 ms at most; Lustre and FAT keep whole seconds.
 */
export const [FINE_TIMESTAMP_MS, COARSE_TIMESTAMP_MS] = [50, 3000] as const
/** Fewer runs with fewer bytes of values (5,000 metrics) get no catalog: reading them takes some 20 ms. */
export const [CATALOG_RUNS_MIN, CATALOG_VALUE_BYTES_MIN] = [32, 80_000] as const
/** New catalog entries are committed after this many bytes, which keeps the write lock under 50 ms. */
export const CATALOG_BATCH_BYTES = 2 * 2 ** 20
/** A list waits this long (ms) for another process's lock on the catalog, and then does without it. */
export const CATALOG_BUSY_MS = 500
/** Creating a catalog deletes those that have not changed for this long (ms). */
export const CATALOG_KEPT_MS = 30 * 86_400_000
/** `console` collapses texts that ranks said within this time (ms), by their corrected clocks. */
export const CONSOLE_TEXT_WINDOW_MS = 10_000
/** `console --follow`: looks for more this often (ms); text this young (ms) may not have come in order. */
export const CONSOLE_POLL_MS = 250
export const CONSOLE_FOLLOW_LAG_MS = 1000
/** … and a line waits this long (ms) for other ranks, whose agents bring it in rounds. */
export const CONSOLE_FOLLOW_HOLD_MS = 1000
/** Texts that `console` sorts in memory (characters); of a longer run, the older half goes out first. */
export const CONSOLE_SORT_CHARS_MAX = 16 * 2 ** 20
/** … where each costs as much as so many characters, however short it is. */
export const CONSOLE_ITEM_CHARS = 256
/** Beyond this many ranks, the tail of a log grows with them, because their equal lines collapse into one. */
export const CONSOLE_TAIL_RANKS = 25
/** Lines that `console` holds at once for other ranks to print the same. */
export const CONSOLE_READ_LINES_MAX = 40_000
/** `follow()` looks for new ledger entries this often (ms), so that a closed row arrives within a second. */
export const FOLLOW_POLL_MS = 200
/** It reads the status, which may be large, this often (ms), to notice an interrupted run. */
export const FOLLOW_STATUS_MS = 2000
/** After so many events, its caller's timers and abort signal get a turn. */
export const FOLLOW_TURN_EVENTS = 4096
/** Missing files that a status names; `audit` lists all. */
export const MISSING_NAMED_MAX = 5

/** `RunReader.table()` holds every cell as a string, which takes up to 20 times the size of the file. */
export const TABLE_READ_BYTES_MAX = 128 * 1024 * 1024
/** The bytes at the end of a rank's console file in which its unfinished line is looked for. */
export const CONSOLE_OPEN_LINE_BYTES = 8192
