/** Sets of steps as lists of ranges. Pure. */

/** Both ends are included. `last` may be Infinity. */
export type StepRange = readonly [first: number, last: number]

export const ALL_STEPS: StepRange = [0, Infinity]

/** The same steps as ascending ranges that neither overlap nor touch. */
export function union(ranges: readonly StepRange[]): StepRange[] {
  const joined: [number, number][] = []
  for (const [first, last] of ranges.toSorted((a, b) => a[0] - b[0])) {
    if (first > last) continue
    const previous = joined.at(-1)
    if (previous !== undefined && first <= previous[1] + 1) previous[1] = Math.max(previous[1], last)
    else joined.push([first, last])
  }
  return joined
}

/** Extends each range to whole buckets of `width` steps. */
export const aligned = (ranges: readonly StepRange[], width: number): StepRange[] =>
  union(
    ranges.map(([first, last]) => [
      Math.floor(first / width) * width,
      (Math.floor(last / width) + 1) * width - 1,
    ]),
  )

/** Shrinks each range to the buckets of `width` steps that lie wholly inside it. */
export const inner = (ranges: readonly StepRange[], width: number): StepRange[] =>
  union(
    ranges.map(([first, last]) => [
      Math.ceil(first / width) * width,
      Math.floor((last + 1) / width) * width - 1,
    ]),
  )

/** The parts of the ranges that lie inside `bounds`. */
export const clipped = (ranges: readonly StepRange[], bounds: StepRange): StepRange[] =>
  union(ranges.map(([first, last]) => [Math.max(first, bounds[0]), Math.min(last, bounds[1])]))

/** The steps of `bounds` that are in none of the ranges. */
export function without(bounds: StepRange, ranges: readonly StepRange[]): StepRange[] {
  const rest: StepRange[] = []
  let next = bounds[0]
  for (const [first, last] of clipped(ranges, bounds)) {
    if (first > next) rest.push([next, first - 1])
    next = last + 1
  }
  return next <= bounds[1] && next < Infinity ? [...rest, [next, bounds[1]]] : rest
}

export const overlaps = (ranges: readonly StepRange[], [first, last]: StepRange): boolean =>
  ranges.some((range) => range[0] <= last && range[1] >= first)

/** At most `most` ranges that cover the given ones: the smallest gaps are closed. */
export function covering(ranges: readonly StepRange[], most: number): StepRange[] {
  const all = union(ranges)
  const gaps = all.slice(1).map(([first], i): StepRange => [all[i]![1], first])
  gaps.sort((a, b) => b[1] - b[0] - (a[1] - a[0]))
  return union([...all, ...gaps.slice(most - 1)])
}

/** The index of the last step that is at most `step`, or -1. */
export function lastAtMost(steps: ArrayLike<number>, step: number): number {
  let [low, high] = [0, steps.length]
  while (low < high) {
    const middle = (low + high) >>> 1
    if (steps[middle]! <= step) low = middle + 1
    else high = middle
  }
  return low - 1
}
