/** Limits of goodput accounting. */

/** Progress is stored at least this far apart (ms), unless a launch starts, stalls or ends … */
export const STORE_EVERY_MS_MIN = 2000
/** … and further apart as a launch ages, by this part of its age … */
export const STORE_EVERY_PART = 0.05
/** … up to this (ms), which is the most progress that the loss of the head node can erase. */
export const STORE_EVERY_MS_MAX = 60_000
/** Launches with steps in one run. Each stored total repeats them all, so beyond this goodput is unknown. */
export const SPANS_MAX = 256
/** A step that is late by this long (ms) … */
export const PAUSE_MS_MIN = 2000
/** … and by this many usual steps contains other work, such as a checkpoint or an evaluation. */
export const PAUSE_STEPS_MIN = 10
/** Times of different hosts and processes that should be equal may differ by this much (ms). */
export const CLOCK_SLACK_MS = 2000
/** A rank that logged steps but started this far (ms) outside every observed launch had no probe. */
export const UNOBSERVED_MS = 600_000
