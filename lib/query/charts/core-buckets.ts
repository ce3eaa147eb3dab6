/**
 * Summaries of consecutive rows of one metric. Pure.
 *
 * A bucket holds all rows of `width` steps, from a multiple of `width` on. Widths are powers of two, and a
 * bucket is always merged from its two halves. Its mean therefore has the same bits whether it is computed
 * from rows or from stored buckets of any smaller width.
 */

/** The place of each field in a bucket. `Overview` (overview.ts) describes them. */
export const AT = {
  firstStep: 0,
  lastStep: 1,
  rows: 2,
  finite: 3,
  mean: 4,
  low: 5,
  lowStep: 6,
  high: 7,
  highStep: 8,
  last: 9,
  min: 10,
  minRank: 11,
  max: 12,
  maxRank: 13,
  count: 14,
  expected: 15,
  odd: 16,
  oddStep: 17,
  firstTime: 18,
  lastTime: 19,
  // Times are by the clocks of these members. Clock offsets are refined later, so they are added on reading.
  firstMember: 20,
  lastMember: 21,
} as const
export const STRIDE = 22

/** Buckets in ascending order, `STRIDE` numbers each. */
export type Buckets = Float64Array

export const NO_BUCKETS: Buckets = new Float64Array(0)

export const lengthOf = (buckets: Buckets): number => buckets.length / STRIDE

/** Always a copy. */
export function concat(parts: readonly Buckets[]): Buckets {
  const all = new Float64Array(parts.reduce((sum, { length }) => sum + length, 0))
  let at = 0
  for (const part of parts) {
    all.set(part, at)
    at += part.length
  }
  return all
}

/** The buckets whose first step is in the range, as a view. */
export const within = (buckets: Buckets, first: number, last: number): Buckets =>
  buckets.subarray(placeOf(buckets, first), placeOf(buckets, last + 1))

function placeOf(buckets: Buckets, step: number): number {
  let [low, high] = [0, lengthOf(buckets)]
  while (low < high) {
    const middle = (low + high) >>> 1
    if (buckets[middle * STRIDE + AT.firstStep]! < step) low = middle + 1
    else high = middle
  }
  return low * STRIDE
}

/** How many buckets there are at `width`. If some are wider than that, it is a lower bound. */
export function countAt(buckets: Buckets, width: number): number {
  let count = 0
  let end = -1
  for (let at = 0; at < buckets.length; at += STRIDE) {
    for (let field: number = AT.firstStep; field <= AT.lastStep; field++) {
      const step = buckets[at + field]!
      if (step < end) continue
      end = (Math.floor(step / width) + 1) * width
      count++
    }
  }
  return count
}

/** The smallest width, from `width` on, that gives at most `most` buckets. */
export function widthFor(buckets: Buckets, width: number, most: number): number {
  while (countAt(buckets, width) > most) width *= 2
  return width
}

/** The longest distance between the rows of a bucket that does not fit into one of `width`; 0 if all fit. */
export function longestUnfit(buckets: Buckets, width: number): number {
  let longest = 0
  for (let at = 0; at < buckets.length; at += STRIDE) {
    const first = buckets[at + AT.firstStep]!
    const last = buckets[at + AT.lastStep]!
    if (Math.floor(first / width) !== Math.floor(last / width)) longest = Math.max(longest, last - first)
  }
  return longest
}

/** Merges buckets of any smaller widths into buckets of `to` steps. It overwrites its input. */
export function widen(buckets: Buckets, to: number): Buckets {
  let { length } = buckets
  for (let width = 2; width <= to && length > STRIDE; width *= 2) {
    let kept = 0
    let end = -1
    for (let at = 0; at < length; at += STRIDE) {
      const step = buckets[at + AT.firstStep]!
      if (step < end) {
        merge(buckets, kept - STRIDE, at)
        continue
      }
      end = (Math.floor(step / width) + 1) * width
      if (kept < at) for (let field = 0; field < STRIDE; field++) buckets[kept + field] = buckets[at + field]!
      kept += STRIDE
    }
    length = kept
  }
  return buckets.subarray(0, length)
}

/** Adds the bucket at `b` to the one before it at `a`. Of equal extremes, the earlier one is kept. */
function merge(all: Buckets, a: number, b: number): void {
  const before = all[a + AT.finite]!
  const added = all[b + AT.finite]!
  if (added > 0) {
    const old = all[a + AT.mean]!
    const mean = all[b + AT.mean]!
    const total = before + added
    // This form cannot overflow, and the first case keeps a constant metric exact.
    all[a + AT.mean] = before === 0 || old === mean ? mean : old * (before / total) + mean * (added / total)
    all[a + AT.finite] = total
    if (!(all[a + AT.low]! <= all[b + AT.low]!)) takePair(all, a, b, AT.low)
    if (!(all[a + AT.high]! >= all[b + AT.high]!)) takePair(all, a, b, AT.high)
  }
  if (all[b + AT.minRank]! >= 0) {
    if (!(all[a + AT.min]! <= all[b + AT.min]!)) takePair(all, a, b, AT.min)
    if (!(all[a + AT.max]! >= all[b + AT.max]!)) takePair(all, a, b, AT.max)
  }
  if (all[a + AT.oddStep]! < 0) all[a + AT.oddStep] = all[b + AT.oddStep]!
  if (all[b + AT.count]! < all[a + AT.count]!) all[a + AT.count] = all[b + AT.count]!
  if (all[b + AT.expected]! > all[a + AT.expected]!) all[a + AT.expected] = all[b + AT.expected]!
  all[a + AT.odd]! += all[b + AT.odd]!
  all[a + AT.rows]! += all[b + AT.rows]!
  all[a + AT.lastStep] = all[b + AT.lastStep]!
  all[a + AT.last] = all[b + AT.last]!
  all[a + AT.lastTime] = all[b + AT.lastTime]!
  all[a + AT.lastMember] = all[b + AT.lastMember]!
}

/** An extreme is followed by its step or rank. */
function takePair(all: Buckets, a: number, b: number, field: number): void {
  all[a + field] = all[b + field]!
  all[a + field + 1] = all[b + field + 1]!
}
