/** Checks of invariants. A failure is a bug in rankzero, never a user's mistake. Pure. */

/** The same input fails again, so a retry does not help. */
export class InvariantError extends Error {}

export function assert(condition: boolean, invariant: string): asserts condition {
  if (!condition) throw new InvariantError(`internal invariant violated: ${invariant}`)
}

/** `value`, which the invariant says is there. */
export function present<Value>(value: Value | null | undefined, invariant: string): Value {
  assert(value !== null && value !== undefined, invariant)
  return value
}

/** The value at an index that is known to be within the column. */
export const valueAt = (column: ArrayLike<number>, i: number): number =>
  present(column[i], 'a column is complete')
