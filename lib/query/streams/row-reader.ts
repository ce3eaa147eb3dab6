/**
 * Reads the row stream out of a ledger, at its own pace, behind the one that writes it.
 *
 * In: a ledger; the number of the first row that is wanted. Out: rows in order, without end.
 * Invariants: the same rows under the same numbers at every reading (row-stream.ts); it holds as much
 * as one part of a seal, or one reading of amended steps; it stops for breath after each entry.
 * It has a State of its own: so a backend that lags or is down keeps no rows in memory, and a row that closed
 * long ago is built as one of now. That State starts from the newest checkpoint before the first wanted row.
 */
import type { SeriesRow } from '../../backend/core-series.ts'
import type { Capabilities, StreamRow } from '../../backend/port.ts'
import type { Ledger } from '../../ledger/index.ts'
import { upTo } from '../../ledger/prefix.ts'
import { EXPORT_BYTES_MAX } from '../limits.ts'
import { expectedOf } from '../../state/rows/expected.ts'
import type { State } from '../../state/index.ts'
import type { Metrics } from '../../state/metrics.ts'
import type { Metric } from '../../state/model.ts'
import type { Sample } from '../../state/rows/reduce.ts'
import { inParts, type Group, type TakeRows } from '../../state/rows/row-stream.ts'
import { rowOf } from '../../state/rows/row.ts'
import { readAmendedX } from './amended-x.ts'
import { AbandonedRows, type StreamRewind } from './core-abandoned-rows.ts'
import { Places, type RowCursor } from './core-places.ts'
import {
  CLOSED, deferredRow, laterPass, more, passFields, placeFields, unreadRepeats, type Deferred,
} from './core-row-fields.ts'
import { finder } from './core-row-finder.ts'
import { Collector } from '../core-records.ts'
import { seriesOf } from '../core-series-names.ts'
import { importedTimes } from './imported-times.ts'
import { collect } from '../reading.ts'
import { restoreWithCursor } from './restore-cursor.ts'

/** `busy`: ask again when others had their turn; `idle`: the ledger has no more yet. */
export type Read = SeriesRow | 'busy' | 'idle'

type Fields = (read: SeriesRow, group: Deferred, index: number) => SeriesRow

/**
 * `wantsLate` is asked at each end of the ledger, with the number of points that came after their rows had
 * closed and that no `amend` note has sent off: yes brings these rows as they are now. `onRewind` is called
 * between the rows, at its place in the stream. `passes`, `ascends`: see `Capabilities`.
 */
export function* readRows(
  ledger: Ledger, from: number, ranks = false, wantsLate: (points: number) => boolean = () => false,
  onRewind?: (rewind: StreamRewind) => void, passes = false, ascends = false,
): Generator<Read, never> {
  const rows: StreamRow[] = []
  const amended: Deferred[] = []
  const take: TakeRows = (group, merge) => {
    places.take(group, merge)
    if (group.first + (group.isRewind === true ? 1 : group.metrics.length) <= from) return
    if (group.kind === 'held') return
    if (group.kind === 'released') {
      amended.push({ ...group, places: group.metrics.map((metric) => placeFields(group, metric, places)) })
    } else if (group.amends) amended.push(group)
    else {
      const samples = merge.rows(group.metrics[0]!.family, group.step)
      const expected = expectedOf(group.metrics[0]!.family, group.of.map((index) => members.list[index]!))
      for (const row of rowsOf({ ...group, expected }, samples, metrics, places, from, ranks)) {
        const pass = passes ? group.passes?.[row.n - group.first] : undefined
        rows.push(pass === undefined ? row
          : { ...row, ...passFields(pass, group.metrics[row.n - group.first]!, group.step, metrics, ranks) })
      }
    }
  }
  // A rewind has no number, so one that precedes row `from` may also precede a checkpoint at that row.
  const before = onRewind === undefined ? from : from - 1
  const { state, cursor } = restoreWithCursor<RowCursor>(ledger, 'rows', before, take)
  const { metrics, members, stream } = state.inside()
  const places = new Places(metrics, cursor)
  const withImportedTimes = importedTimes(ledger, members)
  for (;;) {
    for (const entry of ledger.entries(state.pos + 1)) {
      for (const part of inParts(entry)) {
        state.apply(part)
        yield* withImportedTimes(rows.splice(0), entry.pos)
      }
      const marks = places.endEntry()
      for (const groups of stretchesOf(amended.splice(0), passes)) {
        if (groups[0]?.kind === 'repeat' && !ascends) yield* unreadRepeats(groups, from, metrics)
        else if (passes && groups[0]?.amends === true && groups[0].passes !== undefined) {
          for (const group of groups) yield laterPass(group, metrics, places, ranks)
        } else {
          const xs = yield* readAmendedX(ledger, state, groups, places)
          const fields: Fields = (read, group, i) => deferredRow(read, group, i,
            { metrics, places, ranks, passes, replacement: marks?.get(read.n), x: xs.get(read.n) ?? null })
          yield* readAmended(ledger, state, groups, from, ranks, onRewind, fields)
        }
      }
      yield 'busy'
    }
    const late = [...stream!.unsent()]
    if (late.length > 0 && wantsLate(late.reduce((sum, { of }) => sum + of.length, stream!.rewindCount))) {
      const groups = late.map((one) => ({ ...one, first: from, amends: true, at: 0 }))
      yield* readAmended(ledger, state, groups, from, ranks, onRewind)
    }
    yield 'idle'
  }
}

/** The rows as a backend with these capabilities gets them. */
export function* readRowsFor(ledger: Ledger, from: number, can?: Capabilities): Generator<Read, never> {
  const { ranks, passes, ascends, addedAt = 0 } = can ?? {}
  const rows = readRows(ledger, from, ranks, undefined, undefined, passes, ascends)
  if (addedAt === 0) return yield* rows
  const abandoned = new AbandonedRows()
  const onRewind = (rewind: StreamRewind): void => abandoned.seeRewind(rewind)
  for (const read of readRows(upTo(ledger, addedAt), from, false, undefined, onRewind, passes)) {
    if (read === 'idle') break
    if (read === 'busy') yield read
    else abandoned.see(read)
  }
  for (;;) {
    const read = rows.next().value
    yield typeof read === 'string' ? read : abandoned.filter(read)
  }
}

/** Separates later passes, which have their values, from amendments, which are read from the ledger. */
function* stretchesOf(groups: readonly Deferred[], passes: boolean): Iterable<Deferred[]> {
  const isPass = (i: number): boolean =>
    passes && groups[i]?.amends === true && groups[i].passes !== undefined
  for (let [start, end] = [0, 1]; start < groups.length; end++) {
    if (end < groups.length && isPass(end) === isPass(start)) continue
    yield groups.slice(start, end)
    start = end
  }
}

function* rowsOf(
  group: Group & { expected: number }, samples: Iterable<[Metric, Sample]>, metrics: Metrics,
  places: Places, from: number, ranks: boolean,
): Iterable<StreamRow> {
  let n = group.first - 1
  for (const [metric, sample] of samples) {
    if (++n < from) continue
    const closed = { ...CLOSED, expected: group.expected }
    const row = rowOf(metric, group.step, sample, metrics.viewOf(metric), closed)
    const { at, of } = group
    yield { n, at, row, of, ...placeFields(group, metric, places), ...more(metrics, metric, sample, ranks) }
  }
}

/** As the last entry that was applied left them. */
function* readAmended(
  ledger: Ledger, state: State, groups: readonly Deferred[], from: number, ranks: boolean,
  onRewind: (rewind: StreamRewind) => void = () => {}, fields: Fields = (read) => read,
): Generator<Read> {
  const { members, metrics } = state.inside()
  const known = { members, pos: state.pos }
  // Each reading visits all entries since the last segment, so the families share one if memory allows.
  for (let [at, most] = [0, groups.length]; at < groups.length;) {
    const ofOneFamily = endOfAscent(groups, at)
    const end = Math.max(ofOneFamily, Math.min(groups.length, at + most))
    const read = groups.slice(at, end).filter(({ isRewind }) => isRewind !== true)
    const wanted = [...new Set(read.map((group) => group.metrics))].flat()
    const only = new Set(read.map(({ step }) => step))
    const collector = new Collector(wanted, members, { bytesMax: EXPORT_BYTES_MAX, only })
    if (read.length > 0) for (const _ of collect(ledger, known, collector)) yield 'busy'
    if (collector.upTo < Infinity && end > ofOneFamily) {
      most = Math.floor((end - at) / 2)
      continue
    }
    const find = finder(collector, state.inside())
    // One family that does not fit takes several readings, by step.
    for (; at < end && groups[at]!.step < collector.upTo; at++) {
      const { metrics: own, isRewind, first, step, of, at: notedAt, kind } = groups[at]!
      for (const [i, metric] of own.entries()) {
        if (isRewind === true) {
          const series = seriesOf(metrics, metric)
          onRewind({ metric: metric.name, role: metric.role, series, step, before: first })
        }
        if (isRewind === true || first + i < from) continue
        const [row, sample, , loggedAt] = find(metric, step)
        // A repeat replaces the series, so its rows need not be newer than the ones that were sent.
        const time = kind === 'repeat' && loggedAt > 0 ? loggedAt : notedAt
        const place = { amends: true, time, nth: 0, sinceMs: 0, isBehind: true }
        const named = more(metrics, metric, sample, ranks)
        yield fields({ n: first + i, at: time, row, of, ...place, ...named }, groups[at]!, i)
      }
    }
  }
}

/** The end of the groups from `start` on that are rows of one family at ascending steps. */
function endOfAscent(groups: readonly Deferred[], start: number): number {
  const follows = (group: Deferred | undefined, last: Deferred | undefined): boolean =>
    group !== undefined && group.metrics === last?.metrics && group.step > last.step
    && group.isRewind !== true && last.isRewind !== true
  let end = start + 1
  while (follows(groups[end], groups[end - 1])) end++
  return end
}
