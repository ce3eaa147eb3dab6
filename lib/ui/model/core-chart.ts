/**
 * The buckets that the server keeps of one chart. Pure.
 *
 * Buckets start at multiples of their width, so neither a refresh nor a zoom moves what was drawn. The newest
 * ones stay finer than the rest, so an update of a live run reads only the new steps, however wide the
 * chart's buckets are.
 */
import {
  AT,
  concat,
  countAt,
  lengthOf,
  NO_BUCKETS,
  STRIDE,
  widen,
  widthFor,
  within,
  type Buckets,
} from '../../query/charts/core-buckets.ts'
import type { StepRange } from '../../query/core-ranges.ts'
import { newColumns, type Columns, type Cut } from './core-series.ts'

/** The field of a bucket behind each column. */
const SOURCES = {
  step: AT.firstStep,
  time: AT.firstTime,
  value: AT.mean,
  smooth: AT.mean,
  min: AT.min,
  max: AT.max,
  minRank: AT.minRank,
  maxRank: AT.maxRank,
  count: AT.count,
  expected: AT.expected,
  odd: AT.odd,
  rows: AT.rows,
  lastStep: AT.lastStep,
  lastTime: AT.lastTime,
  last: AT.last,
  low: AT.low,
  high: AT.high,
  finite: AT.finite,
} as const

const floorTo = (step: number, width: number): number => Math.floor(step / width) * width

export class Chart {
  /** Times are by the aggregator's clock. */
  buckets: Buckets = NO_BUCKETS
  /** Steps per bucket: a power of two. */
  width = 1
  readonly most: number
  /** The buckets from this step on have this smaller width. */
  #fine = { from: 0, width: 1 }

  /** @param most The resolution to keep. Between two compactions there are up to twice as many buckets. */
  constructor(most: number) {
    this.most = most
  }

  /** The highest step, at most `step`, from which the buckets can be replaced. */
  boundary(step: number): number {
    if (step > (this.buckets.at(AT.lastStep - STRIDE) ?? -1)) return step
    const { from, width } = this.#fine
    const at = step >= from ? Math.max(from, floorTo(step, width)) : floorTo(step, this.width)
    // After a long rewind the remaining buckets are too wide for the shorter run.
    return this.width > 1 && lengthOf(within(this.buckets, 0, at - 1)) < this.most / 4 ? 0 : at
  }

  /** Replaces all buckets from a `boundary` on with `added`, which are `width` steps wide. */
  replace(from: number, added: Buckets, width: number): void {
    const kept = within(this.buckets, 0, from - 1)
    this.buckets = concat([kept, added])
    this.width = kept.length === 0 ? width : Math.max(this.width, width)
    if (width !== this.#fine.width || from < this.#fine.from) this.#fine = { from, width }
    if (lengthOf(this.buckets) <= 2 * this.most) return
    this.width = widthFor(this.buckets, this.width, this.most)
    this.buckets = widen(this.buckets, this.width).slice()
    this.#fine = { from: 0, width: this.width }
  }

  /** Whether these steps can be shown in about `most` buckets without reading finer ones. */
  resolves(steps: StepRange, most: number): boolean {
    return this.width === 1 || countAt(this.#covering(steps), this.width) > most
  }

  /** The buckets that overlap `steps`, merged into at most `most`. */
  cut(steps: StepRange, most: number): Cut {
    const part = this.#covering(steps)
    const width = widthFor(part, this.width, most)
    const shown = widen(part.slice(), width)
    const columns = newColumns(lengthOf(shown))
    for (const [name, field] of Object.entries(SOURCES)) {
      columns[name as keyof Columns] = columnOf(shown, field)
    }
    return { width, columns }
  }

  #covering([first, last]: StepRange): Buckets {
    return within(this.buckets, floorTo(first, this.width), floorTo(last, this.width) + this.width - 1)
  }
}

export function columnOf(buckets: Buckets, field: number): Float64Array {
  const column = new Float64Array(lengthOf(buckets))
  for (let place = 0; place < column.length; place++) column[place] = buckets[place * STRIDE + field]!
  return column
}

/** The inverse of `columnOf`. Fields without a column are 0. */
export function bucketsOf(
  columns: { length: number } & Partial<Record<keyof typeof AT, Float64Array>>,
): Buckets {
  const buckets = new Float64Array(columns.length * STRIDE)
  for (const [name, field] of Object.entries(AT)) {
    const column = columns[name as keyof typeof AT] ?? []
    for (let place = 0; place < column.length; place++) buckets[place * STRIDE + field] = column[place]!
  }
  return buckets
}
