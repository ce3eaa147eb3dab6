/**
 * A metric at the resolution of a chart: a bounded number of buckets that keep every extreme.
 *
 * Buckets come from the pyramid where it is current and fine enough, and from records elsewhere. The result
 * has the same bits either way.
 */
import { least } from '../../base/extremes.ts'
import { openDerived } from '../../derived/index.ts'
import type { Ledger } from '../../ledger/index.ts'
import type { Family, Metric } from '../../state/model.ts'
import { changesSince } from './changes.ts'
import { AT, lengthOf, longestUnfit, STRIDE, widen, widthFor, type Buckets } from './core-buckets.ts'
import { ALL_STEPS, covering, without, type StepRange } from '../core-ranges.ts'
import type { History } from '../history.ts'
import { CHANGED_RANGES_MAX, OVERVIEW_BYTES_MAX } from '../limits.ts'
import { joined, openPyramid, UnreadablePyramid, type Piece, type StoredMetric } from './pyramid.ts'
import { fill, Fold } from './record-buckets.ts'

export interface OverviewOptions {
  /** The most buckets to return, at least 1. */
  buckets: number
  /** Only rows of these steps, inclusive. */
  steps?: readonly [first: number, last: number]
  /** Leaves out the rows that still wait for ranks. */
  sealedOnly?: boolean
}

/** One entry per bucket in each column, by step. A missing value is NaN, and a missing step or rank -1. */
export interface Overview {
  /**
   * Steps per bucket: the smallest power of two that gives few enough buckets. A bucket starts at a multiple
   * of it, and empty ones are left out. At 1, each bucket is one row.
   */
  width: number
  length: number
  /** The lowest step of a row that is not sealed, included or not. Infinity if there is none. */
  openFrom: number
  /** Steps of the first and the last row. */
  firstStep: Float64Array
  lastStep: Float64Array
  /** The number of rows, and of those with a finite value. */
  rows: Float64Array
  finite: Float64Array
  /** Mean, lowest and highest of the finite row values, and the first steps with these extremes. */
  mean: Float64Array
  low: Float64Array
  lowStep: Float64Array
  high: Float64Array
  highStep: Float64Array
  /** The value of the last row, finite or not. */
  last: Float64Array
  /** The lowest and highest finite value of any rank, and these ranks. */
  min: Float64Array
  minRank: Float64Array
  max: Float64Array
  maxRank: Float64Array
  /** The fewest ranks that logged a row, NaN included, and the most that a row expected. */
  count: Float64Array
  expected: Float64Array
  /** The number of NaN and infinite points, and the first step with one or with an infinite row value. */
  odd: Float64Array
  oddStep: Float64Array
  /** When the lowest rank logged the first and the last row, in epoch ms by the aggregator's clock. */
  firstTime: Float64Array
  lastTime: Float64Array
}

/** The overviews of several metrics, which share their reads. It yields so that the caller can pause. */
export function* readOverviews(
  ledger: Ledger,
  history: History,
  metrics: readonly Metric[],
  options: OverviewOptions,
): Generator<void, Overview[]> {
  const [first, last] = options.steps ?? ALL_STEPS
  const range: StepRange = [Math.max(0, Math.ceil(first)), Math.floor(last)]
  const most = Math.max(1, options.buckets)
  const read = (folds: readonly Fold[]): Generator<void, void> =>
    fill(ledger, history, folds, { bytesMax: OVERVIEW_BYTES_MAX, sealedOnly: options.sealedOnly ?? false })
  const planOf = planner(ledger, history, range, most)
  const plans = metrics.map((metric) => orNull(() => planOf(metric)))
  yield* read(plans.flatMap((plan) => plan?.folds ?? []))
  const overviews = plans.map((plan) => plan && orNull(() => fromPyramid(history, plan, most)))
  const rest = metrics.map((metric, i) => (overviews[i] === null ? new Fold(metric, range, 1, most) : null))
  yield* read(rest.filter((fold) => fold !== null))
  return rest.map((fold, i) => overviews[i] ?? fitted(history, fold!.buckets(), [fold!], most))
}

/** How to get one overview from the pyramid. */
interface Plan {
  stored: StoredMetric
  /** Of the finest level. */
  width: number
  /** Where stored buckets are current, and the coarsest ones there. */
  current: StepRange[]
  coarsest: Piece[]
  /** For the remaining steps. */
  folds: Fold[]
}

function planner(
  ledger: Ledger,
  history: History,
  range: StepRange,
  most: number,
): (metric: Metric) => Plan | null {
  const pyramid = openPyramid(openDerived(ledger))
  if (pyramid === null) return () => null
  const changes = changesSince(ledger, pyramid.index.marks, history)
  const currents = new Map<Family, StepRange[]>()
  return (metric) => {
    const { family } = metric
    const known = history.metrics.families.has(family) ? pyramid.familyOf(metric) : undefined
    if (known === undefined) return null
    const { width, open } = known
    // So few steps certainly need finer buckets than the stored ones.
    if (width > 1 && (2 * (range[1] - range[0])) / width + 2 <= most) return null
    const current =
      currents.get(family) ?? without(range, covering([...changes(family), ...open], CHANGED_RANGES_MAX))
    currents.set(family, current)
    const stored = pyramid.stored(metric)
    const coarsest = stored.pieces(current, Infinity)
    const missing = without(
      range,
      coarsest.map((piece) => piece.range),
    )
    return { stored, width, current, coarsest, folds: missing.map((one) => new Fold(metric, one, 1, most)) }
  }
}

/** Descends level by level. Null: even the finest level is too coarse. */
function fromPyramid(history: History, plan: Plan, most: number): Overview | null {
  const { stored, width, current, folds } = plan
  const fresh = folds.map((fold) => ({ range: fold.range, buckets: fold.buckets() }))
  for (let [pieces, widthMax] = [plan.coarsest, Infinity]; ; pieces = stored.pieces(current, widthMax)) {
    const buckets = joined([...pieces, ...fresh])
    const unfit = longestUnfit(buckets, widthFor(buckets, 1, most))
    if (unfit === 0) return fitted(history, buckets, folds, most)
    if (widthMax === width) return null
    widthMax = Math.max(width, unfit)
  }
}

function orNull<T>(read: () => T): T | null {
  try {
    return read()
  } catch (error) {
    if (error instanceof UnreadablePyramid) return null
    throw error
  }
}

function fitted({ members }: History, fine: Buckets, folds: readonly Fold[], most: number): Overview {
  const width = widthFor(fine, 1, most)
  const buckets = widen(fine, width)
  const length = lengthOf(buckets)
  const columns = Object.entries(AT).map(([name, field]) => {
    const column = new Float64Array(length)
    for (let i = 0; i < length; i++) column[i] = buckets[i * STRIDE + field]!
    return [name, column]
  })
  const { firstMember, lastMember, ...rest } = Object.fromEntries(columns) as Record<keyof typeof AT, Buckets>
  for (let i = 0; i < length; i++) {
    rest.firstTime[i]! += members.list[firstMember[i]!]!.clock.offset
    rest.lastTime[i]! += members.list[lastMember[i]!]!.clock.offset
  }
  const openFrom = least(folds.map(({ open }) => open?.[0] ?? Infinity))
  return { width, length, openFrom, ...rest }
}
