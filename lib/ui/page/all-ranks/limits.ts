/** How much the all-ranks views show before the user asks for more. */

/** Events below the timeline. More would push the charts off the screen. */
export const EVENTS_SHOWN = 6
/** Ranks or groups in the table of phase times, which fit on one screen. */
export const PHASE_ROWS_SHOWN = 16
/** Rows of the table of processes. */
export const PROCESS_ROWS_SHOWN = 32
/** Each click on "Show more" multiplies the rows by this, so that 1,024 ranks take three clicks. */
export const MORE_FACTOR = 4
