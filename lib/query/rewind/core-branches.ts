/**
 * Groups the points that rewinds and later launches have replaced into rows. Pure.
 *
 * A branch is one stretch of training between two rewinds or restarts. Several can have a row at one step.
 */
import { present, valueAt } from '../../base/assert.ts'
import { isAccepted } from '../../state/membership/members.ts'
import type { Family, Launch, Member } from '../../state/model.ts'
import { passOf } from '../../state/rewinds/passes.ts'
import type { Timeline } from '../../state/rewinds/timeline.ts'
import { countedIn, type Order } from '../core-order.ts'

export interface Branches {
  /** One row per step and branch, sorted by both, with the last point of each rank. */
  order: Order
  /** Of each row. They are numbered from 1 within a role, in the order in which they began. */
  branches: Int32Array
}

/** The number of the first branch of each launch. */
function firstBranches(timeline: Timeline, role: string): Map<Launch, number> {
  const firsts = new Map<Launch, number>()
  let next = 1
  for (const launch of timeline.launches.of({ name: role })) {
    firsts.set(launch, next)
    next += launch.members.reduce((most, { turns }) => Math.max(most, turns.length), 0) + 1
  }
  return firsts
}

/** @param all Every point of the family. */
export function abandonedIn(all: Order, family: Family, timeline: Timeline): Branches {
  const { records, starts, of, at } = all
  const counted = countedIn(all, family, timeline)
  const firsts = firstBranches(timeline, family.role)
  const found = { steps: [] as number[], starts: [] as number[], branches: [] as number[] }
  const entries: number[] = []
  for (const [row, step] of counted === null ? [] : all.steps.entries()) {
    const byBranch = new Map<number, Map<Member['seat'], number>>()
    for (let entry = valueAt(starts, row); entry < valueAt(starts, row + 1); entry++) {
      if (counted?.[entry] !== 0) continue
      const { member, seqs, isUnmatched } = present(records[valueAt(of, entry)], 'an entry has records')
      const first = member.launch === null ? undefined : firsts.get(member.launch)
      if (first === undefined || !isAccepted(member) || isUnmatched === true) continue
      const branch = first + passOf(member, valueAt(seqs, valueAt(at, entry)))
      byBranch.set(
        branch,
        (byBranch.get(branch) ?? new Map<Member['seat'], number>()).set(member.seat, entry),
      )
    }
    for (const [branch, bySeat] of [...byBranch].toSorted(([a], [b]) => a - b)) {
      found.steps.push(step)
      found.starts.push(entries.length)
      found.branches.push(branch)
      for (const entry of bySeat.values()) entries.push(entry)
    }
  }
  const pick = (column: Int32Array): Int32Array => Int32Array.from(entries, (entry) => valueAt(column, entry))
  const order = {
    records,
    steps: Float64Array.from(found.steps),
    starts: Uint32Array.from([...found.starts, entries.length]),
    of: pick(of),
    at: pick(at),
  }
  return { order, branches: Int32Array.from(found.branches) }
}
