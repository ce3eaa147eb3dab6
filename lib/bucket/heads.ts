/** Reads and replaces `.heads/RUN`. */
import { promisify } from 'node:util'
import { gzip } from 'node:zlib'
import { RankzeroError } from '../base/errors.ts'
import { BUCKET_SILENT_MS } from '../base/limits.ts'
import { BUCKET_FORMAT, pack, unpack, type Head, type Header, type Unpacked } from '../ledger/bucket-head.ts'
import type { Entry } from '../ledger/index.ts'
import { HEADS, type RunStore } from './store.ts'

export interface StoredHead {
  etag: string
  bytes: Uint8Array
  /** Null for a deleted run. Its empty object stays, since MinIO accepts any `If-Match` for a missing one. */
  head: Unpacked<Head> | null
}

/** Compresses on the thread pool. */
export const packed = (header: Header, entries: readonly Entry[]): Promise<Buffer> =>
  promisify(gzip)(pack(header, entries))

/** Null if the run was never stored. @throws RankzeroError UNAVAILABLE, DAMAGED. */
export async function readHead(store: RunStore, run: string): Promise<StoredHead | null> {
  const found = await store.get(HEADS + run)
  if (found === null) return null
  if (found.bytes.length === 0) return { ...found, head: null }
  const head = unpack<Head>(found.bytes)
  if (head?.header.format === BUCKET_FORMAT && head.header.run === run) return { ...found, head }
  const address = `${store.url}/${HEADS}${run}`
  if ((head?.header.format ?? 0) > BUCKET_FORMAT) {
    throw new RankzeroError('DAMAGED', `${address} was written by a newer rankzero`, 'update rankzero')
  }
  const remedy = 'restore an earlier version of that object'
  throw new RankzeroError('DAMAGED', `${address} is damaged, so the run cannot be read`, remedy)
}

/**
 * Replaces the head if it still has `etag`. Otherwise the result is the present one, which may be the
 * caller's own if an answer was lost.
 */
export async function replaceHead(
  store: RunStore,
  run: string,
  etag: string | null,
  head: Unpacked<Head> | null,
): Promise<{ isWritten: true; now: StoredHead } | { isWritten: false; now: StoredHead | null }> {
  const bytes = head === null ? new Uint8Array() : await packed(head.header, head.entries)
  const written = await store.write(HEADS + run, bytes, etag)
  if (written.is === 'written') return { isWritten: true, now: { etag: written.etag, bytes, head } }
  const now = await readHead(store, run)
  if (now !== null && Buffer.compare(now.bytes, bytes) === 0) return { isWritten: true, now }
  if (now?.etag === etag) await store.learnEtagForm()
  return { isWritten: false, now }
}

/** Whether its writer may still be running. */
export const isLive = (store: RunStore, { isOpen, at }: Head): boolean =>
  isOpen && store.now() - at < BUCKET_SILENT_MS

export const hostOf = ({ status }: Head): string => (status === null ? 'another host' : `host ${status.host}`)

const DIGITS = 12

export const padded = (pos: number): string => String(pos).padStart(DIGITS, '0')

/** The last position comes first, so that a listing can start at the chunk of any position. */
export const chunkKey = (run: string, writer: string, first: number, last: number): string =>
  `${run}/ledger/${writer}-${padded(last)}-${padded(first)}`
