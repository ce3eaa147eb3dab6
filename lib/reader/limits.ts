/** Limits, timeouts and defaults of lib/reader. */
import { ADOPT_AFTER_MS, ADOPT_SPREAD_MS } from '../agent/limits.ts'

/**
 * A picture of another host that is older than this (ms), by two clocks that may differ by seconds, does not
 * count as live any more.
 */
export const SILENT_AFTER_MS = 15_000
/**
 * `status --watch` and `console --follow` end when nobody has worked on the run for this long (ms): whoever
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
/** An edit waits this long (ms) for other edits of the same run, each of which syncs one small file. */
export const EDIT_LOCK_MS = 15_000
