/** What a run directory with its own ledger remembers of its commits. */
import { randomBytes } from 'node:crypto'
import { mkdirSync } from 'node:fs'
import { cachePath, lastOf, type Head, type Unpacked } from '../ledger/bucket-head.ts'
import { readJson, writeJson } from '../ledger/json-file.ts'

export interface Own {
  /** See `Head`. */
  holder: string
  /** The head that this directory last committed or was restored from. Null before the first. */
  known: { writer: string; pos: number; points: number } | null
  /** The entries after `known`, up to this position, came from the bucket itself. */
  redundantUntil?: number
}

/** Up to this position, the ledger has no data that the bucket lacks. */
export const storedUntil = (own: Own | null): number =>
  Math.max(own?.known?.pos ?? 0, own?.redundantUntil ?? 0)

export const newHolder = (): string => randomBytes(8).toString('hex')

export const knownOf = (head: Unpacked<Head>): Own['known'] => ({
  writer: head.header.writer,
  pos: lastOf(head),
  points: head.header.status?.books.admitted ?? 0,
})

export const readOwn = (dir: string): Own | null => readJson<Own>(cachePath(dir, 'own.json'))

/** An outdated `known` only makes the directory look as if it had more to upload, so it needs no fsync. */
export function writeOwn(dir: string, own: Own, durable = false): void {
  mkdirSync(cachePath(dir), { recursive: true })
  writeJson(cachePath(dir, 'own.json'), own, { durable })
}

/** Whether no other directory has taken the run since. */
export const isStillOwn = (own: Own | null, head: Unpacked<Head>): boolean =>
  head.header.holder === own?.holder ||
  (head.header.writer === own?.known?.writer && lastOf(head) === own.known.pos)
