/** A place among the events of a run. It holds ledger positions, which every copy of the run shares. */
import { crc32 } from '../../base/crc32.ts'
import { RankzeroError } from '../../base/errors.ts'
import type { Entry, Ledger } from '../../ledger/index.ts'

/** The events that lead from the run as it was at ledger position `from` to the run at `to`. */
export interface Span {
  from: number
  to: number
  /** The run had ended or was interrupted at `to`. */
  isLast: boolean
  /** Of the entry at `to`. After a loss, another entry may take that position. */
  checksum: number
}

/** The order of the events of a span. Consumers have stored these numbers, so newer events share them. */
export const KINDS = { rewind: 0, row: 1, finding: 2, end: 3 } as const

/** `index`: of the metric of a row, or of a finding or a file. */
export type Place = readonly [kind: number, step: number, index: number]

export const START: Place = [-1, 0, 0]

export const CONFIG: Place = [KINDS.rewind, 0, 1]
export const SUMMARY: Place = [KINDS.finding, 2, 0]
export const placeOfFile = (n: number): Place => [KINDS.finding, 1, n]

export const comparePlaces = (a: Place, b: Place): number => a[0] - b[0] || a[1] - b[1] || a[2] - b[2]

export const cursorOf = ({ from, to, isLast, checksum }: Span, place: Place): string =>
  `v1.${from}.${to}.${Number(isLast)}.${checksum}.${place[0]}.${place[1]}.${place[2]}`

/** @throws RankzeroError USAGE. */
export function parseCursor(cursor: string): { span: Span; place: Place } {
  const [, from = 0, to = 0, last, checksum = 0, kind = 0, step = 0, index = 0] = /^v1(\.\d{1,16}){7}$/.test(
    cursor,
  )
    ? cursor.split('.').map(Number)
    : []
  if (last === undefined || from > to) {
    throw new RankzeroError(
      'USAGE',
      'the cursor is invalid',
      'pass the field `cursor` of an event, unchanged',
    )
  }
  return { span: { from, to, isLast: last === 1, checksum }, place: [kind, step, index] }
}

/** 0 if there is no such entry. */
export function checksumAt(ledger: Ledger, pos: number): number {
  const [entry] = pos === 0 ? [] : ledger.entries(pos, 1)
  return checksumOf(entry)
}

function checksumOf(entry: Entry | undefined): number {
  if (entry === undefined) return 0
  const content = entry.type === 'batch' ? [entry.instance, entry.lastSeq] : [entry.kind, entry.body]
  return 1 + crc32(Buffer.from(JSON.stringify([entry.pos, entry.at, content])))
}

/** The same read shows whether entries follow the span. @throws RankzeroError DAMAGED. */
export function checkHistory(ledger: Ledger, { to, checksum }: Span): { hasMore: boolean } {
  const [first, second] = ledger.entries(Math.max(1, to), 2)
  const [last, next] = to === 0 ? [undefined, first] : [first, second]
  if (checksumOf(last) === checksum) return { hasMore: next !== undefined }
  throw new RankzeroError(
    'DAMAGED',
    `the events up to this cursor are not in ${ledger.path}: they were lost, or belong to another run`,
    'discard what you have received, and follow the run without a cursor',
  )
}
