/** A growing list of whole numbers, stored as arithmetic runs, of which only the newest are kept. Pure. */
import { valueAt } from '../../base/assert.ts'

export interface Series {
  length: number
  /** For each run: the index of its first number, that number, and the stride. */
  runs: number[]
}

const WIDTH = 3

export const newSeries = (): Series => ({ length: 0, runs: [] })

/** The lowest number in [low, high) that passes a test which all higher ones pass too; else `high`. */
export function search(low: number, high: number, test: (n: number) => boolean): number {
  while (low < high) {
    const middle = Math.floor((low + high) / 2)
    if (test(middle)) high = middle
    else low = middle + 1
  }
  return low
}

/** @param runsMax At least so many runs are kept, and at most twice as many. */
export function append(series: Series, value: number, runsMax: number): void {
  const { runs } = series
  const [last, index] = [runs.length - WIDTH, series.length++]
  if (last >= 0) {
    const offset = index - valueAt(runs, last)
    if (offset === 1) runs[last + 2] = value - valueAt(runs, last + 1)
    if (value === valueAt(runs, last + 1) + offset * valueAt(runs, last + 2)) return
  }
  if (runs.length >= 2 * WIDTH * runsMax) runs.splice(0, runs.length - WIDTH * runsMax)
  runs.push(index, value, 0)
}

/** Where the last run begins whose field is below `limit`; negative if there is none. */
function runBelow(runs: readonly number[], field: 0 | 1, limit: number): number {
  const last = runs.length - WIDTH
  // Ranks are seldom far apart, so most questions are about the newest run.
  if (last < 0 || valueAt(runs, last + field) < limit) return last
  return WIDTH * (search(0, last / WIDTH, (run) => !(valueAt(runs, WIDTH * run + field) < limit)) - 1)
}

/** NaN if there is no such number, or it is no longer kept. */
export function numberAt({ length, runs }: Series, index: number): number {
  const run = index < length ? runBelow(runs, 0, index + 1) : -1
  return run < 0 ? NaN : valueAt(runs, run + 1) + (index - valueAt(runs, run)) * valueAt(runs, run + 2)
}

/** How many numbers of an ascending series from 0 on are lower. NaN if that is no longer known. */
export function countBelow({ length, runs }: Series, value: number): number {
  if (value <= 0 || length === 0) return 0
  if (value === Infinity) return length
  const run = runBelow(runs, 1, value)
  if (run < 0) return runs[0] === 0 && !Number.isNaN(value) ? 0 : NaN
  const within = Math.ceil((value - valueAt(runs, run + 1)) / valueAt(runs, run + 2))
  return Math.min(runs[run + WIDTH] ?? length, valueAt(runs, run) + within)
}
