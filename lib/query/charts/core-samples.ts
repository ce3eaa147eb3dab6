/** Chooses the steps that `samples=N` returns. Pure. The rule is in docs/contributing/merging.md. */
import { isAccepted } from '../../state/membership/members.ts'
import type { Metric } from '../../state/model.ts'
import type { View } from '../../state/rows/reduce.ts'
import type { Order } from '../core-order.ts'
import { columnsOf, Rows, type PointPlan, type RowPlan } from '../core-rows.ts'
import { SAMPLE_SLICE_ROWS } from '../limits.ts'

/** What the choice depends on, with one element per step. Steps without a finite value have no extremes. */
export class Profile {
  readonly steps: number[] = []
  /** Extremes of the `value` column; Infinity and -Infinity where there are none. */
  readonly low: number[] = []
  readonly high: number[] = []
  readonly nonFinite: boolean[] = []
  /** The lowest and highest value of a single rank, and the index of its step. */
  readonly rankLow = { value: Infinity, at: -1 }
  readonly rankHigh = { value: -Infinity, at: -1 }

  /** Adds merged rows. Their steps must not be lower than those added before. */
  addRows(metric: Metric, view: View, plan: RowPlan): void {
    const total = plan.order.steps.length
    for (let row = 0; row < total;) {
      const rows = new Rows(total - row, SAMPLE_SLICE_ROWS)
      row = rows.add(metric, view, plan, row)
      const { step, value, min, max, nan, inf } = rows.cells
      for (let i = 0; i < rows.length; i++) {
        const at = this.#add(step[i]!, value[i]!)
        if (nan[i]! + inf[i]! > 0 || Math.abs(value[i]!) === Infinity) this.nonFinite[at] = true
        if (min[i]! < this.rankLow.value) Object.assign(this.rankLow, { value: min[i]!, at })
        if (max[i]! > this.rankHigh.value) Object.assign(this.rankHigh, { value: max[i]!, at })
      }
    }
  }

  /** Adds the points of one rank, or of all. Superseded and rejected points are never extremes. */
  addPoints(metric: Metric, { order, rows, superseded }: PointPlan, rank: number | null): void {
    const { records, steps, of, at } = order
    const columns = columnsOf(records, metric)
    const wanted = records.map(({ member }) => rank === null || member.unpack().origin.rank === rank)
    const accepted = records.map(({ member, isUnmatched }) => isAccepted(member) && isUnmatched !== true)
    for (let entry = 0; entry < rows.length; entry++) {
      const one = of[entry]!
      if (!wanted[one]!) continue
      const counts = accepted[one]! && superseded[entry] === 0
      const value = counts ? columns[one]![at[entry]!]! : NaN
      const index = this.#add(steps[rows[entry]!]!, value)
      if (counts && !Number.isFinite(value)) this.nonFinite[index] = true
    }
  }

  #add(step: number, value: number): number {
    const { steps, low, high } = this
    if (steps.length === 0 || steps[steps.length - 1] !== step) {
      steps.push(step)
      low.push(Infinity)
      high.push(-Infinity)
      this.nonFinite.push(false)
    }
    const at = steps.length - 1
    if (!Number.isFinite(value)) return at
    if (value < low[at]!) low[at] = value
    if (value > high[at]!) high[at] = value
    return at
  }
}

/** Returns exactly `samples` of the steps, or all of them if there are no more. */
export function chooseSteps(profile: Profile, samples: number): Set<number> {
  const { steps, rankLow, rankHigh } = profile
  const total = steps.length
  if (total <= samples) return new Set(steps)
  const chosen = new Set<number>()
  const keep = (at: number): void => {
    if (at >= 0 && chosen.size < samples) chosen.add(at)
  }
  const { low, high, nonFinite } = extremesIn(profile, 0, total)
  for (const at of [high, low, nonFinite, total - 1, 0, rankHigh.at, rankLow.at]) keep(at)
  const count = (samples - chosen.size) >> 1
  const intervals = Array.from({ length: count }, (_, i) =>
    extremesIn(profile, Math.floor((i * total) / count), Math.floor(((i + 1) * total) / count)),
  )
  for (const one of intervals) {
    keep(one.high >= 0 ? one.high : one.first)
    keep(one.low)
  }
  // Extremes may coincide, which leaves room for further non-finite values and then for any steps.
  const isFree = (at: number): boolean => at >= 0 && !chosen.has(at)
  spread(intervals.map((one) => one.nonFinite).filter(isFree), samples - chosen.size).forEach(keep)
  spread([...steps.keys()].filter(isFree), samples - chosen.size).forEach(keep)
  return new Set([...chosen].map((at) => steps[at]!))
}

/** Indexes within an interval: the earliest of each kind, or -1. */
type Extremes = Record<'first' | 'low' | 'high' | 'nonFinite', number>

function extremesIn({ low, high, nonFinite }: Profile, from: number, to: number): Extremes {
  const found = { first: from, low: -1, high: -1, nonFinite: -1 }
  let [lowest, highest] = [Infinity, -Infinity]
  for (let at = from; at < to; at++) {
    if (low[at]! < lowest) lowest = low[(found.low = at)]!
    if (high[at]! > highest) highest = high[(found.high = at)]!
    if (found.nonFinite < 0 && nonFinite[at]!) found.nonFinite = at
  }
  return found
}

/** Up to `count` elements at equal distances. */
function spread(all: readonly number[], count: number): readonly number[] {
  if (all.length <= count) return all
  return Array.from({ length: count }, (_, i) => all[Math.floor(((i + 0.5) * all.length) / count)]!)
}

/** The part of an order that has these steps. */
export function orderAt({ records, steps, starts, of, at }: Order, wanted: ReadonlySet<number>): Order {
  const rows: number[] = []
  for (let row = 0; row < steps.length; row++) if (wanted.has(steps[row]!)) rows.push(row)
  const firsts = new Uint32Array(rows.length + 1)
  rows.forEach((row, i) => (firsts[i + 1] = firsts[i]! + starts[row + 1]! - starts[row]!))
  const cut = (column: Int32Array): Int32Array => {
    const part = new Int32Array(firsts[rows.length]!)
    rows.forEach((row, i) => part.set(column.subarray(starts[row], starts[row + 1]), firsts[i]))
    return part
  }
  const kept = Float64Array.from(rows, (row) => steps[row]!)
  return { records, steps: kept, starts: firsts, of: cut(of), at: cut(at) }
}
