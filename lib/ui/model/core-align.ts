/**
 * Gives the runs of a chart the same buckets. Pure.
 *
 * A long run has wider buckets than a short one. Its means would be compared with single rows, which can lie
 * on either side of them, whichever run is lower at each step.
 */
import { greatest, least } from '../../base/extremes.ts'
import { lastAtMost } from '../../query/core-ranges.ts'
import type { Sent } from './core-frame.ts'
import type { Extents } from './core-log-x.ts'
import { joined } from './core-series.ts'

/**
 * A bucket is imposed on other runs only if it is narrow, on a linear or on a logarithmic axis. A zoom into a
 * report shows wide ones, and must not cost a short run its detail.
 */
const [RANGE_SHARE_MAX, STEP_SHARE_MAX] = [1 / 128, 1 / 8]
/** Runs have the same x at a step if they differ by less than this share of the shorter one's range. */
const X_SHARE_MAX = 0.05

/**
 * @param series One metric of several runs. Only those with the same x at each step are aligned.
 * @param extentsOf The x values of a series' buckets.
 * @returns What merges the overlapping buckets of one of these series, or of its axis.
 */
export function alignerOf(series: readonly Sent[], extentsOf: (one: Sent) => Extents): (one: Sent) => Sent {
  const filled = series.filter(({ length }) => length > 0)
  if (filled.length < 2 || filled.every(({ columns }) => columns.rows.every((rows) => rows <= 1)))
    return (one) => one
  const cellsByRun = new Map<string, Cells>()
  for (const alike of bySharedX(filled, extentsOf).filter(({ length }) => length > 1)) {
    const cells = cellsOf(alike)
    for (const { run } of alike) cellsByRun.set(run, cells)
  }
  return (one) => merged(one, cellsByRun.get(one.run))
}

/** Ascending step ranges that do not overlap. */
interface Cells {
  firsts: number[]
  lasts: number[]
}

const endOf = ({ columns }: Sent): number => columns.lastStep.at(-1) ?? NaN

function bySharedX(series: readonly Sent[], extentsOf: (one: Sent) => Extents): Sent[][] {
  const sets: { longest: Sent; extents: Extents; all: Sent[] }[] = []
  for (const one of series.toSorted((a, b) => endOf(b) - endOf(a))) {
    const extents = extentsOf(one)
    const [low = NaN, high = NaN] = [extents.low.at(-1), extents.high.at(-1)]
    const slack =
      X_SHARE_MAX *
      (greatest(extents.high.filter(Number.isFinite)) - least(extents.low.filter(Number.isFinite)))
    const set = sets.find(({ longest, extents: its }) => {
      // The step may lie between two of its buckets.
      const at = Math.max(0, lastAtMost(longest.columns.step, endOf(one)))
      return (
        high + slack >= least(its.low.subarray(at, at + 2)) &&
        low - slack <= greatest(its.high.subarray(at, at + 2))
      )
    })
    if (set === undefined) sets.push({ longest: one, extents, all: [one] })
    else set.all.push(one)
  }
  return sets.map(({ all }) => all)
}

function cellsOf(series: readonly Sent[]): Cells {
  const range = greatest(series.map(endOf)) - least(series.map(({ columns }) => columns.step[0] ?? NaN))
  const ends = new Map<number, number>()
  for (const { columns } of series) {
    for (let at = 0; at < columns.step.length; at++) {
      const [first, last] = [columns.step[at] ?? 0, columns.lastStep[at] ?? 0]
      const isNarrow = last - first <= Math.max(RANGE_SHARE_MAX * range, STEP_SHARE_MAX * first)
      if (isNarrow && last > (ends.get(first) ?? first)) ends.set(first, last)
    }
  }
  const cells: Cells = { firsts: [], lasts: [] }
  for (const [first, last] of [...ends].sort(([a], [b]) => a - b)) {
    const end = cells.lasts.at(-1) ?? -1
    if (first > end) cells.firsts.push(first)
    cells.lasts[cells.firsts.length - 1] = Math.max(end, last)
  }
  return cells
}

function merged(one: Sent, cells: Cells | undefined): Sent {
  if (cells === undefined || cells.firsts.length === 0) return one
  const keys = one.columns.step.map((step) => {
    const at = lastAtMost(cells.firsts, step)
    return step <= (cells.lasts[at] ?? -1) ? (cells.firsts[at] ?? step) : step
  })
  if (keys.every((key, at) => key !== keys[at - 1])) return one
  const columns = joined(one.columns, keys)
  return { ...one, columns, length: columns.step.length }
}
