/**
 * Closed rows that backends do not get yet, because a live rank may still add to them. Pure.
 *
 * A `seal` note with `heldFor` closes rows for local readers only, and a `release` note passes them on.
 * delivery/core-holds.ts decides both.
 */
import { familiesOf } from '../metric-ranges.ts'
import type { Metrics } from '../metrics.ts'
import type { Family } from '../model.ts'
import { StepSet } from '../steps.ts'
import type { NoteDraft, RowGroups } from '../types.ts'
import type { Merge } from './merge.ts'
import type { RowStream } from './row-stream.ts'
import { groupsOf } from './seal.ts'
import { markUnordered } from './unordered.ts'

/** None if there are no rows. */
export const releaseOf = (rows: ReadonlyMap<Family, StepSet>, at: number): NoteDraft[] =>
  rows.size === 0 ? [] : [{ type: 'note', at, kind: 'release', body: { groups: groupsOf(rows) } }]

export const heldSteps = ({ held }: Family): number[] => [...(held?.keys() ?? [])].sort((a, b) => a - b)

export function releasesAll({ families }: Metrics, at: number): NoteDraft[] {
  const rows = new Map<Family, StepSet>()
  for (const family of families) {
    if (family.held === undefined) continue
    const steps = new StepSet()
    for (const step of heldSteps(family)) steps.add(step)
    rows.set(family, steps)
  }
  return releaseOf(rows, at)
}

/** Applies a `release` note. */
export function releaseRows(
  groups: RowGroups,
  at: number,
  { catalogue, merge, stream }: { catalogue: Metrics; merge: Merge; stream: RowStream | null },
): void {
  for (const { metrics, steps: runs } of groups) {
    const steps = StepSet.of(runs)
    for (const family of familiesOf(catalogue, metrics)) {
      const released = heldSteps(family).filter((step) => steps.has(step))
      const give = stream?.releaser(family, released[0] ?? 0)
      for (const step of released) {
        const row = family.held?.get(step)
        if (row === undefined) continue
        const passes = merge.firstPasses(family, step, at)
        give?.(step, [...row.of, ...row.late], at, passes)
        family.held?.delete(step)
        if (row.isBehind) markUnordered(family, step, at)
      }
      if (family.held?.size === 0) delete family.held
    }
  }
}
