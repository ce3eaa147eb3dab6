/** For tests whose size differs by tier. */
import { currentTier } from './tiers.js'

/** The size of a test in the running tier. A tier without a size uses that of the tier before it. */
export function sized<T>(sizes: { quick: T; long?: T; full?: T } | { quick?: never; long: T; full: T }): T {
  const { quick, long = quick, full = long } = sizes
  return { quick: quick ?? long, long, full }[currentTier()] as T
}

/** The number of random cases of a costly property test: all `count` only in the full tier. */
export const rounds = (count: number): number => Math.ceil(count / sized({ quick: 10, long: 4, full: 1 }))
