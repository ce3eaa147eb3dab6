/** The head and the chunks of a run in a bucket, and their local copies (docs/contributing/storage.md). */
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import { isBucketRun } from '../base/bucket-dir.ts'
import type { RunStatus } from '../record/run-status.ts'
import type { Entry } from './entries.ts'
import { PACKED_BYTES_MAX } from './limits.ts'
import { ledgerPath } from './run-paths.ts'

export const BUCKET_FORMAT = 1

/** What precedes the entries in a head or a chunk. */
export interface Header {
  format: number
  /** The position of the first entry. */
  first: number
}

export interface Head extends Header {
  run: string
  /** Changes if the run is deleted and uploaded again. */
  id: string
  /** Of the ledger, with its ID. */
  meta: Record<string, string>
  /** Grows with each process that takes the run. Its objects have `writer`, which begins with the term. */
  term: number
  writer: string
  /** Identifies that process's run directory. */
  holder: string
  /** The time of the commit by the server's clock, and whether its writer means to commit again. */
  at: number
  isOpen: boolean
  /** Whose chunks have the entries from each position on. Other chunks are of no account. */
  writers: [writer: string, first: number][]
  /** The first positions of the newest chunks. */
  recent: number[]
  /** The object that lists the derived files, and the last entry that they cover. */
  index: { key: string; pos: number } | null
  status: RunStatus | null
  /** The text of edits.json, and of each role's launch.json. */
  edits: string | null
  launches: Record<string, string>
  /** How often guests have added to the inbox, and how many of those times are in the ledger. */
  rings?: number
  merged?: number
  /** Its writer only merges or syncs, so a job waits for it or takes its place. */
  isBrief?: true
  /** It was copied with console files. */
  hasConsole?: true
  /** `rankzero copy` or `rankzero rm` has not finished. */
  unfinished?: 'copy' | 'rm'
}

export interface Unpacked<Kind extends Header> {
  header: Kind
  entries: Entry[]
}

type Row = [at: number, instance: string, firstSeq: number, lastSeq: number, bytes: number]
type NoteRow = [at: number, kind: string, body: unknown]

/** A line of JSON, then the batches. It is stored with gzip, whose checksum covers all of it. */
export function pack(header: Header, entries: readonly Entry[]): Buffer {
  const rows = entries.map((one): Row | NoteRow =>
    one.type === 'note'
      ? [one.at, one.kind, one.body]
      : [one.at, one.instance, one.firstSeq, one.lastSeq, one.data.length],
  )
  const batches = entries.flatMap((one) => (one.type === 'batch' ? [one.data] : []))
  return Buffer.concat([Buffer.from(`${JSON.stringify({ header, rows })}\n`), ...batches])
}

/** Null if the bytes are damaged. The caller checks the format. */
export function unpack<Kind extends Header>(compressed: Uint8Array): Unpacked<Kind> | null {
  try {
    const bytes = gunzipSync(compressed, { maxOutputLength: PACKED_BYTES_MAX })
    let end = bytes.indexOf('\n') + 1
    const { header, rows } = JSON.parse(bytes.toString('utf8', 0, end)) as {
      header: Kind
      rows: (Row | NoteRow)[]
    }
    const entries = rows.map((row, i): Entry => {
      const [pos, at] = [header.first + i, row[0]]
      if (row.length === 3) return { pos, at, type: 'note', kind: row[1], body: row[2] }
      const [, instance, firstSeq, lastSeq, size] = row
      // A copy, so that it is aligned as those that SQLite gives, and keeps no chunk alive.
      const data = new Uint8Array(bytes.subarray(end, (end += size)))
      return { pos, at, type: 'batch', instance, firstSeq, lastSeq, data }
    })
    return { header, entries }
  } catch {
    return null
  }
}

export const lastOf = ({ header, entries }: Unpacked<Header>): number => header.first + entries.length - 1

/** Of a run directory: what has been downloaded, and what the last commit of this directory was. */
export const cachePath = (dir: string, ...names: string[]): string => join(dir, '.bucket', ...names)

/** Null if the file is missing or damaged. */
export function readPacked<Kind extends Header>(path: string): Unpacked<Kind> | null {
  try {
    return unpack(readFileSync(path))
  } catch {
    return null
  }
}

/** Whether the directory only shows a run of a bucket, and has no ledger of its own. */
export const isBucketView = (dir: string): boolean =>
  isBucketRun(dir) && !existsSync(ledgerPath(dir)) && existsSync(cachePath(dir, 'head'))

export const hasLedger = (dir: string): boolean => existsSync(ledgerPath(dir)) || isBucketView(dir)

/** The metadata for another copy of a ledger, which starts at its own position. */
export const portableMeta = (meta: Readonly<Record<string, string>>): Record<string, string> =>
  Object.fromEntries(Object.entries(meta).filter(([name]) => name !== 'base'))
