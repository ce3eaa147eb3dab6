import type { Ledger } from '../../lib/ledger/index.ts'
import { readOverviews, type Overview, type OverviewOptions } from '../../lib/query/charts/overview.ts'
import type { History } from '../../lib/query/history.ts'
import type { Metric } from '../../lib/state/model.ts'

/** The overview of one metric of `history`. */
export function overviewOf(
  ledger: Ledger,
  history: History,
  metric: Metric,
  options: OverviewOptions,
): Overview {
  const reading = readOverviews(ledger, history, [metric], options)
  for (;;) {
    const { done, value } = reading.next()
    if (done === true) return value[0]!
  }
}
