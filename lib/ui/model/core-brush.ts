/** The selections on the axes of the Sweep page. They hold values, since a new run can move an axis. Pure. */
import { greatest, least } from '../../base/extremes.ts'
import { finiteOf } from './core-importance.ts'
import { slotKeyOf, type Scale } from './core-sweep-scale.ts'
import type { Dimension } from './core-sweep.ts'
import { hasShapeOf } from './core-views.ts'

/** Positions on an axis, from 0 to 1. */
export type Range = readonly [low: number, high: number]

export interface Brush {
  /** The lowest and the highest selected number, or empty. */
  numbers: number[]
  /** The other selected values, by `slotKeyOf`. */
  slots: string[]
}

/** By column. */
export type Brushes = ReadonlyMap<string, Brush>

export function brushAt({ values, scale }: Dimension, [low, high]: Range): Brush {
  const slots = [...scale.slots].filter(([, at]) => at >= low && at <= high).map(([key]) => key)
  const within = values.filter((value, run) => {
    const at = scale.positions[run] ?? NaN
    return at >= low && at <= high && !scale.slots.has(slotKeyOf(value))
  })
  if (scale.kind === 'categorical' || high < scale.start) return { numbers: [], slots }
  // Converting a position back may miss a run's own value by rounding.
  const numbers = [scale.numberAt(low), scale.numberAt(high), ...within.map(Number)]
  const isEmpty = within.length === 0 && numbers[0] === numbers[1]
  return { numbers: isEmpty ? [] : [least(numbers), greatest(numbers)], slots }
}

/** Where a brush is drawn; undefined if the axis has none of its values. */
export function rangeOf(scale: Scale, { numbers, slots }: Brush): Range | undefined {
  const positions = [
    ...(scale.kind === 'categorical' ? [] : numbers.map(scale.positionOf)),
    ...slots.flatMap((key) => scale.slots.get(key) ?? []),
  ]
  return positions.length === 0 ? undefined : [least(positions), greatest(positions)]
}

/** Skips what is malformed, since a link can hold anything. Views of 0.1.0 hold ranges of positions. */
export function brushesOf(dimensions: readonly Dimension[], stored: Record<string, unknown>): Brushes {
  return new Map(
    dimensions.flatMap((dimension): [string, Brush][] => {
      const one = stored[dimension.column]
      if (Array.isArray(one))
        return [[dimension.column, brushAt(dimension, [Number(one[0]), Number(one[1])])]]
      return hasShapeOf<Brush>(one, { numbers: [], slots: [] }) ? [[dimension.column, one]] : []
    }),
  )
}

function selects({ numbers: [low = NaN, high = NaN], slots }: Brush, value: unknown): boolean {
  const number = finiteOf(value) ?? NaN
  return (number >= low && number <= high) || slots.includes(slotKeyOf(value))
}

/** For each run, whether it is within the brush of every axis in `dimensions`. */
export const brushedRuns = (dimensions: readonly Dimension[], brushes: Brushes): boolean[] =>
  (dimensions[0]?.values ?? []).map((_, run) =>
    dimensions.every(({ column, values }) => {
      const brush = brushes.get(column)
      return brush === undefined || selects(brush, values[run])
    }),
  )
