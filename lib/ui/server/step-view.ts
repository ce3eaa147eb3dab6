/** Every rank's value of a metric at the last of the view's steps, and what the others say is usual. */
import type { Ledger } from '../../ledger/index.ts'
import { columnsOf } from '../../query/core-rows.ts'
import type { History } from '../../query/history.ts'
import type { Metric } from '../../state/model.ts'
import { habitOf } from '../model/core-step.ts'
import type { RankValue } from '../types.ts'
import { readWindow } from './points.ts'
import { View } from './views.ts'

export class StepView extends View {
  values: RankValue[] = [];

  override *refresh(ledger: Ledger, history: History, metric: Metric): Generator<void, void> {
    const [since, step] = this.steps
    const earlier = new Map<number, number[]>()
    const values: RankValue[] = []
    for (let from = since; from <= step;) {
      const window = yield* readWindow(ledger, history, [metric], [from, step])
      const { records, steps, starts, of, at } = window.orderOf(metric)
      const columns = columnsOf(records, metric)
      const firstOfStep = steps.at(-1) === step ? starts[steps.length - 1] : undefined
      for (const [entry, place] of of.subarray(0, starts[steps.length]).entries()) {
        const [own, row] = [records[place], at[entry] ?? -1]
        const [value, time] = [columns[place]?.[row], own?.times[row]]
        if (own === undefined || value === undefined || time === undefined) continue
        const { origin } = own.member.unpack()
        const rank = own.member.seat?.rank ?? origin.rank
        const before = earlier.get(rank) ?? []
        earlier.set(rank, before)
        if (entry < (firstOfStep ?? Infinity)) before.push(value)
        else {
          const sent = Number.isFinite(value) ? value : String(value)
          const logged = { rank, host: origin.node, value: sent, time: time + own.member.clock.offset }
          values.push({ ...logged, ...habitOf(before) })
        }
      }
      from = window.next
    }
    this.values = values
    this.staleFrom = Infinity
  }
}
