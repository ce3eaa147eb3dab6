/** The series that `define(metric, rate=True)` derives from a logged count. */

export const totalNameOf = (count: string): string => `${count}/total`
export const rateNameOf = (count: string): string => `${count}/per_s`

/** The name of the count, if `name` could be one of its series. */
export const countNameOf = (name: string): string | undefined => /^(.+)\/(?:total|per_s)$/s.exec(name)?.[1]

/** Ends each batch of derived values. */
export interface RateProgress {
  /** The last ledger entry that the values take into account. */
  pos: number
  /** All rows of the count below this step have their values. */
  next: number
  /** The highest step that has values; -1 if none has. */
  last: number
  /** The run's own count per second of its own training. Null until a step has been timed. */
  overall: number | null
}
