/** Every rank's value of one metric at one step. */
import type { Ledger } from '../../ledger/index.ts'
import { columnsOf } from '../../query/core-rows.ts'
import type { History } from '../../query/history.ts'
import type { Metric } from '../../state/model.ts'
import type { RankValue } from '../types.ts'
import { readWindow } from './points.ts'
import { View } from './views.ts'

export class StepView extends View {
  values: RankValue[] = [];

  override *refresh(ledger: Ledger, history: History, metric: Metric): Generator<void, void> {
    const { records, steps, starts, of, at } = (yield* readWindow(
      ledger,
      history,
      [metric],
      this.steps,
    )).orderOf(metric)
    const columns = columnsOf(records, metric)
    this.values = [...of.subarray(0, starts[steps.length])].flatMap((place, entry) => {
      const [own, row] = [records[place], at[entry] ?? -1]
      const [value, time] = [columns[place]?.[row], own?.times[row]]
      if (own === undefined || value === undefined || time === undefined) return []
      const { clock, seat } = own.member
      const { origin } = own.member.unpack()
      const sent = Number.isFinite(value) ? value : String(value)
      return { rank: seat?.rank ?? origin.rank, host: origin.node, value: sent, time: time + clock.offset }
    })
    this.staleFrom = Infinity
  }
}
