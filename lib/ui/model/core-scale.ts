/** The range and the ticks of a chart's y axis. Pure. */

export type Range = [min: number, max: number]

/** Limits that the user set. A missing one follows the data. */
export interface Limits {
  min?: number | undefined
  max?: number | undefined
}

/** Free space above and below the data, as a share of their range. */
const MARGIN = 0.06

/** Why these limits cannot be applied; '' if they can. */
export function limitsError({ min, max }: Limits, isLog: boolean): string {
  const given = [min, max].filter((limit) => limit !== undefined)
  if (given.some((limit) => !Number.isFinite(limit))) return 'Enter a number, such as 0.5 or 1e-3.'
  if (min !== undefined && max !== undefined && min >= max) return 'The minimum must be below the maximum.'
  return isLog && given.some((limit) => limit <= 0) ? 'A log scale needs limits above 0.' : ''
}

/** @param data The extremes of the visible values, positive on a log scale; null if there are none. */
export function fitRange(data: Range | null, isLog: boolean, limits: Limits = {}): Range {
  const { min, max } = limitsError(limits, isLog) === '' ? limits : ({} as Limits)
  const to = (value: number): number => (isLog ? Math.log10(value) : value)
  const from = (value: number): number => (isLog ? 10 ** value : value)
  const [first, last] = data ?? (isLog ? [1, 10] : [0, 1])
  const low = to(min ?? Math.min(first, max ?? Infinity))
  const high = to(max ?? Math.max(last, min ?? -Infinity))
  // A range of a few rounding errors has no ticks.
  const isFlat = high - low <= 1e-12 * Math.max(Math.abs(high), isLog ? 1 : 0)
  const margin = isFlat ? (isLog ? 0.3 : Math.abs(high) / 10 || 1) : (high - low) * MARGIN
  const floor = !isLog && !isFlat && low >= 0 ? 0 : -Infinity
  return [min ?? from(Math.max(floor, low - margin)), max ?? from(high + margin)]
}

/** At most `most` round values within a positive range, also one that is narrower than a decade. */
export function logTicks([min, max]: Range, most: number): number[] {
  if (!(min > 0 && max > min && max < Infinity)) return []
  const first = Math.floor(Math.log10(min))
  const decades = Array.from({ length: Math.ceil(Math.log10(max)) - first + 1 }, (_, at) => first + at)
  const ticksOf = (digits: readonly number[], every = 1): number[] =>
    decades
      .filter((power) => power % every === 0)
      .flatMap((power) => digits.map((digit) => Number(`${digit}e${power}`)))
      .filter((tick) => tick >= min && tick <= max)
  const fine = ticksOf([1, 2, 5])
  if (fine.length < 3) return evenTicks([min, max], Math.min(most, 5))
  const choices = [fine, ticksOf([1, 3]), ticksOf([1])]
  return choices.find(({ length }) => length <= most) ?? ticksOf([1], Math.ceil(decades.length / most))
}

/** At most `most` multiples of a round step. With `base` 1024, they are round in KiB, MiB or GiB. */
export function evenTicks([min, max]: Range, most: number, base = 1): number[] {
  if (!(max > min && max - min < Infinity)) return []
  const size = Math.max(Math.abs(min), Math.abs(max), 1)
  const unit = base === 1 ? 1 : base ** Math.floor(Math.log(size) / Math.log(base))
  const least = (max - min) / unit / most
  const power = Math.floor(Math.log10(least))
  const step = [1, 2, 5, 10, 20].map((digit) => Number(`${digit}e${power}`)).find((one) => one > least)!
  const first = Math.ceil(min / unit / step)
  return Array.from({ length: most }, (_, at) => unit * Number(((first + at) * step).toPrecision(15))).filter(
    (tick) => tick <= max,
  )
}

/**
 * Where a line crosses the edge of the plot on its way out. All numbers are positions.
 *
 * @param outwards 1 if positions beyond `edge` are higher, and -1 if they are lower.
 */
export function exitsOf(
  points: readonly (readonly [left: number, top: number])[],
  edge: number,
  outwards: 1 | -1,
): number[] {
  const isOut = (top: number): boolean => outwards * (top - edge) > 0.5
  return points.flatMap(([left, top], at) => {
    const before = points[at - 1]
    if (!isOut(top) || (before !== undefined && isOut(before[1]))) return []
    return before === undefined ? left : left + ((before[0] - left) * (top - edge)) / (top - before[1])
  })
}
