/** The rows that `export` gives, as a stream for a backend: each once, by step, at its logged time. */
import type { SeriesRow } from '../../backend/core-series.ts'
import type { Ledger } from '../../ledger/index.ts'
import type { State } from '../../state/index.ts'
import { Member, type Family, type Metric } from '../../state/model.ts'
import { Collector } from '../core-records.ts'
import { EXPORT_BYTES_MAX } from '../limits.ts'
import { collect } from '../reading.ts'
import { axisOf, placeOnAxis, type Place } from './core-places.ts'
import { more } from './core-row-fields.ts'
import { finder } from './core-row-finder.ts'
import type { Read } from './row-reader.ts'

/**
 * @param state Of an ended run.
 * @param from The number of the first wanted row.
 * @param ranks As in `Capabilities`.
 */
export function* readSurvivingRows(
  ledger: Ledger,
  state: State,
  from: number,
  ranks = false,
  bytesMax = EXPORT_BYTES_MAX,
): Generator<Read, never> {
  const { members, metrics } = state.inside()
  const places = new Map<Metric, Place>()
  const latest = new Map<Metric, number>()
  let n = 0
  for (let lowest = 0; lowest < Infinity;) {
    const collector = new Collector(metrics.list, members, { from: lowest, bytesMax })
    yield* collect(ledger, { members, pos: state.pos }, collector).map(() => 'busy' as const)
    const find = finder(collector, state.inside())
    for (const [step, families] of familiesByStep(collector, metrics.families)) {
      const all = families.flatMap((family) => family.metrics)
      // A row needs the value that its axis has at the same step.
      for (const metric of all.sort((a, b) => Number(metrics.isAxis(b)) - Number(metrics.isAxis(a)))) {
        const [row, sample, survives, at] = find(metric, step)
        if (!survives) continue
        if (row.value !== null) latest.set(metric, Number(row.value))
        const place = places.get(metric) ?? { nth: 0, firstAt: at, time: at, last: step, isBehind: false }
        places.set(metric, place)
        place.nth++
        const axis = axisOf(metrics, metric, place)
        if (axis !== undefined) placeOnAxis(place, axis, latest.get(axis) ?? NaN)
        if (++n < from) continue
        yield {
          n,
          at,
          time: at,
          row: { ...row, amended: false },
          of: sample.holders
            .slice(0, sample.n)
            .map((holder) => (holder instanceof Member ? holder.index : 0)),
          amends: false,
          nth: place.nth,
          sinceMs: Math.max(0, at - place.firstAt),
          isBehind: false,
          ...(place.axis && { x: place.axis.x }),
          ...more(metrics, metric, sample, ranks),
        } satisfies SeriesRow
      }
      if (n < from) yield 'busy'
    }
    lowest = collector.upTo
  }
  for (;;) yield 'idle'
}

function familiesByStep(collector: Collector, families: Iterable<Family>): [number, Family[]][] {
  const byStep = new Map<number, Family[]>()
  for (const family of families) {
    for (const { steps, n } of collector.of(family)) {
      for (const step of steps.subarray(0, n)) {
        const known = byStep.get(step)
        if (known === undefined) byStep.set(step, [family])
        else if (known.at(-1) !== family) known.push(family)
      }
    }
  }
  return [...byStep].filter(([step]) => step < collector.upTo).sort(([a], [b]) => a - b)
}
