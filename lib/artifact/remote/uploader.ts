/**
 * Sends the blobs of a local store that a bucket lacks, and then publishes them in its index.
 *
 * Invariants: a blob is checked against its digest before any of it is sent; the index only names blobs that
 * were seen in the bucket after gc last deleted anything.
 */
import { createHash } from 'node:crypto'
import { createReadStream } from 'node:fs'
import { sleep } from '../../base/clock.ts'
import { messageOf, RankzeroError } from '../../base/errors.ts'
import { S3_LOCK_POLL_MS, S3_OBJECTS_AT_ONCE } from '../../s3/limits.ts'
import {
  S3_CHUNK_BYTES, S3_LISTED_PER_HEAD, S3_LIST_FROM_BLOBS, S3_PARTS_MAX, S3_PARTS_WANTED, S3_PART_BYTES,
  S3_PART_BYTES_GROWN,
} from '../limits.ts'
import type { Payload } from '../../s3/index.ts'
import { putInParts } from '../../s3/multipart.ts'
import { mapParallel } from '../../s3/parallel.ts'
import { contentPath, storeOf, type Content } from '../index.ts'
import { removeStamp } from '../usage.ts'
import type { RemoteIndex } from './core-index.ts'
import type { RemoteStore } from './store.ts'

export interface UploadEvents {
  /** Bytes have been sent. With 0, other work goes on: a look-up, hashing, or the joining of parts. */
  onProgress?: (bytes: number) => void
  /** gc holds the bucket. The upload waits, unless this throws. */
  onLocked?: (error: RankzeroError) => void
}

export const lockedError = (uri: string, until: number): RankzeroError => new RankzeroError('LOCK_HELD',
  `rankzero artifacts gc is deleting files in ${uri}`,
  `wait for gc to finish; if it was killed, its lock expires at ${new Date(until).toISOString()}`)

/** The last upload of each blob that is under way, by connection. */
const underWay = new WeakMap<object, Map<string, Promise<void>>>()

/** A run may log one file as an asset and in a version. The second upload waits, and then finds the blob. */
async function inTurn({ bucket }: RemoteStore, digest: string, upload: () => Promise<void>): Promise<void> {
  const uploads = underWay.get(bucket.connection) ?? new Map<string, Promise<void>>()
  const own = uploads.get(digest)?.then(upload, upload) ?? upload()
  underWay.set(bucket.connection, uploads.set(digest, own))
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
  readonly #events: UploadEvents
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

  /** Takes digests with sizes. @throws RankzeroError DAMAGED for a local file, and S3Error. */
  async send(blobs: ReadonlyMap<string, number>): Promise<void> {
    const { store } = this
    const { sizes, isComplete } = await this.#list(blobs)
    await mapParallel([...blobs], S3_OBJECTS_AT_ONCE, ([sha256, size]) => inTurn(store, sha256, async () => {
      const key = store.blobKey(sha256)
      // Another run may have sent a large file since the listing.
      const mustAsk = !isComplete || size > S3_PART_BYTES
      const stored = sizes.get(sha256) ?? (mustAsk ? (await store.bucket.head(key))?.size : undefined)
      this.#progress()
      const isDamaged = this.#damaged.has(sha256)
      if (stored === size && !isDamaged) return
      const parts = await this.#partsOf({ sha256, size })
      if (parts.length > 1) await putInParts(store.bucket, key, parts, () => { this.#progress() }, isDamaged)
      // An object of another size is damaged, and is replaced.
      else await store.bucket.put(key, parts[0]!, stored === undefined ? null : undefined)
      if (isDamaged) this.#damaged.set(sha256, true)
      this.sent.contents++
    }))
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

  /** Reads the file once, because S3 wants the checksum of a part before its bytes. */
  async #partsOf(content: Content): Promise<Payload[]> {
    const path = contentPath(this.parent, content)
    const wanted = Math.min(S3_PART_BYTES_GROWN, content.size / S3_PARTS_WANTED)
    const partBytes = Math.ceil(Math.max(S3_PART_BYTES, wanted, content.size / S3_PARTS_MAX))
    const whole = createHash('sha256')
    const parts: Payload[] = []
    for (let start = 0; start === 0 || start < content.size; start += partBytes) {
      this.store.bucket.signal?.throwIfAborted()
      const length = Math.min(partBytes, content.size - start)
      const hash = length === content.size ? null : createHash('sha256')
      for await (const chunk of readRange(path, start, length, () => { this.#progress() })) {
        whole.update(chunk)
        hash?.update(chunk)
      }
      parts.push({
        length, sha256: hash?.digest('hex') ?? content.sha256,
        chunks: () => readRange(path, start, length, (bytes) => { this.#progress(bytes) }),
      })
    }
    if (whole.digest('hex') === content.sha256) return parts
    removeStamp(storeOf(this.parent), content.sha256)
    throw unreadable(path, 'its content does not match its digest')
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
