/**
 * The x of corrected and retrained rows, for trackers with integer steps.
 *
 * As for a row that closes, x must be whole and above that of all earlier rows. On an axis that has never
 * fallen, the previous row has the highest of those, so two values of the axis are read for each row.
 */
import type { Ledger } from '../../ledger/index.ts'
import type { State } from '../../state/index.ts'
import type { Metric } from '../../state/model.ts'
import { forOpenBlocks } from '../../state/rows/blocks.ts'
import { Collector } from '../core-records.ts'
import { EXPORT_BYTES_MAX } from '../limits.ts'
import { collect } from '../reading.ts'
import type { Places } from './core-places.ts'
import type { Deferred } from './core-row-fields.ts'
import { finder } from './core-row-finder.ts'

/** `previous`: the step of the metric's row before this one, or -1. */
interface Wanted {
  n: number
  step: number
  previous: number
}

/** @returns The x values by row number. A row without one has no place on the axis of its series. */
export function* readAmendedX(
  ledger: Ledger,
  state: State,
  groups: readonly Deferred[],
  places: Places,
): Generator<'busy', Map<number, number>> {
  const xs = new Map<number, number>()
  for (const [axis, rows] of wantedByAxis(groups, places)) {
    const logged = axis.family.sealed.copy()
    forOpenBlocks(axis.family, ({ step }) => logged.add(step))
    const steps = new Set<number>()
    for (const { step, previous } of rows) steps.add(logged.floor(step)).add(logged.floor(previous))
    const values = yield* readSurviving(ledger, state, axis, steps)
    const xAt = (step: number): number => values.get(logged.floor(step)) ?? NaN
    for (const { n, step, previous } of rows) {
      const x = xAt(step)
      if (Number.isSafeInteger(x) && x >= 0 && (previous < 0 || x > xAt(previous))) xs.set(n, x)
    }
  }
  return xs
}

function wantedByAxis(groups: readonly Deferred[], places: Places): Map<Metric, Wanted[]> {
  const wanted = new Map<Metric, Wanted[]>()
  for (const { metrics, step, first, amends, isRewind } of groups) {
    if (!amends || isRewind === true) continue
    for (const [i, metric] of metrics.entries()) {
      const axis = places.risingAxisOf(metric)
      if (axis === undefined) continue
      const row = { n: first + i, step, previous: metric.family.sealed.floor(step - 1) }
      if (wanted.get(axis)?.push(row) === undefined) wanted.set(axis, [row])
    }
  }
  return wanted
}

function* readSurviving(
  ledger: Ledger,
  state: State,
  metric: Metric,
  steps: ReadonlySet<number>,
): Generator<'busy', Map<number, number>> {
  const { members } = state.inside()
  const values = new Map<number, number>()
  for (let from = 0; from < Infinity;) {
    const collector = new Collector([metric], members, { from, bytesMax: EXPORT_BYTES_MAX, only: steps })
    const reading = collect(ledger, { members, pos: state.pos }, collector)
    while (reading.next().done !== true) yield 'busy'
    const find = finder(collector, state.inside())
    for (const step of steps) {
      if (step < from || step >= collector.upTo) continue
      const [{ value }, , survives] = find(metric, step)
      if (survives && typeof value === 'number') values.set(step, value)
    }
    from = collector.upTo
  }
  return values
}
