/**
 * Uploads files to the bucket of their run. Nothing is ever refused: what only another machine has stays
 * pending, and the process that ends or syncs the run looks for it again.
 */
import { S3_INDEX_BYTES_MAX } from '../../artifact/limits.ts'
import type { Uploader } from '../../artifact/remote/uploader.ts'
import { sha256Of } from '../../s3/connection.ts'
import type { Capabilities, Cursor, Encoded, Outcome, Writer } from '../port.ts'
import { OTHER_NODE_POLL_MS, PENDING_NAMED_MAX, PENDING_RECHECKED } from './limits.ts'
import type { BucketSink } from './sink.ts'

/** An item is one line of text. */
export interface Kind<Item> {
  can: Capabilities
  lineOf: (item: Item) => string
  nameOf: (line: string) => string
  /** Another node is probably uploading it, so a short wait is cheaper than deferring it. */
  isInTransit: (line: string) => boolean
  /** Resolves to the lines whose files are neither in the bucket nor on this machine. */
  send: (uploader: Uploader, lines: readonly string[]) => Promise<string[]>
}

export class StorageWriter<Item> implements Writer<Item> {
  readonly can: Capabilities
  readonly #sink: BucketSink
  readonly #kind: Kind<Item>
  readonly #finish: (signal: AbortSignal) => Promise<Outcome>
  /** The list of pending lines is an object, since every note of the ledger repeats the cursor. */
  #cursor = { pending: 0, list: '' }
  #deferred: string[] | null = null

  constructor(
    sink: BucketSink,
    kind: Kind<Item>,
    finish: (signal: AbortSignal) => Promise<Outcome> = sink.open,
  ) {
    this.can = kind.can
    this.#sink = sink
    this.#kind = kind
    this.#finish = finish
  }

  encode = (item: Item): Encoded => ({ data: Buffer.from(this.#kind.lineOf(item)), values: 1 })

  pack = (parts: readonly Uint8Array[]): Uint8Array =>
    Buffer.from(parts.map((part) => Buffer.from(part).toString()).join('\n'))

  progress = (): { bytes: number; aside: number } => ({
    bytes: this.#sink.sentBytes,
    aside: this.#deferred?.length ?? this.#cursor.pending,
  })

  open(cursor: Cursor): Promise<Outcome> {
    this.#cursor = { pending: 0, list: '', ...cursor }
    this.#deferred = null
    return this.#sink.open()
  }

  write(data: Uint8Array, signal: AbortSignal): Promise<Outcome> {
    return this.#sink.attempt(signal, async (uploader) => {
      const before = await this.#load(uploader)
      const lines = [...before.slice(-PENDING_RECHECKED), ...Buffer.from(data).toString().split('\n')]
      const absent = await this.#kind.send(uploader, lines)
      if (absent.some(this.#kind.isInTransit)) return { is: 'wait', afterMs: OTHER_NODE_POLL_MS }
      const deferred = [...before.slice(0, -PENDING_RECHECKED), ...absent]
      const [text, { bucket, prefix }] = [deferred.join('\n'), uploader.store]
      const list = text && `pending/${sha256Of(text)}`
      if (list !== '' && list !== this.#cursor.list) await bucket.write(prefix + list, text)
      this.#deferred = deferred
      this.#cursor = { pending: deferred.length, list }
      return { is: 'done', ...(list !== '' && { cursor: this.#cursor }) }
    })
  }

  async end(_: string, signal: AbortSignal): Promise<Outcome> {
    const finished = await this.#finish(signal)
    if (finished.is !== 'done' || this.#cursor.pending === 0) return finished
    return this.#sink.attempt(signal, async (uploader) => {
      const deferred = (this.#deferred = await this.#kind.send(uploader, await this.#load(uploader)))
      if (deferred.length === 0) return finished
      const names = deferred.slice(0, PENDING_NAMED_MAX).map(this.#kind.nameOf).join(', ')
      const more =
        deferred.length > PENDING_NAMED_MAX ? ` and ${deferred.length - PENDING_NAMED_MAX} more` : ''
      const message = `not uploaded yet: ${names}${more}; run rankzero sync on the machines that logged them`
      return { is: 'later', stuck: true, message }
    })
  }

  /** A copy of the run in another bucket has no list, and no node will upload to it. */
  async #load({ store: { bucket, prefix } }: Uploader): Promise<string[]> {
    if (this.#deferred !== null || this.#cursor.list === '') return this.#deferred ?? []
    return (
      (await bucket.get(prefix + this.#cursor.list, S3_INDEX_BYTES_MAX))?.bytes.toString().split('\n') ?? []
    )
  }
}
