/**
 * Recomputes the last row, the best row and the aggregate of metrics from the ledger, after a rewind or a
 * late value has changed closed rows. The state keeps no values of closed rows, so it cannot do that itself.
 */
import type { Ledger } from '../ledger/index.ts'
import { jsonNumber } from '../record/index.ts'
import { mapValues, withRow, type Aggregate } from '../state/rows/aggregates.ts'
import { betterOf } from '../state/rows/best.ts'
import type { State } from '../state/index.ts'
import { SNAPSHOT_VALUES_MAX } from '../state/limits.ts'
import { valueOf } from '../state/rows/mesh.ts'
import type { Metric } from '../state/model.ts'
import { newSample, reduce } from '../state/rows/reduce.ts'
import { countedIn, orderOf, sourcesAt, winnersOf } from './core-order.ts'
import { Collector } from './core-records.ts'
import { withMerged } from './core-repeats.ts'
import { columnsOf, ranksOf, sampleOf } from './core-rows.ts'
import { SUMMARY_BYTES_MAX, SUMMARY_SLICE_ROWS } from './limits.ts'
import { collect } from './reading.ts'
import type { StepSet } from '../state/steps.ts'
import type { Summary, SummaryBody } from '../state/types.ts'
import { survivors, discardedScores } from '../state/rows/surviving.ts'

interface Reading {
  ledger: Ledger
  state: State
  pos: number
  /** The steps that were closed at `pos`. */
  sealed: ReadonlyMap<Metric, StepSet>
  found: ReadonlyMap<Metric, Summary>
}

/** A `summary` note's body, as of the last entry applied. It yields often; `state` may move on meanwhile. */
export function* summarize(ledger: Ledger, state: State): Generator<void, SummaryBody> {
  const { pos, summaries } = state
  const stale = [...summaries.stale.keys()]
  const families = new Set(stale.map(({ family }) => family))
  const copies = new Map([...families].map((family) => [family, family.sealed.copy()]))
  const sealed = new Map(stale.map((metric) => [metric, copies.get(metric.family)!]))
  const found = new Map(
    stale.map((metric): [Metric, Summary] => [metric, { metric: metric.id, best: null, last: null }]),
  )
  const reading = { ledger, state, pos, sealed, found }
  // All rows of a long run take many readings. Without a best value, the last row is enough.
  const lastOnly = new Map<Metric, number>()
  const withoutBest = stale.filter((metric) => !summaries.needsRows(metric))
  for (const [family, ofFamily] of Map.groupBy(withoutBest, (metric) => metric.family)) {
    const step = lastStepOf(sealed.get(ofFamily[0]!)!, survivors(family, 0))
    for (const metric of ofFamily) lastOnly.set(metric, metric.shown ? step : -1)
    yield
  }
  const withLast = withoutBest.filter((metric) => lastOnly.get(metric)! >= 0)
  yield* read(reading, withLast, new Set(lastOnly.values()))
  // Metrics with a best value, and any whose last row was not at the expected step.
  const isLeft = (metric: Metric): boolean => (found.get(metric)!.last?.step ?? -1) !== lastOnly.get(metric)
  yield* read(reading, stale.filter(isLeft))
  return { pos, metrics: [...found.values()] }
}

/** The highest closed step that still has a row; -1 if there is none. */
function lastStepOf(sealed: StepSet, survives: (step: number) => boolean): number {
  for (const [start, stride, count] of sealed.toRuns().reverse()) {
    for (let i = count - 1; i >= 0; i--) if (survives(start + stride * i)) return start + stride * i
  }
  return -1
}

/** Fills in the summaries of `wanted` from the rows at the steps `only`, or from all rows. */
function* read(
  { ledger, state, pos, sealed, found }: Reading,
  wanted: readonly Metric[],
  only?: ReadonlySet<number>,
): Generator<void> {
  if (wanted.length === 0) return
  const { members, metrics, timeline } = state.inside()
  let sample = newSample(64)
  // Readers also show metrics that status.json has no room for, and a run table needs the declared ones.
  const aggregates = new Map<Metric, Aggregate>()
  let spareValues = SNAPSHOT_VALUES_MAX
  for (let from = 0; from < Infinity;) {
    const options = { from, bytesMax: SUMMARY_BYTES_MAX, ...(only && { only }) }
    const collector = new Collector(wanted, members, options)
    yield* collect(ledger, { members, pos }, collector)
    for (const [family, ofFamily] of Map.groupBy(wanted, (metric) => metric.family)) {
      const all = orderOf(collector.of(family))
      const winners = winnersOf(all, countedIn(all, family, timeline))
      const ranks = ranksOf(winners.records)
      for (const metric of ofFamily) {
        const [summary, how] = [found.get(metric)!, metrics.bestOf(metric)]
        const isAggregated = metrics.summaryKindsOf(metric).length > 0
        const order = withMerged(winners, metric, { metrics })
        const columns = columnsOf(order.records, metric)
        const isDiscarded = discardedScores(timeline, metric)
        const counts = (step: number, row: number): boolean =>
          sealed.get(metric)!.has(step) &&
          (isDiscarded === null || !sourcesAt(order, row).every((source) => isDiscarded(step, source)))
        for (let row = 0; (how !== null || isAggregated) && row < order.steps.length; row++) {
          if (row % SUMMARY_SLICE_ROWS === 0) yield
          const step = order.steps[row]!
          if (!counts(step, row)) continue
          sample = sampleOf(sample, order, columns, ranks, row)
          const value = valueOf(sample, reduce(sample), metrics.viewOf(metric))
          if (how !== null) summary.best = betterOf(summary.best, step, value, how)
          if (isAggregated && value !== null)
            aggregates.set(metric, withRow(aggregates.get(metric) ?? null, step, value))
        }
        const row = order.steps.findLastIndex(counts)
        if (row < 0 || !(metric.shown || (how !== null && spareValues > 0))) continue
        const { values, weights } = (sample = sampleOf(sample, order, columns, ranks, row))
        const points = sourcesAt(order, row).map(
          ({ member }, i) => [member.index, jsonNumber(values[i]!), jsonNumber(weights[i]!)] as const,
        )
        if (!metric.shown) spareValues -= points.length
        summary.last = { step: order.steps[row]!, points }
      }
      yield
    }
    from = collector.upTo
  }
  for (const [metric, aggregate] of aggregates)
    found.get(metric)!.aggregate = mapValues(aggregate, jsonNumber)
}
