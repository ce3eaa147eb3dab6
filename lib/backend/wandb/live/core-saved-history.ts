/** The history's part of `position.json`, and how that of format 1 is read. Pure. */
import type { Omitted } from '../../port.ts'
import { TIMES } from '../core-records.ts'
import { isAutomatic, ownAxisOf, StepSync, type SavedAxes, type Step, type Value } from '../core-step.ts'
import type { Newest } from '../core-summary.ts'

/** The values of a series that travel in the lines of other steps, with their own step under `axis`. */
export interface SideSeries {
  axis: string
  queue: (Value & { step: number })[]
}

export interface HistoryFacts {
  /** The `_step` of the last line. */
  last: number
  /** Some line's `_step` is not its true step. */
  isReordered: boolean
  /** The server has lines without their true step, which a chart over that axis would not show. */
  lacksAxis: boolean
  isWandbScript: boolean
  /** The automatic metrics count faster than the script's steps, and are side series. */
  isAhead: boolean
  /** The points of values that need no line. The next line counts them. */
  carried: number
  /** In ms since the epoch: the newest record, the newest one at the last line, and the last rewind. */
  takenAt: number
  linedAt: number
  rewoundAt: number
  downsampled: Omitted
}

export interface SavedHistory extends HistoryFacts, SavedAxes {
  held: (Omit<Step, 'values'> & { values: [name: string, value: Value][] })[]
  sides: [name: string, side: SideSeries][]
  newest: [name: string, newest: Newest][]
}

export const emptyHistory = (last = -1): SavedHistory => ({
  last,
  isReordered: false,
  lacksAxis: false,
  isWandbScript: false,
  isAhead: false,
  carried: 0,
  takenAt: 0,
  linedAt: 0,
  rewoundAt: 0,
  downsampled: { points: 0, names: [] },
  held: [],
  sides: [],
  newest: [],
  axes: [],
  axisValues: [],
})

export interface HistoryOfFormat1 extends Pick<SavedHistory, 'last' | 'newest' | 'axes' | 'downsampled'> {
  held: [step: number, values: [name: string, value: Value][]][]
  sides: [name: string, side: SideSeries & { series: string }][]
  ahead: readonly string[]
  late: Omitted
  skipped: Omitted
}

/** If format 1 has skipped values or split a metric, the result has the whole history sent again. */
export function fromFormat1(old: HistoryOfFormat1): SavedHistory {
  const { last, newest, downsampled, late, skipped } = old
  const isAhead = old.ahead.length > 0
  const isSide = (name: string): boolean => isAhead && isAutomatic(name)
  const [sync, known] = [new StepSync(), new Map(newest)]
  for (const [name, axis] of old.axes) sync.define(name, axis, known.get(axis))
  const split = old.sides.filter(([name, { series }]) => series !== name && !isSide(name))
  return {
    ...emptyHistory(last),
    ...sync.save(),
    isReordered: split.length > 0 || late.points + skipped.points > 0,
    lacksAxis: last >= 0,
    isAhead,
    carried: split.flatMap(([, { queue }]) => queue).reduce((sum, { points }) => sum + points, late.points),
    downsampled,
    newest,
    held: old.held.map(([step, all]) => {
      const timeOf = (time: string): string => all.find(([name]) => name === time)?.[1].json ?? '0'
      const values = all.filter(([name]) => !TIMES.includes(name))
      return { step, times: [timeOf('_timestamp'), timeOf('_runtime')], values }
    }),
    sides: old.sides
      .filter((side) => !split.includes(side))
      .map(([name, { axis, queue }]) => [name, { axis: isSide(name) ? ownAxisOf(name) : axis, queue }]),
  }
}
