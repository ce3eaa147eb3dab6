/** What runs and artifacts need from a bucket. test/bucket/contract.long.test.ts has the rules. */
import type { HttpRequest } from '../http/index.ts'

export interface S3Object {
  key: string
  /** In bytes. */
  size: number
  /** Without its quotes. */
  etag: string
  /** In ms since the epoch, by the clock of the server. */
  modified: number
}

/** Bytes that can be read more than once, and their SHA-256 in hex. */
export type Payload = NonNullable<HttpRequest['upload']> & { sha256: string }

/** `unknown`: an answer was lost, and the repeated request may have failed the condition against itself. */
export type Written = { is: 'written'; etag: string } | { is: 'refused' | 'unknown' }

/** The parts of an object are read once each, in order. */
export interface Part {
  length: number
  read: () => Promise<Payload>
}

/** Every method throws RankzeroError STORAGE if the store cannot be reached or refuses the call. */
export interface ObjectStore {
  /** Without a trailing slash. */
  readonly url: string
  readonly signal?: AbortSignal | undefined
  /** The clock that all writers share, in ms since the epoch. */
  now(): number
  /** Null, here and below, if the object does not exist. */
  head(key: string): Promise<S3Object | null>
  get(key: string, bytesMax: number): Promise<{ bytes: Buffer; etag: string } | null>
  /** Also null if the object is shorter than the range. */
  getRange(key: string, offset: number, bytes: number): Promise<Buffer | null>
  /** Gives an object of any size to `take`. False if it does not exist. */
  stream(key: string, take: (piece: Buffer) => void): Promise<boolean>
  /** The objects whose key begins with `prefix` and sorts after `after`, in order. */
  list(prefix: string, after?: string, pageSize?: number): AsyncIterable<S3Object>
  /** With `replaces`, only if the object has this ETag, or for null only if there is none. */
  write(key: string, data: string | Uint8Array | Payload, replaces?: string | null): Promise<Written>
  /** For a large object whose key always gets the same bytes. See `putInParts`. */
  writeParts(key: string, parts: readonly Part[], onWait: () => void, replaces?: boolean): Promise<void>
  delete(key: string): Promise<void>
  /** The same store, for calls that end when the signal is aborted. */
  withSignal(signal: AbortSignal): ObjectStore
  close(): void
}
