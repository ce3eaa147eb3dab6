/** Computes merged rows for rows/*.parquet, by the same rules as `export`. */
import { present, valueAt } from '../base/assert.ts'
import { ROW_AT, ROW_STRIDE } from '../derived/row-files.ts'
import { AT } from '../query/charts/core-buckets.ts'
import { countedIn, orderOf, winnersOf, type Order } from '../query/core-order.ts'
import { clipped, overlaps, union, without, type StepRange } from '../query/core-ranges.ts'
import { Collector } from '../query/core-records.ts'
import { withMerged } from '../query/core-repeats.ts'
import { columnsOf, ranksOf, sampleOf } from '../query/core-rows.ts'
import type { History } from '../query/history.ts'
import { collect } from '../query/reading.ts'
import { Figures } from '../query/tables/core-figures.ts'
import type { Family, Metric } from '../state/model.ts'
import { valueOf } from '../state/rows/mesh.ts'
import { newSample, reduce, type View } from '../state/rows/reduce.ts'
import { ROW_RECORD_BYTES_MAX } from './limits.ts'
import type { Pass } from './part.ts'

/** Receives one row, laid out as `ROW_AT`. The array is reused. */
type TakeRow = (row: Float64Array) => void

interface Wanted {
  family: Family
  range: StepRange
}

const metricsOf = ({ metrics }: Family): Metric[] => metrics.filter(({ name }) => !name.startsWith('sys/'))

/** Gives all rows in the changed steps of each family, in no particular order. */
export function computeRows(
  pass: Pass,
  history: History,
  changed: ReadonlyMap<Family, readonly StepRange[]>,
  take: TakeRow,
): void {
  const row = new Float64Array(ROW_STRIDE)
  const wanted = [...changed].flatMap(([family, ranges]) =>
    ranges.flatMap((range) => {
      const plain = clipped(pass.plain.rangesOf(family), range)
      for (const steps of plain) takePlain(pass, { family, range: steps }, row, take)
      return without(range, plain).map((rest): Wanted => ({ family, range: rest }))
    }),
  )
  // Grouping by length keeps one long range from dragging all other metrics through the whole run.
  const byLength = Map.groupBy(wanted, ({ range: [first, last] }) =>
    Math.floor(Math.log2(last - first + 1) / 3),
  )
  for (const similar of byLength.values()) {
    for (const span of union(similar.map(({ range }) => range))) {
      const inSpan = similar.filter(({ range }) => overlaps([span], range))
      readRows(pass, history, inSpan, span, take)
    }
  }
}

function takePlain({ plain }: Pass, { family, range }: Wanted, row: Float64Array, take: TakeRow): void {
  for (const metric of metricsOf(family)) {
    for (const { bucket, isNull } of plain.rowsOf(metric, range)) {
      const field = (at: number): number => valueAt(bucket, at)
      row[ROW_AT.metric] = metric.id
      row[ROW_AT.step] = field(AT.firstStep)
      row[ROW_AT.time] = wholeMs(field(AT.firstTime))
      row[ROW_AT.value] = field(AT.last)
      row[ROW_AT.min] = field(AT.min)
      row[ROW_AT.max] = field(AT.max)
      row[ROW_AT.count] = field(AT.count) - field(AT.odd)
      row[ROW_AT.isNull] = Number(isNull)
      take(row)
    }
  }
}

/** An import may have fractions, and adding 0 turns -0 into an integer. */
const wholeMs = (time: number): number => Math.round(time) + 0

function readRows(
  pass: Pass,
  history: History,
  all: Wanted[],
  [first, last]: StepRange,
  take: TakeRow,
): void {
  const metrics = [...new Set(all.map(({ family }) => family))].flatMap((family) => metricsOf(family))
  const merger = new Merger(take)
  for (let from = first; from <= last && from < Infinity;) {
    const options = { from, to: last + 1, bytesMax: ROW_RECORD_BYTES_MAX }
    const collector = new Collector(metrics, history.members, options)
    for (const reading = collect(pass.ledger, history, collector); reading.next().done !== true;);
    for (const { family, range } of all) {
      const order = orderOf(collector.of(family))
      const winners = winnersOf(order, countedIn(order, family, history.timeline))
      for (const metric of metricsOf(family)) {
        merger.merge(metric, history.metrics.viewOf(metric), withMerged(winners, metric, history), range)
      }
    }
    from = collector.upTo
  }
}

class Merger {
  readonly #take: TakeRow
  readonly #row = new Float64Array(ROW_STRIDE)
  readonly #figures = new Figures()
  #sample = newSample(0)

  constructor(take: TakeRow) {
    this.#take = take
  }

  merge(metric: Metric, view: View, order: Order, [first, last]: StepRange): void {
    const { records, steps, starts, of, at } = order
    const [columns, ranks, row] = [columnsOf(records, metric), ranksOf(records), this.#row]
    const weights = records.some((one) => one.weights !== null) ? records.map((one) => one.weights) : null
    row[ROW_AT.metric] = metric.id
    for (let i = 0; i < steps.length; i++) {
      const [step, lowest] = [valueAt(steps, i), valueAt(starts, i)]
      if (step < first || step > last) continue
      row[ROW_AT.step] = step
      const { times } = present(records[valueAt(of, lowest)], 'a row has a record')
      row[ROW_AT.time] = wholeMs(valueAt(times, valueAt(at, lowest)))
      if (view === 'mean' && this.#figures.takeMean(order, i, columns, weights, ranks)) {
        this.#give(this.#figures.mean, this.#figures)
        continue
      }
      this.#sample = sampleOf(this.#sample, order, columns, ranks, i)
      const stats = reduce(this.#sample)
      this.#give(valueOf(this.#sample, stats, view), stats)
    }
  }

  #give(value: number | null, { min, max, count }: Pick<Figures, 'min' | 'max' | 'count'>): void {
    const row = this.#row
    row[ROW_AT.value] = value ?? NaN
    row[ROW_AT.isNull] = value === null ? 1 : 0
    row[ROW_AT.min] = min
    row[ROW_AT.max] = max
    row[ROW_AT.count] = count
    this.#take(row)
  }
}
