/** Buckets computed from records: for steps that the pyramid does not hold, and to build it. */
import { present, valueAt } from '../../base/assert.ts'
import { wallMs } from '../../base/clock.ts'
import { SEAL_AFTER_MS } from '../../base/limits.ts'
import type { Ledger } from '../../ledger/index.ts'
import type { Family, Metric } from '../../state/model.ts'
import { concat, lengthOf, NO_BUCKETS, widen, widthFor, within, type Buckets } from './core-buckets.ts'
import { countedIn, orderOf, winnersOf, type Order } from '../core-order.ts'
import { inner, overlaps, union, type StepRange } from '../core-ranges.ts'
import { Collector } from '../core-records.ts'
import { withMerged } from '../core-repeats.ts'
import { rowBuckets } from './core-row-buckets.ts'
import type { History } from '../history.ts'
import { OVERVIEW_SLICE_ROWS } from '../limits.ts'
import { collect } from '../reading.ts'
import { rowPlanOf } from '../tables/tables.ts'

/** Receives the rows of one metric in one range, and merges them as they arrive to bound memory. */
export class Fold {
  readonly metric: Metric
  readonly range: StepRange
  /** The part of the range that `fill` reads. Whoever narrows it adds the other rows, in order. */
  wanted: StepRange
  /** The lowest and the highest step of a row that is not sealed. */
  open: StepRange | null = null
  /** Steps per bucket so far. */
  width: number
  readonly #most: number
  #merged = NO_BUCKETS
  #pending: Buckets[] = []
  #pendingRows = 0

  /** Buckets grow to `width` steps, and further if there would be more than `most`. */
  constructor(metric: Metric, range: StepRange, width: number, most = Infinity) {
    this.metric = metric
    this.range = this.wanted = range
    this.width = width
    this.#most = most
  }

  /** The next rows, which are all that there are up to the step `last`. */
  add(rows: Buckets, last: number): void {
    this.#pending.push(rows)
    this.#pendingRows += lengthOf(rows)
    if (this.#pendingRows >= lengthOf(this.#merged)) this.#merge(last)
  }

  /** Rows near the ends of the range stay single, since their buckets may have other rows too. */
  buckets(): Buckets {
    if (this.#pendingRows > 0) this.#merge(this.range[1])
    return this.#merged
  }

  #merge(last: number): void {
    const all = concat([this.#merged, ...this.#pending])
    this.width = widthFor(all, this.width, this.#most)
    const [whole] = inner([[this.range[0], last]], this.width)
    this.#merged =
      whole === undefined
        ? all
        : concat([
            within(all, 0, whole[0] - 1),
            widen(within(all, ...whole), this.width),
            within(all, whole[1] + 1, Infinity),
          ])
    this.#pending = []
    this.#pendingRows = 0
  }
}

export interface FillOptions {
  /** Memory for records. */
  bytesMax: number
  sealedOnly?: boolean
}

/** Reads the rows of all folds. Similar ranges share a read. It yields so that the caller can pause. */
export function* fill(
  ledger: Ledger,
  history: History,
  folds: readonly Fold[],
  { bytesMax, sealedOnly = false }: FillOptions,
): Generator<void, void> {
  // Grouping by length keeps one long range from dragging all other metrics through the whole run.
  const byLength = Map.groupBy(folds, ({ wanted: [first, last] }) =>
    Math.floor(Math.log2(last - first + 1) / 3),
  )
  for (const similar of byLength.values()) {
    for (const span of union(similar.map(({ wanted }) => wanted))) {
      const inSpan = similar.filter(({ wanted }) => overlaps([span], wanted))
      const metrics = [...new Set(inSpan.map(({ metric }) => metric))]
      const [first, last] = span
      for (let from = first; from <= last && from < Infinity;) {
        const collector = new Collector(metrics, history.members, { from, to: last + 1, bytesMax })
        yield* collect(ledger, history, collector)
        for (const [family, its] of Map.groupBy(inSpan, ({ metric }) => metric.family)) {
          yield* fillFamily(history, family, its, collector, sealedOnly)
        }
        from = collector.upTo
      }
    }
  }
}

function* fillFamily(
  history: History,
  family: Family,
  folds: readonly Fold[],
  collector: Collector,
  sealedOnly: boolean,
): Generator<void, void> {
  const all = orderOf(collector.of(family))
  const winners = winnersOf(all, countedIn(all, family, history.timeline))
  const { expected, sealed } = rowPlanOf(history, family.metrics[0]!, winners)
  const { steps } = winners
  if (sealedOnly) reopenRetrained(family, winners, { expected, sealed })
  for (const fold of folds) {
    const {
      metric,
      wanted: [first, last],
    } = fold
    const order = withMerged(winners, metric, history)
    const view = history.metrics.viewOf(metric)
    const rows: number[] = []
    const flush = (): void => {
      fold.add(rowBuckets(metric, view, order, expected, rows), steps[rows.at(-1)!]!)
      rows.length = 0
    }
    for (let row = 0; row < steps.length && steps[row]! <= last; row++) {
      const step = steps[row]!
      if (step < first) continue
      if (sealed[row] === 0) fold.open = [fold.open?.[0] ?? step, step]
      if (sealed[row] === 0 && sealedOnly) continue
      if (rows.push(row) < OVERVIEW_SLICE_ROWS) continue
      flush()
      yield
    }
    if (rows.length > 0) flush()
    yield
  }
}

/**
 * A step that is trained again has been sealed before, so its row shows the first rank that arrives. It
 * counts as open for as long as a new row would wait for the others.
 */
function reopenRetrained(
  { shapes, cuts }: Family,
  { records, steps, starts, of, at }: Order,
  { expected, sealed }: Pick<ReturnType<typeof rowPlanOf>, 'expected' | 'sealed'>,
): void {
  if (cuts === null && shapes.every(({ launches }) => launches.size < 2)) return
  const now = wallMs()
  for (let row = 0; row < steps.length; row++) {
    const first = valueAt(starts, row)
    if (valueAt(starts, row + 1) - first >= valueAt(expected, row)) continue
    const { member, times } = present(records[valueAt(of, first)], 'a row has a point')
    const isRecent = valueAt(times, valueAt(at, first)) + member.clock.offset > now - SEAL_AFTER_MS
    if (isRecent && !member.hasEnded) sealed[row] = 0
  }
}
