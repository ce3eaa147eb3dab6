/** A job on an aggregator without sockets, and what trackers end up with. */
import { onIntegerSteps, seriesName, takesRow, type SeriesRow } from '../../lib/backend/core-series.ts'
import type { Capabilities } from '../../lib/backend/port.ts'
import { rowRecord } from '../../lib/backend/tensorboard/core-events.ts'
import { Holds } from '../../lib/delivery/core-holds.ts'
import { readRowsFor } from '../../lib/query/streams/row-reader.ts'
import { rows } from '../../lib/query/tables/export-rows.ts'
import { newDesk, Trainer } from '../state/resume-desk.ts'

const ANY = { rowsMax: 1, bytesMax: 1, ageMs: 0, amends: true }
export const KEEPS_ALL: Capabilities = { ...ANY, passes: true }
export const ASCENDS: Capabilities = { ...ANY, ascends: true }

/** By metric, and by step or the value of its declared axis. */
export type Curves = Record<string, Record<number, unknown>>

export class TrackedJob {
  readonly desk = newDesk()
  ranks: Trainer[] = []
  #holds = this.#newHolds()

  launch(worldSize: number): Trainer[] {
    this.ranks = Array.from({ length: worldSize }, (_, rank) => new Trainer(rank, worldSize, this.desk.now))
    for (const rank of this.ranks) this.desk.join(rank)
    return this.ranks
  }

  /** Stores what the ranks have logged, and decides once a second. */
  wait(seconds: number): this {
    const { desk } = this
    for (const rank of this.ranks) desk.take(rank)
    for (let second = 0; second < seconds; second++) {
      desk.now += 1000
      desk.resolve().commit(this.#holds.decide(desk.now))
    }
    for (const rank of this.ranks) rank.time = Math.max(rank.time, desk.now)
    return this
  }

  exit(): this {
    for (const rank of this.ranks.splice(0)) this.desk.take(rank).end(rank)
    return this.wait(1)
  }

  finish(): this {
    this.exit().desk.drain()
    return this
  }

  restartAggregator(): void {
    this.desk.restart()
    this.#holds = this.#newHolds()
  }

  sent(can = KEEPS_ALL, from = 1): SeriesRow[] {
    const sent: SeriesRow[] = []
    for (const read of readRowsFor(this.desk.ledger, from, can)) {
      if (read === 'idle') break
      if (read !== 'busy' && takesRow(can, read)) sent.push(read)
    }
    return sent
  }

  local(): Curves {
    const curves: Curves = {}
    for (const row of rows(this.desk.ledger, { x: true }))
      (curves[row.metric] ??= {})[Number('x' in row ? row.x : NaN)] = row.value
    return curves
  }

  /** As MLflow chooses: by timestamp, and then the greater value. */
  newest(): Curves {
    const curves: Curves = {}
    const inOrder = this.sent().sort((a, b) => a.at - b.at || Number(a.row.value) - Number(b.row.value))
    for (const one of inOrder.map(onIntegerSteps))
      (curves[seriesName(one)] ??= {})[one.row.step] = one.row.value
    return curves
  }

  /** As TensorBoard's default loader reads: a step discards the later ones. */
  board(): Curves {
    const curves: Curves = {}
    for (const one of this.sent(ASCENDS).map(onIntegerSteps)) {
      const [metric, { step, value }] = [seriesName(one), one.row]
      if (rowRecord(one, [[metric, 0]]).length === 0) continue
      const kept = Object.entries(curves[metric] ?? {}).filter(([earlier]) => Number(earlier) < step)
      curves[metric] = { ...Object.fromEntries(kept), [step]: value }
    }
    return curves
  }

  #newHolds(): Holds {
    this.desk.state.options.ascends = true
    return new Holds(this.desk.state)
  }
}
