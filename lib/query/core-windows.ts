/** Estimates from the manifest how the records of a run are spread over its steps. Pure. */
import type { SegmentExtent, StepRange } from '../derived/segment-schema.ts'

/** Steps below `upTo` that follow the previous window, with an estimate of their share of all records. */
export interface Window {
  upTo: number
  share: number
}

/**
 * Splits a step range at segment ends. The last window is unbounded and has the records of no segment.
 *
 * @param records Of the whole run.
 * @param shareMax A window ends once it has this share of them.
 */
export function windowsOf(
  segments: readonly SegmentExtent[],
  records: number,
  [first, last]: StepRange,
  shareMax: number,
): Window[] {
  const total = Math.max(1, records)
  const inside = segments
    .flatMap(({ steps, records }) =>
      steps === null || steps[0] > last || steps[1] < first
        ? []
        : [{ upTo: steps[1] + 1, share: records / total }],
    )
    .sort((a, b) => a.upTo - b.upTo)
  const windows: Window[] = []
  let share = 0
  for (const [i, segment] of inside.entries()) {
    share += segment.share
    const next = inside[i + 1]
    if (share < shareMax || next === undefined || next.upTo === segment.upTo || segment.upTo > last) continue
    windows.push({ upTo: segment.upTo, share })
    share = 0
  }
  const tail = segments.reduce((rest, segment) => rest - segment.records, total)
  return [...windows, { upTo: Infinity, share: Math.min(1, share + Math.max(1, tail) / total) }]
}
