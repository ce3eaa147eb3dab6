/** Formats that the all-ranks views share. */

export const capitalized = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1)

/** A part from 0 to 1, as a CSS length. */
export const cssPercent = (part: number): string => `${100 * part}%`
