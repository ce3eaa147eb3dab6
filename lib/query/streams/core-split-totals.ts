/**
 * What a `Splitter` remembers of each instance, in a form that serves any number of parts. Pure.
 *
 * The indexer does not know into how many parts a backend divides the run, so it counts by layout and metric.
 */
import type { EntryBody } from '../../backend/port.ts'
import { Kind } from '../../record/index.ts'
import { jsonOf } from '../../state/payload.ts'
import type { Batch } from '../../state/types.ts'
import { SHARED_LAYOUT_PROBES } from '../limits.ts'

/** Points by metric; '' stands for points of no known metric. */
type Points = Map<string, number>

export interface InstanceTotals {
  layouts: Map<number, { names: readonly string[]; records: number }>
  /** Skipped, or of a layout that was never defined. */
  others: Points
  lost: Points
  refused: Points
}

/** By instance. */
export type SplitTotals = Map<string, InstanceTotals>

/** `batch`: the decoded batch of `body`, if it is one. */
export function addToTotals(all: SplitTotals, instance: string, body: EntryBody, batch: Batch | null): void {
  let totals = all.get(instance)
  if (totals === undefined) {
    all.set(
      instance,
      (totals = { layouts: new Map(), others: new Map(), lost: new Map(), refused: new Map() }),
    )
  }
  if (body.is === 'joined') for (const { id, names } of body.body.layouts) define(all, totals, id, names)
  else if (body.is === 'skip') add(totals.others, body.body.points)
  else if (batch !== null) addBatch(all, totals, batch)
}

function addBatch(all: SplitTotals, totals: InstanceTotals, { payloads, groups, unmatched }: Batch): void {
  for (const { kind, body } of payloads) {
    if (kind === Kind.lost) add(totals.lost, jsonOf(body)['points'])
    else if (kind === Kind.refused) add(totals.refused, jsonOf(body)['values'])
    else if (kind === Kind.layout) {
      const { id, names } = jsonOf(body)
      if (typeof id === 'number' && Array.isArray(names)) define(all, totals, id, names.map(String))
    }
  }
  for (const { layout, count, width } of [...groups, ...unmatched]) {
    const known = totals.layouts.get(layout)
    if (known === undefined) add(totals.others, { '': count * width })
    else known.records += count
  }
}

function define(all: SplitTotals, { layouts }: InstanceTotals, id: number, names: readonly string[]): void {
  if (!layouts.has(id)) layouts.set(id, { names: shared(all, id, names), records: 0 })
}

/** Ranks usually log the same names. One array for all of them is held and serialized once. */
function shared(all: SplitTotals, id: number, names: readonly string[]): readonly string[] {
  let probes = SHARED_LAYOUT_PROBES
  for (const { layouts } of all.values()) {
    const known = layouts.get(id)?.names
    if (known?.length === names.length && known.every((name, i) => name === names[i])) return known
    if (--probes === 0) break
  }
  return names
}

function add(points: Points, counts: unknown): void {
  for (const [metric, count] of Object.entries(counts ?? {})) {
    if (typeof count === 'number') points.set(metric, (points.get(metric) ?? 0) + count)
  }
}
