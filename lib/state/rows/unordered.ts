/**
 * Rows that changed or closed behind later ones, for backends whose steps must ascend. Pure.
 *
 * TensorBoard discards all later values of a series when it reads an earlier step. So it skips such rows, and
 * after a `repeat` note, it gets the whole series again from the lowest of them on.
 */
import { AMEND_AFTER_MS, REPEAT_ROWS_FREE, REPEAT_ROWS_PER_CHANGE } from '../limits.ts'
import { rangesOf } from '../metric-ranges.ts'
import type { Metrics } from '../metrics.ts'
import type { Family } from '../model.ts'
import type { NoteDraft } from '../types.ts'

export function markUnordered(family: Family, step: number, at: number): void {
  const { from = step, count = 0, since = at } = family.unordered ?? {}
  family.unordered = { from: Math.min(from, step), count: count + 1, since }
}

/** @param isFinal The run ends, so long series are repeated too, however few of their rows have changed. */
export function repeatsDue({ families }: Metrics, now: number, isFinal: boolean): NoteDraft[] {
  const ids: number[] = []
  for (const { unordered, sealed, metrics } of families) {
    if (unordered === undefined || (!isFinal && now - unordered.since < AMEND_AFTER_MS)) continue
    const rows = sealed.countBetween(unordered.from, sealed.top)
    if (isFinal || rows <= REPEAT_ROWS_FREE + REPEAT_ROWS_PER_CHANGE * unordered.count)
      for (const { id } of metrics) ids.push(id)
  }
  return ids.length === 0 ? [] : [{ type: 'note', at: now, kind: 'repeat', body: { metrics: rangesOf(ids) } }]
}
