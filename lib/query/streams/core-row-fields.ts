/** What a row of the stream has beside its values: its place in its series, its pass and its names. Pure. */
import type { Replacement, SeriesRow } from '../../backend/core-series.ts'
import type { StreamRow } from '../../backend/port.ts'
import { present, valueAt } from '../../base/assert.ts'
import { jsonNumber } from '../../record/index.ts'
import type { Metrics } from '../../state/metrics.ts'
import type { Metric } from '../../state/model.ts'
import { expectedOf } from '../../state/rows/expected.ts'
import type { PassRow } from '../../state/rows/pass-rows.ts'
import { newSample, type Sample } from '../../state/rows/reduce.ts'
import type { Group } from '../../state/rows/row-stream.ts'
import { rowOf } from '../../state/rows/row.ts'
import { seriesOf } from '../core-series-names.ts'
import { sampleOfPass } from './core-pass-rows.ts'
import type { Places } from './core-places.ts'

export const CLOSED = { sealed: true, amended: false } as const

type PlaceFields = Pick<SeriesRow, 'amends' | 'nth' | 'time' | 'sinceMs' | 'isBehind' | 'replacement' | 'x'>

/** A group whose values are read from the ledger. `places`: by metric, if its rows were held. */
export type Deferred = Group & { places?: PlaceFields[] }

/** For the row of a metric that `places` has taken last. */
export function placeFields({ at }: Group, metric: Metric, places: Places): PlaceFields {
  const { nth, firstAt, time, isBehind, replacement, axis } = places.of(metric)
  return {
    amends: false,
    nth,
    time,
    sinceMs: at - firstAt,
    isBehind,
    ...(replacement && { replacement }),
    ...(axis && { x: axis.x }),
  }
}

interface Context {
  metrics: Metrics
  places: Places
  /** As in `Capabilities`. */
  ranks: boolean
  passes: boolean
  /** If the row replaces a rewound one. */
  replacement: Replacement | undefined
  /** If its series is sent by a declared axis: as in `SeriesRow`. */
  x: number | null
}

/** Completes a row that was read as an amendment. `index`: of its metric in the group. */
export function deferredRow(read: SeriesRow, group: Deferred, index: number, context: Context): SeriesRow {
  const { metrics, places, ranks, passes } = context
  const metric = present(group.metrics[index], 'a row has a metric')
  const place = group.places?.[index]
  if (place !== undefined) {
    const pass = passes ? group.passes?.[index] : undefined
    const row = { ...read.row, amended: metric.family.amended.has(group.step) }
    return { ...read, row, ...place, ...(pass && passFields(pass, metric, group.step, metrics, ranks)) }
  }
  const { axis } = places.cursor.places.get(metric.id) ?? {}
  const isRepeat = group.kind === 'repeat'
  const replacement = isRepeat ? { cuts: group.cuts === true } : context.replacement
  const label = passes ? group.labels?.[index] : undefined
  return {
    ...read,
    ...(isRepeat && { isRepeat }),
    ...(replacement && { replacement }),
    ...(axis && { x: context.x }),
    ...(label && { epoch: label.epoch, label: label.label, at: label.at }),
  }
}

/** For a backend that skips them, and so needs only their numbers. */
export function* unreadRepeats(
  groups: readonly Group[],
  from: number,
  metrics: Metrics,
): Iterable<SeriesRow> {
  const empty = newSample(0)
  for (const { first, metrics: all, step, of, at } of groups) {
    for (const [i, metric] of all.entries()) {
      if (first + i < from) continue
      const row = rowOf(metric, step, empty, 'mean', { ...CLOSED, expected: 0 })
      const place = { amends: true, time: at, nth: 0, sinceMs: 0, isBehind: true }
      yield { n: first + i, at, row, of, isRepeat: true, ...place, ...more(metrics, metric, empty, false) }
    }
  }
}

export function passFields(
  { values, ...fields }: PassRow,
  metric: Metric,
  step: number,
  metrics: Metrics,
  ranks: boolean,
): Pick<StreamRow, 'at' | 'nth'> & Partial<StreamRow> {
  if (values === null) return fields
  const sample = sampleOfPass(values)
  const expected = expectedOf(
    metric.family,
    values.map(({ member }) => member),
  )
  const row = rowOf(metric, step, sample, metrics.viewOf(metric), { ...CLOSED, expected })
  return { ...fields, row, ...more(metrics, metric, sample, ranks) }
}

export function laterPass(group: Group, metrics: Metrics, places: Places, ranks: boolean): SeriesRow {
  const { first: n, step, of, at } = group
  const metric = present(group.metrics[0], 'a pass has a metric')
  const fields = passFields(present(group.passes?.[0], 'a pass has a row'), metric, step, metrics, ranks)
  const { firstAt = at, axis } = places.cursor.places.get(metric.id) ?? {}
  return {
    n,
    of,
    time: at,
    amends: false,
    sinceMs: at - firstAt,
    isBehind: true,
    ...(axis && { x: null }),
    ...fields,
    row: present(fields.row, 'a later pass has values'),
    has: present(fields.has, 'a later pass has values'),
  }
}

/** `has` knows what it was told by then, so that a row is the same at every reading. */
export function more(
  metrics: Metrics,
  metric: Metric,
  { n, ranks: all, values }: Sample,
  ranks: boolean,
): Pick<SeriesRow, 'has' | 'ranks' | 'series' | 'shapes'> {
  const count = metrics.list.length
  const has = (name: string): boolean => (metrics.get(name)?.id ?? count) < count
  const series = seriesOf(metrics, metric)
  const { shapes } = metrics
  const named = series === metric.name ? { has, shapes } : { has, shapes, series }
  if (!ranks) return named
  return {
    ...named,
    ranks: Array.from({ length: n }, (_, i) => [valueAt(all, i), jsonNumber(valueAt(values, i))] as const),
  }
}
