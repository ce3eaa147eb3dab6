/** Limits of the stored phase times. */

/** Times are stored at least this far apart (ms), unless a launch starts or ends … */
export const STORE_EVERY_MS_MIN = 5000
/** … and further apart as a launch ages, by this part of its age, since its means change ever less … */
export const STORE_EVERY_PART = 0.25
/** … up to this (ms). */
export const STORE_EVERY_MS_MAX = 600_000
/** Ranks that are stored for a run, about 60 bytes each. Beyond this, the slowest of each role are kept. */
export const RANKS_MAX = 2048
