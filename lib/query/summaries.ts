/**
 * Recomputes the last and the best row of metrics from the ledger, after a rewind or a late value has changed
 * closed rows. The state keeps no values of closed rows, so it cannot do that itself.
 */
import { groupBy } from '../state/group-by.ts'
import type { Ledger } from '../ledger/index.ts'
import { jsonNumber } from '../record/index.ts'
import { betterOf } from '../state/best.ts'
import type { State } from '../state/index.ts'
import { valueOf } from '../state/mesh.ts'
import type { Metric } from '../state/model.ts'
import { newSample, reduce } from '../state/reduce.ts'
import { countedIn, orderOf, sourcesAt, winnersOf } from './core-order.ts'
import { Collector } from './core-records.ts'
import { withMerged } from './core-repeats.ts'
import { columnsOf, ranksOf, sampleOf } from './core-rows.ts'
import { SUMMARY_BYTES_MAX, SUMMARY_SLICE_ROWS } from './limits.ts'
import { collect } from './reading.ts'
import type { Summary, SummaryBody } from '../state/types.ts'

/** A `summary` note's body, as of the last entry applied. It yields often; `state` may move on meanwhile. */
export function* summarize(ledger: Ledger, state: State): Generator<void, SummaryBody> {
  const { members, metrics, timeline } = state.inside()
  const { pos } = state
  const wanted = [...state.summaries.stale.keys()]
  const families = new Set(wanted.map(({ family }) => family))
  const copies = new Map([...families].map((family) => [family, family.sealed.copy()]))
  const sealed = new Map(wanted.map((metric) => [metric, copies.get(metric.family)!]))
  const found = new Map(
    wanted.map((metric): [Metric, Summary] => [metric, { metric: metric.id, best: null, last: null }]),
  )
  let sample = newSample(64)
  for (let from = 0; from < Infinity;) {
    const collector = new Collector(wanted, members, { from, bytesMax: SUMMARY_BYTES_MAX })
    yield* collect(ledger, { members, pos }, collector)
    for (const [family, ofFamily] of groupBy(wanted, (metric) => metric.family)) {
      const all = orderOf(collector.of(family))
      const winners = winnersOf(all, countedIn(all, family, timeline))
      const ranks = ranksOf(winners.records)
      for (const metric of ofFamily) {
        const [summary, how] = [found.get(metric)!, metrics.bestOf(metric)]
        const order = withMerged(winners, metric, { metrics, timeline })
        const columns = columnsOf(order.records, metric)
        const isClosed = (step: number): boolean => sealed.get(metric)!.has(step)
        for (let row = 0; how !== null && row < order.steps.length; row++) {
          if (row % SUMMARY_SLICE_ROWS === 0) yield
          const step = order.steps[row]!
          if (!isClosed(step)) continue
          sample = sampleOf(sample, order, columns, ranks, row)
          const value = valueOf(sample, reduce(sample), metrics.viewOf(metric))
          summary.best = betterOf(summary.best, step, value, how)
        }
        const row = order.steps.findLastIndex(isClosed)
        if (row < 0 || !metric.shown) continue
        const { values, weights } = (sample = sampleOf(sample, order, columns, ranks, row))
        const points = sourcesAt(order, row).map(
          ({ member }, i) => [member.index, jsonNumber(values[i]!), jsonNumber(weights[i]!)] as const,
        )
        summary.last = { step: order.steps[row]!, points }
      }
      yield
    }
    from = collector.upTo
  }
  return { pos, metrics: [...found.values()] }
}
