import { setImmediate } from 'node:timers/promises'
import { takesRow } from '../backend/core-series.ts'
import type { Backend, Leftover, SentRow } from '../backend/index.ts'
import { monotonicMs } from '../base/clock.ts'
import type { Ledger } from '../ledger/index.ts'
import { OUTBOX_SLICE_MS } from './limits.ts'
import { readAssets } from '../query/streams/asset-reader.ts'
import { readCometPoints } from '../query/streams/comet-point-reader.ts'
import { readCounts } from '../query/streams/counts-stream.ts'
import { readRowsFor } from '../query/streams/row-reader.ts'
import { readSystems } from '../query/streams/system-reader.ts'
import { readTexts } from '../query/streams/text-reader.ts'
import {
  Gone, keptOf, sideStreamOf, type OutboxNote, type SideStream, type Standing,
} from '../state/accounting/delivered.ts'
import type { State } from '../state/index.ts'

type Standings = Pick<State, 'standing' | 'rowlessPoints'>
type Reader<Item> = (ledger: Ledger, from: number) => Generator<Item | 'busy' | 'idle', never>

/** What a backend has not taken, to the end of the ledger; others have their turn meanwhile. */
export async function* leftoversOf(
  ledger: Ledger, { name, rows, texts, systems, assets, counts, points }: Backend, state: Standings,
): AsyncGenerator<Leftover> {
  if (rows === null) return
  for await (const row of unsent(ledger, state.standing(name), (_, n) => readRowsFor(ledger, n, rows.can))) {
    if (takesRow(rows.can, row)) yield { row }
  }
  const side = <Item extends { n: number }>(what: SideStream, read: Reader<Item>): AsyncGenerator<Item> =>
    unsent(ledger, state.standing(sideStreamOf(name, what)), read)
  if (points !== undefined && state.rowlessPoints > 0) {
    for await (const point of side('points', readCometPoints)) yield { point }
  }
  if (systems !== undefined) for await (const system of side('systems', readSystems)) yield { system }
  if (assets !== undefined) for await (const asset of side('assets', readAssets)) yield { asset }
  if (counts !== undefined) for await (const one of side('counts', readCounts)) yield { counts: one }
  if (texts !== undefined) for await (const text of side('texts', readTexts)) yield { text }
}

async function* unsent<Item extends { n: number }>(
  ledger: Ledger, { plan, settled }: Readonly<Standing>, read: Reader<Item>,
): AsyncGenerator<Item> {
  for await (const item of untilIdle(read(ledger, settled + 1))) {
    if (keptOf(plan, item.n, item.n) > 0) yield item
  }
}

/** What it has taken, as the notes say. */
export async function* sentTo(
  ledger: Ledger, { name, rows }: Backend, state: Standings,
): AsyncGenerator<SentRow> {
  const pointStream = sideStreamOf(name, 'points')
  const goneRows = new Gone()
  const gonePoints = new Gone()
  for (const entry of ledger.entries()) {
    if (entry.type !== 'note' || entry.kind !== 'outbox') continue
    const note = entry.body as OutboxNote
    if (note.backend === name) goneRows.note(note)
    else if (note.backend === pointStream) gonePoints.note(note)
  }
  goneRows.seal()
  gonePoints.seal()
  for await (const row of untilIdle(readRowsFor(ledger, 1, rows?.can))) {
    if (row.n > state.standing(name).settled) break
    if (!goneRows.has(row.n)) yield { row, isShort: goneRows.isShort(row.n) }
  }
  const { settled } = state.standing(pointStream)
  for await (const point of settled === 0 ? [] : untilIdle(readCometPoints(ledger, 1))) {
    if (point.n > settled) break
    if (!gonePoints.has(point.n)) yield { point }
  }
}

async function* untilIdle<Item>(items: Generator<Item | 'busy' | 'idle', never>): AsyncGenerator<Item> {
  let until = monotonicMs() + OUTBOX_SLICE_MS
  for (;;) {
    const { value } = items.next()
    if (value === 'idle') return
    if (value !== 'busy') yield value
    if (monotonicMs() < until) continue
    await setImmediate()
    until = monotonicMs() + OUTBOX_SLICE_MS
  }
}
