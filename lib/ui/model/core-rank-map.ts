/**
 * One metric of all ranks over the steps: the picture in which a slow rank is a stripe. Pure.
 *
 * In: values, by step. Out: a cell per rank and column. Invariants: a column is all steps from a multiple of
 * its width on; a cell is the mean of its steps, so that one slow step of everybody hides no rank that is
 * always slow; `ratio` and `late` compare each value with the median over ranks of its own step, so that what
 * is slow for all is slow for nobody.
 */
import type { RankMap } from './core-frame.ts'
import { METRIC } from './core-list.ts'

/** What a cell tells: the value, how many times the usual one it is, or by how much it is more. */
export type Basis = 'value' | 'ratio' | 'late'

/** Only of times does it say something to compare ranks, whatever they are. */
const isTime = (metric: string): boolean => /time|_ms|latency|duration/i.test(metric)
const isOwn = (metric: string): boolean => /compute|own|forward|backward/i.test(metric)

/**
 * What a map shows: `late` or `metric:<name>`; '': the part of a step that is a rank's own, where a run logs
 * that, since all ranks of a step wait for the slowest; else when each rank logs, whatever it logs.
 */
export function shownBy(map: string, metrics: readonly string[]): { metric: string; basis: Basis } {
  const own = map === '' ? metrics.find((name) => isTime(name) && isOwn(name)) : undefined
  const metric = own ?? (map.startsWith(METRIC) ? map.slice(METRIC.length) : '')
  if (metric === '') return { metric: metrics[0] ?? '', basis: 'late' }
  return { metric, basis: isTime(metric) ? 'ratio' : 'value' }
}

interface Column {
  step: number
  sums: Map<number, { sum: number; n: number }>
}

export class RankMapBuilder {
  /** Steps per column. */
  width = 1
  readonly basis: Basis
  #columns: Column[] = []
  /** Of the step that is being told. */
  #step = -1
  #values = new Map<number, number>()
  readonly #most: number

  constructor(most: number, basis: Basis) {
    this.#most = most
    this.basis = basis
  }

  /** Steps never go back; of one rank and step the last value holds. */
  add(step: number, rank: number, value: number): void {
    if (step !== this.#step) this.#close()
    this.#step = step
    if (Number.isFinite(value)) this.#values.set(rank, value)
  }

  /** Drops the columns with steps from `step` on, and returns the step from which to add values again. */
  dropFrom(step: number): number {
    this.#close()
    if (step > this.#step) return step
    const begin = Math.floor(step / this.width) * this.width
    this.#step = begin - 1
    const count = this.#columns.length
    this.#columns = this.#columns.filter((column) => column.step < begin)
    if (this.width === 1 || this.#columns.length >= count / 2 || count < 4) return begin
    // After a long rewind the remaining columns are too wide for the shorter run.
    this.#columns = []
    this.width = 1
    this.#step = -1
    return 0
  }

  /** Merges columns until each has at least so many steps. */
  widenTo(steps: number): void {
    this.#close()
    while (this.width < steps) this.#widen()
  }

  map(metric: string): RankMap {
    this.#close()
    const ranks = [...new Set(this.#columns.flatMap(({ sums }) => [...sums.keys()]))].sort((a, b) => a - b)
    const cells = new Float64Array(ranks.length * this.#columns.length).fill(NaN)
    for (const [row, rank] of ranks.entries()) {
      for (const [at, { sums }] of this.#columns.entries()) {
        const found = sums.get(rank)
        if (found !== undefined) cells[row * this.#columns.length + at] = found.sum / found.n
      }
    }
    const steps = Float64Array.from(this.#columns, ({ step }) => step)
    return { metric, ranks, width: this.width, steps, cells }
  }

  #close(): void {
    if (this.#values.size === 0) return
    const usual = this.basis === 'value' ? 0 : medianOf([...this.#values.values()])
    const { sums } = this.#columnOf(this.#step)
    for (const [rank, value] of this.#values) {
      const found = sums.get(rank) ?? { sum: 0, n: 0 }
      found.sum += this.basis !== 'ratio' ? value - usual : usual === 0 ? 1 : value / usual
      found.n++
      sums.set(rank, found)
    }
    this.#values.clear()
    while (this.#columns.length > this.#most) this.#widen()
  }

  #columnOf(step: number): Column {
    const begin = Math.floor(step / this.width) * this.width
    const last = this.#columns.at(-1)
    if (last?.step === begin) return last
    const column = { step: begin, sums: new Map<number, { sum: number; n: number }>() }
    this.#columns.push(column)
    return column
  }

  #widen(): void {
    this.width *= 2
    const narrow = this.#columns
    this.#columns = []
    for (const { step, sums } of narrow) {
      const column = this.#columnOf(step)
      for (const [rank, { sum, n }] of sums) {
        const found = column.sums.get(rank)
        column.sums.set(rank, found === undefined ? { sum, n } : { sum: found.sum + sum, n: found.n + n })
      }
    }
  }
}

function medianOf(values: number[]): number {
  values.sort((a, b) => a - b)
  const middle = values.length >> 1
  return values.length % 2 === 1 ? values[middle]! : (values[middle - 1]! + values[middle]!) / 2
}

interface Cell { step: number; value: number }

const cellsOf = ({ steps, cells }: RankMap, row: number): Cell[] =>
  Array.from(steps, (step, at) => ({ step, value: cells[row * steps.length + at]! }))
    .filter(({ value }) => Number.isFinite(value))
const meanOf = (part: readonly Cell[]): number =>
  part.reduce((sum, { value }) => sum + value, 0) / (part.length || 1)
const slopeOf = (a: Cell, b: Cell): number => (b.value - a.value) / (b.step - a.step)

/**
 * `slowSince` for a map of `late`. Where the others wait for a slow rank, it is late by the same time in each
 * step. Where they do not, it falls further behind, and became slow where that line bends upwards.
 */
export function lateSince(map: RankMap, row: number): number | null {
  const from = slowSince(map, row)
  if (from === null) return null
  const known = cellsOf(map, row)
  const [before, after] = [known.filter(({ step }) => step < from), known.filter(({ step }) => step >= from)]
  const quarter = Math.ceil(after.length / 4)
  const growth = meanOf(after.slice(-quarter)) - meanOf(after.slice(0, quarter))
  if (growth <= (meanOf(after) - meanOf(before)) / 2) return from
  const [first, last] = [known[0]!, known.at(-1)!]
  const overChord = ({ step, value }: Cell): number => value - step * slopeOf(first, last)
  const bend = known.reduce((lowest, one) => overChord(one) < overChord(lowest) ? one : lowest)
  return slopeOf(first, bend) < slopeOf(bend, last) / 2 ? bend.step : null
}

/**
 * From which step on a rank is as slow as it is now; null: it was from the beginning, or is not. Where the
 * sum of what differs from its mean is lowest, the level changed (the CUSUM of E. S. Page, Biometrika 1954).
 */
export function slowSince(map: RankMap, row: number): number | null {
  const known = cellsOf(map, row)
  const mean = meanOf(known)
  let [sum, lowest, from] = [0, 0, 0]
  for (const [at, { value }] of known.entries()) {
    sum += value - mean
    if (sum >= lowest) continue
    lowest = sum
    from = at + 1
  }
  if (from === 0 || from >= known.length) return null
  const [before, after] = [known.slice(0, from), known.slice(from)]
  const [usual, now] = [meanOf(before), meanOf(after)]
  const spread = Math.sqrt(meanOf(before.map((one) => ({ ...one, value: (one.value - usual) ** 2 }))))
  return now - usual > Math.max(2 * spread, 0.1 * Math.abs(usual)) ? known[from]!.step : null
}
