/**
 * System metrics: what agents log of their nodes, in instances of their own. Pure.
 *
 * In: the agents' layouts and batches in ledger order. Out: metrics and shapes for an export; the newest
 * values of each node for the status. Invariants: nothing of it enters rows in memory, books or seals, and
 * nothing waits for it; one node may have several lives, as its agent may be started again.
 */
import type { NodeStatus } from '../../record/run-status.ts'
import { shapedGroups } from '../shaped-groups.ts'
import { Metrics } from '../metrics.ts'
import type { Member, Metric, Rank } from '../model.ts'
import type { Batch } from '../types.ts'

/** Its workers', which come and go, are in the export only. */
const OF_RANKS = 'sys/rank/'

export class Systems {
  readonly metrics = new Metrics()
  private readonly newest = new Map<Rank, { step: number; node: string; values: Map<Metric, number> }>()

  take(member: Member, batch: Batch): void {
    const [{ seat }, { node }] = [member, member.unpack().origin]
    if (seat === null) return
    for (const [shape, group] of shapedGroups(member, batch, batch.groups)) {
      if (!seat.slots.has(shape)) {
        seat.slots.set(shape, shape.ranks.length)
        shape.ranks.push(seat)
      }
      const last = group.count - 1
      const known = this.newest.get(seat) ?? { step: -1, node, values: new Map<Metric, number>() }
      this.newest.set(seat, known)
      known.step = Math.max(known.step, group.steps[last]!)
      // Who only wants to know what there is reads batches without values.
      if (group.values.length > 0) shape.metrics.forEach((metric, column) => {
        const value = group.values[column * group.count + last]!
        if (!metric.name.startsWith(OF_RANKS)) known.values.set(metric, value)
      })
    }
  }

  view(): NodeStatus[] {
    return [...this.newest].map(([seat, { step, node, values }]) => (
      { host: node, rank: seat.rank, step, values: Object.fromEntries(
        [...values].map(([metric, value]) => [metric.name.slice('sys/'.length), value])) }))
      .sort((a, b) => a.rank - b.rank || (a.host < b.host ? -1 : 1))
  }
}
