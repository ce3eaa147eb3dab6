/** The axis of one hyperparameter or metric in the sweep plots. Pure. */
import { shortValues } from '../../reader/core-labels.ts'
import { compareParams, identityOf, paramText } from './core-groups.ts'
import { finiteOf } from './core-importance.ts'
import { meanAndStd } from './core-statistics.ts'
import { formatValue, tickLabels } from './core-units.ts'

export interface Tick {
  /** 0 to 1 along the axis. */
  at: number
  label: string
}

export interface Scale {
  kind: 'linear' | 'log' | 'categorical'
  /** The position of each given value, 0 to 1. */
  positions: number[]
  /** Ascending. */
  ticks: Tick[]
  /** Where the numbers begin. Below it are the slots of text, NaN, missing values and a log axis's 0. */
  start: number
  /** The position of each slot, by `slotKeyOf`. */
  slots: ReadonlyMap<string, number>
  /** Both stop at the ends of the numbers. */
  positionOf: (number: number) => number
  numberAt: (position: number) => number
}

export const slotKeyOf = (value: unknown): string =>
  typeof value === 'number' ? String(value) : identityOf(value)

/** Values must span this factor for a log axis. */
const LOG_RATIO_MIN = 20
/** The number of ticks to aim for. A grid with no more values than this has a tick at each. */
const TICKS = 6
/** The largest share of a numeric axis that one slot takes, and that all of them take. */
const [SLOT, SLOTS] = [0.14, 0.5]

/** The short form of a value on an axis or in a table. */
export const shortText = (value: unknown): string =>
  typeof value === 'number' && !Number.isInteger(value) ? formatValue(value) : paramText(value)

/**
 * Chooses an axis on which every value has a position.
 *
 * @param values One per run, of any type.
 * @param options `isCategorical` spaces numbers evenly. `metric` gives its unit and round ticks.
 */
export function scaleOf(values: readonly unknown[], { isCategorical = false, metric = '' } = {}): Scale {
  const all = values.map((value) => (isCategorical ? null : finiteOf(value)))
  const isLog = suitsLog(all.filter((one) => one !== null))
  const numbers = all.map((one) => (isLog && one === 0 ? null : one))
  const others = new Map(values.filter((_, at) => numbers[at] === null).map((one) => [slotKeyOf(one), one]))
  const slots = [...others.values()].sort(compareParams)
  const distinct = [...new Set(numbers.filter((one) => one !== null))].sort((a, b) => a - b)
  const start = distinct.length === 0 ? 1 : Math.min(SLOTS, SLOT * slots.length)
  const slotAt = (at: number): number =>
    distinct.length > 0 ? (start * at) / slots.length : slots.length > 1 ? at / (slots.length - 1) : 0.5
  const slotOf = new Map(slots.map((value, at) => [slotKeyOf(value), slotAt(at)]))
  const warp = isLog ? Math.log10 : (value: number): number => value / 2
  const [low, high] = [distinct[0] ?? 0, distinct.at(-1) ?? 0]
  const span = warp(high) - warp(low)
  const place = (value: number): number =>
    start +
    (1 - start) * (span > 0 ? Math.min(1, Math.max(0, (warp(Math.max(low, value)) - warp(low)) / span)) : 0.5)
  const numberAt = (position: number): number => {
    const own = distinct.find((one) => place(one) === position)
    const warped = warp(low) + (span * (position - start)) / (1 - start)
    return own ?? Math.min(high, Math.max(low, isLog ? 10 ** warped : 2 * warped))
  }
  const isGrid = distinct.length <= (metric === '' ? TICKS : 1)
  const marks = isGrid ? distinct : isLog ? logTicks(low, high) : linearTicks(low, high)
  const labels = isGrid ? marks.map((mark) => (metric ? formatValue(mark, metric) : shortText(mark))) : null
  return {
    kind: distinct.length === 0 ? 'categorical' : isLog ? 'log' : 'linear',
    positions: numbers.map((one, at) => (one === null ? slotOf.get(slotKeyOf(values[at]))! : place(one))),
    ticks: [
      ...shortValues(slots.map(shortText)).map((label, at) => ({ at: slotAt(at), label })),
      ...(labels ?? tickLabels(marks, metric)).map((label, at) => ({ at: place(marks[at]!), label })),
    ],
    start,
    slots: slotOf,
    positionOf: place,
    numberAt,
  }
}

/** Uniform samples from 0 to 1 also span decades, so a log axis must spread the values at least as evenly. */
function suitsLog(numbers: readonly number[]): boolean {
  const sorted = numbers.filter((one) => one !== 0).sort((a, b) => a - b)
  if (!(sorted[0]! > 0 && sorted.at(-1)! / sorted[0]! >= LOG_RATIO_MIN)) return false
  const skew = (ascending: number[]): number =>
    Math.abs((meanAndStd(ascending).mean - ascending[0]!) / (ascending.at(-1)! - ascending[0]!) - 0.5)
  return skew(sorted.map(Math.log10)) <= skew(sorted) + 1e-9
}

function linearTicks(low: number, high: number): number[] {
  const rough = high / TICKS - low / TICKS
  const unit = 10 ** Math.floor(Math.log10(rough))
  const step = unit * ([1, 2, 5].find((factor) => factor * unit >= rough) ?? 10)
  const first = Math.ceil(low / step)
  const ticks = Array.from({ length: TICKS + 1 }, (_, at) => Number(((first + at) * step).toPrecision(15)))
  const within = [...new Set(ticks)].filter((tick) => tick >= low && tick <= high)
  return within.length > 0 ? within : [low, high]
}

function logTicks(low: number, high: number): number[] {
  const [first, last] = [Math.floor(Math.log10(low)), Math.ceil(Math.log10(high))]
  const stride = Math.ceil((last - first) / (TICKS + 2))
  const ticks: number[] = []
  for (let power = first; power <= last; power += stride) {
    for (const factor of last - first <= 4 ? [1, 3] : [1]) ticks.push(Number(`${factor}e${power}`))
  }
  return ticks.filter((tick) => tick >= low && tick <= high)
}

/** Drops ticks until their labels are at least `gap` apart, as a share of the axis. */
export function spacedTicks(ticks: readonly Tick[], gap: number): Tick[] {
  const kept: Tick[] = []
  for (const tick of ticks) if (kept.length === 0 || tick.at - kept.at(-1)!.at >= gap) kept.push(tick)
  return kept
}
