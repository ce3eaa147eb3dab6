/**
 * Merged rows and points by column, out of ordered records. Pure.
 *
 * In: the order of a family's records, one of its metrics. Out: its rows or points, added to a table that
 * grows.
 */
import type { Reduce } from '../record/index.ts'
import { attemptOf } from '../state/membership/members.ts'
import { valueOf } from '../state/rows/mesh.ts'
import type { Metric } from '../state/model.ts'
import { newSample, quantiles, reduce, reserve, type Sample, type View } from '../state/rows/reduce.ts'
import type { Order } from './core-order.ts'
import { Figures } from './tables/core-figures.ts'
import type { Records } from './core-records.ts'
import { Builder } from './tables/core-table.ts'
import type { TextRecord } from './streams/texts.ts'

const ROW = {
  metric: 'dict', step: 'f64', value: 'number', count: 'i32', expected: 'i32', mean: 'f64', min: 'f64',
  max: 'f64', minRank: 'i32', maxRank: 'i32', std: 'f64', sum: 'f64', median: 'f64', p95: 'f64', last: 'f64',
  nan: 'i32', inf: 'i32', sealed: 'bool', amended: 'bool', role: 'dict', time: 'f64',
} as const

/** What the rows of all metrics of a family share. */
export interface RowPlan {
  /** One entry per rank. */
  order: Order
  /** By row. */
  expected: Int32Array
  /** By row: 0 or 1. */
  sealed: Uint8Array
  amended: Uint8Array
}

export class Rows extends Builder<typeof ROW> {
  private readonly figures = new Figures()
  private sample: Sample = newSample(64)

  constructor(rows: number, rowsMax?: number) {
    super(ROW, rows, rowsMax)
  }

  /** Adds rows from `row` on while there is room; returns the next one. */
  add(metric: Metric, view: View, { order, expected, sealed, amended }: RowPlan, row: number): number {
    const { cells, length, figures } = this
    const { records, steps } = order
    const columns = columnsOf(records, metric)
    const ranks = ranksOf(records)
    const name = this.place('metric', metric.name)
    const count = Math.min(steps.length - row, this.room - length)
    cells.metric.fill(name, length, length + count)
    cells.role.fill(this.place('role', metric.role), length, length + count)
    cells.expected.set(expected.subarray(row, row + count), length)
    cells.step.set(steps.subarray(row, row + count), length)
    cells.sealed.set(sealed.subarray(row, row + count), length)
    cells.amended.set(amended.subarray(row, row + count), length)
    const weights = records.some((one) => one.weights !== null) ? records.map((one) => one.weights) : null
    for (let i = 0; i < count; i++) {
      const lowest = order.starts[row + i]!
      cells.time[length + i] = records[order.of[lowest]!]!.times[order.at[lowest]!]!
      const isPlain = typeof view === 'string' && view !== 'rank0'
      if (isPlain && figures.take(order, row + i, columns, weights, ranks)) {
        this.putPlain(length + i, view)
        continue
      }
      // Few are not plain: the rule itself works them out.
      this.sample = sampleOf(this.sample, order, columns, ranks, row + i)
      this.put(length + i, view)
    }
    this.length = length + count
    return row + count
  }

  private putPlain(row: number, view: Exclude<Reduce, 'rank0'>): void {
    const { cells, figures } = this
    cells.value[row] = figures[view]
    cells.count[row] = figures.count
    cells.mean[row] = figures.mean
    cells.min[row] = figures.min
    cells.max[row] = figures.max
    cells.minRank[row] = figures.minRank
    cells.maxRank[row] = figures.maxRank
    cells.std[row] = figures.std
    cells.sum[row] = figures.sum
    cells.median[row] = figures.median
    cells.p95[row] = figures.p95
    cells.last[row] = figures.last
  }

  private put(row: number, view: View): void {
    const { cells, sample } = this
    const stats = reduce(sample)
    const value = valueOf(sample, stats, view)
    cells.value[row] = value ?? NaN
    if (value === null) this.setNull('value', row)
    const isEmpty = stats.count === 0
    const all = { ...stats, ...quantiles(sample, stats) }
    for (const name of ['count', 'nan', 'inf'] as const) cells[name][row] = all[name]
    for (const name of ['mean', 'min', 'max', 'std', 'sum', 'median', 'p95', 'last'] as const) {
      cells[name][row] = isEmpty ? NaN : all[name]
    }
    for (const name of ['minRank', 'maxRank'] as const) {
      cells[name][row] = all[name]
      if (isEmpty) this.setNull(name, row)
    }
  }
}

export function sampleOf(
  sample: Sample, { records, starts, of, at }: Order, columns: readonly Float64Array[], ranks: Float64Array,
  row: number,
): Sample {
  const from = starts[row]!
  const n = starts[row + 1]! - from
  const all = reserve(sample, n)
  all.n = n
  for (let i = 0; i < n; i++) {
    const one = of[from + i]!
    const place = at[from + i]!
    const { member, weights } = records[one]!
    all.holders[i] = member
    all.ranks[i] = ranks[one]!
    all.values[i] = columns[one]![place]!
    all.weights[i] = weights === null ? NaN : weights[place]!
  }
  return all
}

/** The values of a metric, by the place of the records. */
export const columnsOf = (records: readonly Records[], metric: Metric): Float64Array[] =>
  records.map(({ shape, columns }) => columns[shape.column.get(metric)!]!)

export const ranksOf = (records: readonly Records[]): Float64Array =>
  Float64Array.from(records, ({ member }) => member.seat!.rank)

/** Columns of a point that say something of few: where they hold nothing, an object leaves them out. */
export const SPARSE: ReadonlySet<string> = new Set(['superseded', 'rejected', 'node'])

const POINT = {
  metric: 'dict', step: 'f64', rank: 'i32', value: 'number', weight: 'f64', time: 'f64', instance: 'dict',
  attempt: 'i32', superseded: 'bool', rejected: 'dict', node: 'dict', role: 'dict',
} as const

export interface PointPlan {
  order: Order
  /** By entry: its row, and 1 where a later value replaced it. */
  rows: Uint32Array
  superseded: Uint8Array
}

export class Points extends Builder<typeof POINT> {
  constructor(rows: number, rowsMax?: number) {
    super(POINT, rows, rowsMax)
  }

  /** Adds points from `entry` on while there is room; returns the next one. `rank`: only of this one. */
  add(metric: Metric, { order, rows, superseded }: PointPlan, entry: number, rank: number | null): number {
    const { cells } = this
    const { records, steps, of, at } = order
    const columns = columnsOf(records, metric)
    const origins = records.map(({ member, isUnmatched }) => ({
      rank: member.unpack().origin.rank, instance: this.place('instance', member.instance),
      attempt: attemptOf(member),
      rejected: this.place('rejected', isUnmatched === true ? 'unmatched'
        : member.state === 'rank-conflict' ? 'rank-conflict' : null),
      node: this.place('node', member.unpack().origin.role === 'agent' ? member.unpack().origin.node : null),
    }))
    const name = this.place('metric', metric.name)
    const role = this.place('role', metric.role)
    let to = this.length
    for (; entry < rows.length && to < this.room; entry++) {
      const one = of[entry]!
      const place = at[entry]!
      const origin = origins[one]!
      if (rank !== null && origin.rank !== rank) continue
      const { times, weights } = records[one]!
      cells.metric[to] = name
      cells.role[to] = role
      cells.step[to] = steps[rows[entry]!]!
      cells.rank[to] = origin.rank
      cells.value[to] = columns[one]![place]!
      cells.weight[to] = weights === null ? NaN : weights[place]!
      cells.time[to] = times[place]!
      cells.instance[to] = origin.instance
      cells.attempt[to] = origin.attempt
      cells.superseded[to] = superseded[entry]!
      cells.rejected[to] = origin.rejected
      cells.node[to++] = origin.node
    }
    this.length = to
    return entry
  }
}

const TEXT = { time: 'f64', rank: 'i32', stream: 'dict', line: 'text', role: 'dict' } as const

export class TextRows extends Builder<typeof TEXT> {
  constructor() {
    super(TEXT)
  }

  add({ time, rank, stream, line, role }: TextRecord): void {
    const { cells } = this
    const row = this.length++
    cells.time[row] = time
    cells.rank[row] = rank
    cells.stream[row] = this.place('stream', stream)
    cells.line.push(line)
    cells.role[row] = this.place('role', role)
  }
}
