/** For test files whose cases or sizes differ by tier. A case of a later tier is reported as skipped. */
import { describe, it } from 'vitest'
import { currentTier, type Tier } from './tiers.js'

/** Test options for a case that runs from this tier on. */
export const from = (tier: Tier): { tags: string[] } => ({ tags: tier === 'quick' ? [] : [tier] })

export const LONG = from('long')
export const FULL = from('full')

/** The size of a test in the running tier. A tier without a size uses that of the tier before it. */
export function sized<T>(sizes: { quick: T; long?: T; full?: T } | { quick?: never; long: T; full: T }): T {
  const { quick, long = quick, full = long } = sizes
  return { quick: quick ?? long, long, full }[currentTier()] as T
}

/** The number of random cases of a costly property test: all `count` only in the full tier. */
export const rounds = (count: number): number => Math.ceil(count / sized({ quick: 10, long: 4, full: 1 }))

const sampled = <T extends typeof it | typeof describe>(define: T): T['each'] =>
  ((rows: readonly unknown[]) => (name: string, body: () => void) => {
    const [first, others] = [define.each(rows.slice(0, 1)), define.each(rows.slice(1))]
    first(name, body)
    others(name, FULL, body)
  }) as T['each']

/** `it.each` for costly variants of one test: CI runs the first row, and the full tier all of them. */
export const itSampled: typeof it.each = sampled(it)
/** The same for `describe.each`. */
export const describeSampled: typeof describe.each = sampled(describe)
