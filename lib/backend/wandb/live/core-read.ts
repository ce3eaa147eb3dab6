/** Reads back the records of a run file (../core-records.ts), for live delivery. Pure. */
import { Message } from '../../core-proto-read.ts'
import { FILES, FOOTER, HISTORY, METRIC, OUTPUT, OWN, STATS, SUMMARY } from '../core-records.ts'
import type { Release } from './core-release.ts'

export interface Item {
  name: string
  json: string
  /** Only of rows, in a run with a stored upload mode. */
  row?: { points: number }
}

export type FileRecord =
  | { is: 'history'; items: Item[] }
  | { is: 'frontier'; frontier: Release }
  | { is: 'axis'; name: string; axis: string }
  | { is: 'console' | 'events'; lines: string[] }
  | { is: 'file'; name: string }
  /** The summary that follows a sorted history. */
  | { is: 'closing' }
  | { is: 'other' }

/** A JSON object of values that are JSON already, or `NaN` and `Infinity` as W&B takes them. */
export const objectText = (values: Iterable<readonly [name: string, json: string]>): string =>
  `{${Array.from(values, ([name, json]) => `${JSON.stringify(name)}:${json}`).join(',')}}`

/** Without the limit on fields that imported files have: one step can have more items than that. */
export const parseMessage = (data: Buffer): Message => new Message(data, 0, data.length, Infinity)

function itemOf(fields: Message): Item {
  const item: Item = { name: fields.text(1), json: fields.text(16) }
  if (fields.has(OWN)) item.row = { points: Number(fields.text(OWN).slice(1)) }
  return item
}

export const itemsOf = (content: Message, field: number): Item[] => [...content.messages(field)].map(itemOf)

/** A record's timestamp in ms. */
function timeOf(content: Message): number {
  const timestamp = content.message(2)
  return timestamp.number(1) * 1000 + timestamp.number(2) / 1e6
}

function consoleLines(content: Message): string[] {
  const isStderr = content.number(1) === 0
  const prefix = `${isStderr ? 'ERROR ' : ''}${new Date(timeOf(content)).toISOString().slice(0, -1)}000`
  const lines = content.text(3).replace(/\n$/, '').split('\n')
  return lines.map((line) => `${prefix} ${line}`)
}

function eventLine(content: Message, startedAt: number): string {
  const at = timeOf(content)
  return objectText([
    ['_wandb', 'true'],
    ['_timestamp', `${at / 1000}`],
    ['_runtime', `${Math.max(0, at - startedAt) / 1000}`],
    ...itemsOf(content, 3).map(({ name, json }) => [`system.${name}`, json] as const),
  ])
}

function frontierOf(content: Message): FileRecord {
  const text = content.text(OWN)
  if (text === '') return { is: 'other' }
  const stored = JSON.parse(text) as Omit<Release, 'step'> & { step: number | null }
  return { is: 'frontier', frontier: { ...stored, step: stored.step ?? Infinity } }
}

/** @param startedAt When the run began, in ms since the epoch. */
export function readRecord(record: Uint8Array, startedAt: number): FileRecord {
  const fields = parseMessage(Buffer.from(record.buffer, record.byteOffset, record.length))
  const content = (): Message => fields.message(fields.firstField)
  switch (fields.firstField) {
    case HISTORY:
      return { is: 'history', items: itemsOf(content(), 1) }
    case FOOTER:
      return frontierOf(content())
    case METRIC:
      return { is: 'axis', name: content().text(1), axis: content().text(4) }
    case OUTPUT:
      return { is: 'console', lines: consoleLines(content()) }
    case STATS:
      return { is: 'events', lines: [eventLine(content(), startedAt)] }
    case FILES:
      return { is: 'file', name: content().message(1).text(1) }
    case SUMMARY:
      return { is: itemsOf(content(), 1).some(({ name }) => name === '_wandb') ? 'closing' : 'other' }
    default:
      return { is: 'other' }
  }
}

/** The points in the rows of these records. */
export function pointsIn(records: readonly Uint8Array[]): number {
  let points = 0
  for (const record of records) {
    const read = readRecord(record, 0)
    if (read.is === 'history') for (const { row } of read.items) points += row?.points ?? 0
  }
  return points
}
