/** Reads back the records of a run file (../core-records.ts), for live delivery. Pure. */
import { Fields, FILES, FOOTER, HISTORY, METRIC, OUTPUT, OWN, STATS, SUMMARY } from '../core-records.ts'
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

function* fieldsOf(data: Buffer, number: number): Generator<Buffer, undefined> {
  for (const fields = new Fields(data); fields.next();) {
    if (fields.number === number) yield data.subarray(fields.from, fields.to)
  }
}

const firstOf = (data: Buffer, number: number): Buffer =>
  fieldsOf(data, number).next().value ?? Buffer.alloc(0)

const textOf = (data: Buffer, number: number): string => firstOf(data, number).toString()

function itemOf(data: Buffer): Item {
  const item: Item = { name: '', json: '' }
  for (const fields = new Fields(data); fields.next();) {
    const text = data.toString('utf8', fields.from, fields.to)
    if (fields.number === 1) item.name = text
    else if (fields.number === OWN) item.row = { points: Number(text.slice(1)) }
    else item.json = text
  }
  return item
}

export const itemsOf = (data: Buffer, number: number): Item[] => Array.from(fieldsOf(data, number), itemOf)

/** A record's timestamp in ms. It has two varint fields: seconds, then nanoseconds. */
function timeOf(content: Buffer): number {
  const numbers: number[] = []
  let [value, unit] = [0, 1]
  for (const byte of firstOf(content, 2)) {
    value += (byte & 127) * unit
    unit *= 128
    if (byte >= 128) continue
    numbers.push(value)
    ;[value, unit] = [0, 1]
  }
  const [, seconds = 0, , nanoseconds = 0] = numbers
  return seconds * 1000 + nanoseconds / 1e6
}

function consoleLines(content: Buffer): string[] {
  const isStderr = content[1] === 0
  const prefix = `${isStderr ? 'ERROR ' : ''}${new Date(timeOf(content)).toISOString().slice(0, -1)}000`
  const lines = textOf(content, 3).replace(/\n$/, '').split('\n')
  return lines.map((line) => `${prefix} ${line}`)
}

function eventLine(content: Buffer, startedAt: number): string {
  const at = timeOf(content)
  return objectText([
    ['_wandb', 'true'],
    ['_timestamp', `${at / 1000}`],
    ['_runtime', `${Math.max(0, at - startedAt) / 1000}`],
    ...itemsOf(content, 3).map(({ name, json }) => [`system.${name}`, json] as const),
  ])
}

function frontierOf(content: Buffer): FileRecord {
  const text = textOf(content, OWN)
  if (text === '') return { is: 'other' }
  const stored = JSON.parse(text) as Omit<Release, 'step'> & { step: number | null }
  return { is: 'frontier', frontier: { ...stored, step: stored.step ?? Infinity } }
}

/** @param startedAt When the run began, in ms since the epoch. */
export function readRecord(record: Uint8Array, startedAt: number): FileRecord {
  const fields = new Fields(record)
  fields.next()
  const content = Buffer.from(record.buffer, record.byteOffset + fields.from, fields.to - fields.from)
  switch (fields.number) {
    case HISTORY:
      return { is: 'history', items: itemsOf(content, 1) }
    case FOOTER:
      return frontierOf(content)
    case METRIC:
      return { is: 'axis', name: textOf(content, 1), axis: textOf(content, 4) }
    case OUTPUT:
      return { is: 'console', lines: consoleLines(content) }
    case STATS:
      return { is: 'events', lines: [eventLine(content, startedAt)] }
    case FILES:
      return { is: 'file', name: textOf(firstOf(content, 1), 1) }
    case SUMMARY:
      return { is: itemsOf(content, 1).some(({ name }) => name === '_wandb') ? 'closing' : 'other' }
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
