/** Turns what a ledger has gained into events. It keeps the run's state before and after, but no rows. */
import { isDeepStrictEqual } from 'node:util'
import type { Ledger } from '../../ledger/index.ts'
import { withRecentEntries } from '../../ledger/recent.ts'
import { HistoryReader, type History, type ReadOptions } from '../history.ts'
import { findingsOf } from '../status/status.ts'
import {
  checkHistory,
  checksumAt,
  comparePlaces,
  CONFIG,
  cursorOf,
  KINDS,
  parseCursor,
  placeOfFile,
  START,
  SUMMARY,
  type Place,
  type Span,
} from './cursor.ts'
import type { RunEvent } from './events.ts'
import { configOf, FileFeed, summaryOf } from './metadata.ts'
import { RowChanges } from './row-changes.ts'

export class Follower {
  readonly #ledger: Ledger
  /** For rows and states. Whether history was lost is checked in `#ledger`. */
  readonly #cached: Ledger
  readonly #options: ReadOptions
  readonly #files: FileFeed
  #before: HistoryReader
  readonly #after: HistoryReader
  #span: Span = { from: 0, to: 0, isLast: false, checksum: 0 }
  /** Where a cursor has left `#span`. */
  #place: Place | null = null

  /** @throws RankzeroError USAGE for an invalid cursor, DAMAGED if the ledger lacks its history. */
  constructor(ledger: Ledger, options: ReadOptions, cursor?: string) {
    this.#ledger = ledger
    this.#cached = withRecentEntries(ledger)
    this.#options = options
    this.#files = new FileFeed(ledger)
    if (cursor !== undefined) ({ span: this.#span, place: this.#place } = parseCursor(cursor))
    checkHistory(ledger, this.#span)
    this.#before = new HistoryReader(this.#cached, this.#span.from)
    this.#after = new HistoryReader(this.#cached, cursor === undefined ? Infinity : this.#span.to)
  }

  /** As of the last `read`. */
  get hasEnded(): boolean {
    return this.#after.state.session['state'] === 'ended'
  }

  /**
   * Yields the events up to the present end of the ledger, and returns whether the run is over.
   *
   * @param state The run's state just before this call, as `rankzero status` shows it.
   */
  *read(state: string): Generator<RunEvent, boolean> {
    const { hasMore } = checkHistory(this.#ledger, this.#span)
    if (this.#place !== null) yield* this.#changes(this.#place)
    const isEndSeen = this.#span.isLast && (this.#place?.[0] ?? KINDS.end) === KINDS.end
    this.#place = null
    const from = this.#span.to
    const after = hasMore ? this.#readUpTo(this.#after, Infinity) : undefined
    const to = after?.pos ?? from
    // A resume may have begun since the status was written.
    const isLast = state === 'interrupted' || (state === 'ended' && this.hasEnded)
    if (to > from || (isLast && !this.#span.isLast)) {
      // The first span may be the whole run, which a snapshot spares us from replaying.
      if (this.#before.state.pos === 0 && from > 0) this.#before = new HistoryReader(this.#cached, from)
      this.#span = { from, to, isLast, checksum: checksumAt(this.#cached, to) }
      yield* this.#changes(START, after)
    } else if (isEndSeen) return isLast
    if (!isLast) return false
    const status = this.hasEnded ? String(this.#after.state.session['status']) : 'interrupted'
    yield { type: 'end', status, cursor: cursorOf(this.#span, [KINDS.end, 0, 0]) }
    return true
  }

  *#changes(seen: Place, after = this.#readUpTo(this.#after, this.#span.to)): Generator<RunEvent> {
    const span = this.#span
    const before = this.#readUpTo(this.#before, span.from)
    const rows = new RowChanges(this.#cached, before, after, this.#options)
    const removed = seen[0] < KINDS.rewind ? rows.removed() : []
    if (removed.length > 0) yield { type: 'rewind', removed, cursor: cursorOf(span, [KINDS.rewind, 0, 0]) }
    const [old, now] = [this.#before.state, this.#after.state]
    const config = configOf(now)
    if (comparePlaces(CONFIG, seen) > 0 && !isDeepStrictEqual(configOf(old), config))
      yield { type: 'config', config, cursor: cursorOf(span, CONFIG) }
    const firstStep = seen[0] > KINDS.row ? Infinity : seen[1]
    for (const { row, index } of rows.changed(firstStep, span.isLast && !after.ended)) {
      const place: Place = [KINDS.row, row.step, index]
      if (comparePlaces(place, seen) > 0) yield { type: 'row', row, cursor: cursorOf(span, place) }
    }
    const known = new Map(findingsOf(old).map((one) => [one.id, one]))
    for (const [index, one] of findingsOf(now).entries()) {
      const place: Place = [KINDS.finding, 0, index]
      if (comparePlaces(place, seen) <= 0 || isDeepStrictEqual(known.get(one.id), one)) continue
      yield { type: 'finding', finding: structuredClone(one), cursor: cursorOf(span, place) }
    }
    for (const [n, file] of this.#files.between(old, now)) {
      const place = placeOfFile(n)
      if (comparePlaces(place, seen) > 0) yield { type: 'file', file, cursor: cursorOf(span, place) }
    }
    const summary = summaryOf(now)
    if (comparePlaces(SUMMARY, seen) > 0 && !isDeepStrictEqual(summaryOf(old), summary))
      yield { type: 'summary', summary, cursor: cursorOf(span, SUMMARY) }
  }

  #readUpTo(reader: HistoryReader, pos: number): History {
    const reading = reader.advance(this.#options, { entries: pos - reader.state.pos, bytes: Infinity })
    for (;;) {
      const { done, value } = reading.next()
      if (done === true) return value
    }
  }
}
