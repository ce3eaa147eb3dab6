/**
 * Sends the blobs of a local store that a bucket lacks, and then publishes them in its index.
 *
 * Invariants: a blob is checked against its digest before its last part is sent; the index only names blobs
 * that were seen in the bucket after gc last deleted anything.
 */
import { createHash } from 'node:crypto'
import { createReadStream } from 'node:fs'
import { sleep } from '../../base/clock.ts'
import { messageOf, RankzeroError } from '../../base/errors.ts'
import { BufferedBytes } from '../../s3/buffered-bytes.ts'
import { S3_LOCK_POLL_MS, S3_OBJECTS_AT_ONCE, S3_SMALL_AT_ONCE } from '../../s3/limits.ts'
import type { Part } from '../../s3/object-store.ts'
import {
  S3_CHUNK_BYTES, S3_LISTED_PER_HEAD, S3_LIST_FROM_BLOBS, S3_PARTS_MAX, S3_PARTS_WANTED, S3_PART_BYTES,
  S3_PART_BYTES_GROWN,
} from '../limits.ts'
import type { Payload } from '../../s3/index.ts'
import { mapParallel } from '../../s3/parallel.ts'
import { contentPath, isThere, storeOf, type Content } from '../index.ts'
import { removeStamp } from '../store/usage.ts'
import type { RemoteIndex } from './core-index.ts'
import type { RemoteStore } from './store.ts'

export interface UploadEvents {
  /** Bytes have been sent. With 0, other work goes on: a look-up, hashing, draining or joining parts. */
  onProgress?: (bytes: number) => void
  /** gc holds the bucket. The upload waits, unless this throws. */
  onLocked?: (error: RankzeroError) => void
}

export const lockedError = (uri: string, until: number): RankzeroError => new RankzeroError('LOCK_HELD',
  `rankzero artifacts gc is deleting files in ${uri}`,
  `wait for gc to finish; if it was killed, its lock expires at ${new Date(until).toISOString()}`)

/** A run may log one file as an asset and in a version. The second upload waits, and then finds the blob. */
async function inTurn({ memory }: RemoteStore, digest: string, upload: () => Promise<void>): Promise<void> {
  const { uploads } = memory
  const own = uploads.get(digest)?.then(upload, upload) ?? upload()
  uploads.set(digest, own)
  try {
    await own
  } finally {
    if (uploads.get(digest) === own) uploads.delete(digest)
  }
}

export class Uploader {
  readonly store: RemoteStore
  /** The parent of the run directories, which has the local store. */
  readonly parent: string
  readonly sent = { contents: 0, bytes: 0 }
  /** Like `onProgress`, but not for what a failed attempt has done before. */
  onAdvance = (_bytes: number): void => {}
  readonly #events: UploadEvents
  readonly #buffered = new BufferedBytes(() => this.#worked())
  /** Blobs that the index names as damaged, and whether they have been replaced. */
  #damaged = new Map<string, boolean>()

  constructor(store: RemoteStore, parent: string, events: UploadEvents = {}) {
    this.store = store
    this.parent = parent
    this.#events = events
  }

  /** Runs `upload`, and then changes the index. If gc has deleted anything in between, both run again. */
  async publish<T>(upload: () => Promise<void>, change: (index: RemoteIndex) => T | Promise<T>): Promise<T> {
    const { store } = this
    for (;;) {
      const { sweep: { id, until }, damaged = [] } = (await store.read()).index
      this.#damaged = new Map(damaged.map((digest) => [digest, false]))
      if (until > store.now()) {
        this.#events.onLocked?.(lockedError(store.uri, until))
        await sleep(S3_LOCK_POLL_MS)
        continue
      }
      await upload()
      const done = await store.update(async (index) => {
        index.damaged &&= index.damaged.filter((digest) => this.#damaged.get(digest) !== true)
        return index.sweep.id === id ? [await change(index)] : null
      })
      if (done !== null) return done[0]!
    }
  }

  /**
   * Takes digests with sizes. @throws RankzeroError DAMAGED for a local file, and S3Error.
   * @param absent Gets the blobs that neither the bucket nor this machine has. Without it, they are an error.
   */
  async send(blobs: ReadonlyMap<string, number>, absent?: Set<string>): Promise<void> {
    const { store } = this
    const { sizes, isComplete } = await this.#list(blobs)
    const sendOne = ([sha256, size]: [string, number]): Promise<void> => inTurn(store, sha256, async () => {
      const key = store.blobKey(sha256)
      // Another run may have sent a large file since the listing.
      const mustAsk = !isComplete || size > S3_PART_BYTES
      const stored = sizes.get(sha256) ?? (mustAsk ? (await store.bucket.head(key))?.size : undefined)
      this.#progress()
      const isDamaged = this.#damaged.has(sha256)
      if (stored === size && !isDamaged) return
      if (absent !== undefined && !isThere(this.parent, { sha256, size })) {
        absent.add(sha256)
        return
      }
      const parts = this.#partsOf({ sha256, size })
      await this.#buffered.during(parts.length > 1
        ? store.bucket.writeParts(key, parts, () => this.#worked(), isDamaged)
        // An object of another size is damaged, and is replaced.
        : store.bucket.write(key, await parts[0]!.read(), stored === undefined ? null : undefined))
      if (isDamaged) this.#damaged.set(sha256, true)
      this.sent.contents++
      store.memory.reached.delete(sha256)
      this.onAdvance(0)
    })
    const isSmall = ([, size]: [string, number]): boolean => size <= S3_CHUNK_BYTES
    await mapParallel([...blobs].filter(isSmall), S3_SMALL_AT_ONCE, sendOne)
    await mapParallel([...blobs].filter((blob) => !isSmall(blob)), S3_OBJECTS_AT_ONCE, sendOne)
  }

  #worked(): void {
    this.#progress()
    this.onAdvance(0)
  }

  /** Counts the bytes of one pass over a part of a blob. */
  #counter(digest: string, stage: 'hash' | 'send', start: number): (bytes: number) => void {
    const { reached } = this.store.memory
    const marks = reached.get(digest) ?? new Map<string, number>()
    reached.set(digest, marks)
    let done = 0
    return (bytes) => {
      const sent = stage === 'send' ? bytes : 0
      this.#progress(sent)
      done += bytes
      // Hashing a large file again takes longer than a stall may last.
      if (done <= (marks.get(stage + start) ?? 0) && (sent > 0 || start < S3_PART_BYTES_GROWN)) return
      marks.set(stage + start, done)
      this.#buffered.add(sent)
      this.onAdvance(sent)
    }
  }

  #progress(bytes = 0): void {
    this.sent.bytes += bytes
    this.#events.onProgress?.(bytes)
  }

  async #list(
    wanted: ReadonlyMap<string, number>,
  ): Promise<{ sizes: Map<string, number>; isComplete: boolean }> {
    const sizes = new Map<string, number>()
    if (wanted.size < S3_LIST_FROM_BLOBS) return { sizes, isComplete: false }
    let left = wanted.size * S3_LISTED_PER_HEAD
    for await (const [digest, size] of this.store.blobs()) {
      if (wanted.has(digest)) sizes.set(digest, size)
      if (--left === 0) break
      this.#progress()
    }
    return { sizes, isComplete: left > 0 }
  }

  /** S3 wants the checksum of a part before its bytes, so each is hashed while earlier ones are sent. */
  #partsOf(content: Content): Part[] {
    const path = contentPath(this.parent, content)
    const wanted = Math.min(S3_PART_BYTES_GROWN, content.size / S3_PARTS_WANTED)
    const partBytes = Math.ceil(Math.max(S3_PART_BYTES, wanted, content.size / S3_PARTS_MAX))
    const whole = createHash('sha256')
    const read = async (start: number, length: number): Promise<Payload> => {
      this.store.bucket.signal?.throwIfAborted()
      const hash = length === content.size ? null : createHash('sha256')
      const chunks = (stage: 'hash' | 'send'): AsyncGenerator<Buffer> =>
        readRange(path, start, length, this.#counter(content.sha256, stage, start))
      for await (const chunk of chunks('hash')) {
        whole.update(chunk)
        hash?.update(chunk)
      }
      if (start + length < content.size || whole.digest('hex') === content.sha256) {
        return { length, sha256: hash?.digest('hex') ?? content.sha256, chunks: () => chunks('send') }
      }
      removeStamp(storeOf(this.parent), content.sha256)
      throw unreadable(path, 'its content does not match its digest')
    }
    let last: Promise<Payload> | undefined
    return Array.from({ length: Math.max(1, Math.ceil(content.size / partBytes)) }, (_, i) => {
      const length = Math.min(partBytes, content.size - i * partBytes)
      return { length, read: () => last = Promise.resolve(last).then(() => read(i * partBytes, length)) }
    })
  }
}

const unreadable = (path: string, why: string): RankzeroError => new RankzeroError('DAMAGED',
  `cannot upload ${path}: ${why}`, 'restore it from a backup or from the node that logged it')

async function* readRange(
  path: string, start: number, length: number, onRead: (bytes: number) => void,
): AsyncGenerator<Buffer> {
  if (length === 0) return
  const stream = createReadStream(path, { start, end: start + length - 1, highWaterMark: S3_CHUNK_BYTES })
  try {
    for await (const chunk of stream as AsyncIterable<Buffer>) {
      onRead(chunk.length)
      yield chunk
    }
  } catch (error) {
    // A broken connection is thrown in here, too.
    throw error === stream.errored ? unreadable(path, messageOf(error)) : error
  }
}
