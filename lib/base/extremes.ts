/** `Math.min(...values)` overflows the stack above about 125,000 values. These take any number. Pure. */

/** The least of the values and `bound`. */
export function least(values: Iterable<number>, bound = Infinity): number {
  for (const value of values) bound = Math.min(bound, value)
  return bound
}

/** The greatest of the values and `bound`. */
export function greatest(values: Iterable<number>, bound = -Infinity): number {
  for (const value of values) bound = Math.max(bound, value)
  return bound
}
