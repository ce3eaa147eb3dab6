/** Checks of invariants. A failure is a bug in rankzero, never a user's mistake. Pure. */

export function assert(condition: boolean, invariant: string): asserts condition {
  if (!condition) throw new Error(`internal invariant violated: ${invariant}`)
}

/** `value`, which the invariant says is there. */
export function present<Value>(value: Value | null | undefined, invariant: string): Value {
  assert(value !== null && value !== undefined, invariant)
  return value
}
