/** What the lines of a chart have at the point under the pointer, and how a tooltip labels that. Pure. */
import { lastAtMost } from '../../query/core-ranges.ts'
import { isDeclared } from './core-axis.ts'

/** The columns of a drawn line, ascending by x. Steps are NaN where a point has none. */
export type Track = Record<'xs' | 'ys' | 'firstSteps' | 'lastSteps', Float64Array>

export interface ReadingOf<Line extends Track> {
  line: Line
  at: number
}

type Reading = ReadingOf<Track>

export function nearestPlace(xs: Float64Array, x: number): number {
  const at = Math.max(0, lastAtMost(xs, x))
  return (xs[at + 1] ?? Infinity) - x < x - (xs[at] ?? NaN) ? at + 1 : at
}

export const xOf = ({ line, at }: Reading): number => line.xs[at] ?? NaN

export const stepsOf = ({ line, at }: Reading): [first: number, last: number] => [
  Math.floor(line.firstSteps[at] ?? NaN),
  Math.floor(line.lastSteps[at] ?? NaN),
]

/** The point of each line that reaches as far as `near`, from the highest to the lowest. */
export function readingsAt<Line extends Track>(
  lines: readonly Line[],
  near: ReadingOf<Line>,
  axis: string,
): ReadingOf<Line>[] {
  const readings = lines.flatMap((line) => {
    if (line === near.line) return [near]
    const at = axis === 'step' ? placeByStep(line, near) : placeByX(line, near)
    return at === null ? [] : [{ line, at }]
  })
  // NaN comes first: it is what the reader must not miss.
  const height = (one: Reading): number =>
    Number.isNaN(one.line.ys[one.at]) ? Infinity : heightAt(one, near)
  return readings.sort((a, b) => height(b) - height(a) || 0)
}

function placeByStep({ xs, firstSteps, lastSteps }: Track, near: Reading): number | null {
  const [x, [first, last]] = [xOf(near), stepsOf(near)]
  if (!(last >= Math.floor(firstSteps[0] ?? NaN) && first <= (lastSteps.at(-1) ?? NaN))) return null
  const before = lastAtMost(firstSteps, x)
  return x <= (lastSteps[before] ?? -1) ? before : nearestPlace(xs, x)
}

/** Of the points that share an x, such as the rows of an epoch, the one nearest by step is comparable. */
function placeByX(line: Track, near: Reading): number | null {
  const [{ xs }, x] = [line, xOf(near)]
  if (!(x >= (xs[0] ?? NaN) && x <= (xs.at(-1) ?? NaN))) return null
  const [first, last] = stepsOf(near)
  const gapAt = (at: number): number => {
    const [from, to] = stepsOf({ line, at })
    return Math.abs(from + to - first - last)
  }
  const nearest = xs[nearestPlace(xs, x)] ?? x
  let best = lastAtMost(xs, nearest)
  for (let at = best - 1; xs[at] === nearest; at--) if (gapAt(at) < gapAt(best)) best = at
  return best
}

/** Where a line passes `near`. Its nearest point may be far away, and in another order than the lines. */
function heightAt({ line, at }: Reading, near: Reading): number {
  const middleOf = (one: Reading): number => stepsOf(one)[0] + stepsOf(one)[1]
  // Within one x, such as an epoch, the line advances by step.
  const positionOf = line.xs[at] === xOf(near) ? middleOf : xOf
  const [from, wanted, own] = [positionOf({ line, at }), positionOf(near), line.ys[at] ?? NaN]
  const other = { line, at: at + Math.sign(wanted - from) }
  if (positionOf === middleOf && xOf(other) !== xOf(near)) return own
  const height = own + (((line.ys[other.at] ?? NaN) - own) * (wanted - from)) / (positionOf(other) - from)
  return Number.isFinite(height) ? height : own
}

/** Which columns the readings need, so that none is taken for a value at the position of `near`. */
export function positionColumns(
  readings: readonly Reading[],
  near: Reading,
  axis: string,
): { hasSteps: boolean; hasX: boolean } {
  const repeatsX = (one: Reading): boolean => [-1, 1].some((by) => one.line.xs[one.at + by] === xOf(one))
  // A declared axis takes the place of the step, unless several steps have one x.
  const needsSteps = !isDeclared(axis) || readings.some(repeatsX)
  return {
    hasSteps: needsSteps && readings.some((one) => String(stepsOf(one)) !== String(stepsOf(near))),
    hasX: axis !== 'step' && readings.some((one) => xOf(one) !== xOf(near)),
  }
}
