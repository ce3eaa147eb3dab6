/** Uploads versions to the bucket of their run: the newest first, and small ones together. */
import type { Uploader } from '../../artifact/remote/uploader.ts'
import type { CompleteVersion } from '../../record/artifact.ts'
import { isTransient } from '../../s3/core-error.ts'
import { NewestFirst } from '../newest-first.ts'
import type { Outcome, StreamVersion } from '../port.ts'
import { VERSIONS_AT_ONCE } from './limits.ts'
import type { BucketSink } from './sink.ts'
import { StorageWriter, type Kind } from './storage-writer.ts'

export interface VersionKind extends Kind<CompleteVersion> {
  /** Publishes the first of these versions together, as far as they are small. Resolves to their lines. */
  sendSmall: (uploader: Uploader, lines: readonly string[]) => Promise<string[]>
}

export class StorageVersions extends StorageWriter<StreamVersion> {
  readonly #sink: BucketSink
  readonly #kind: VersionKind
  /** The lines of small versions that were published together, until the outbox gets to each. */
  readonly #batched = new Set<string>()
  readonly #order = new NewestFirst((version, signal) => this.#sendEarly(version, signal))

  constructor(sink: BucketSink, kind: VersionKind) {
    super(sink, { ...kind, send: (uploader, lines) => this.#send(uploader, lines) }, (signal) =>
      sink.finish(signal),
    )
    this.#sink = sink
    this.#kind = kind
  }

  prioritize(backlog: readonly CompleteVersion[], isEnding: boolean): CompleteVersion[] {
    return this.#order
      .prioritize(backlog, isEnding)
      .filter((one) => !this.#batched.has(this.#kind.lineOf(one)))
  }

  override write(data: Uint8Array, signal: AbortSignal): Promise<Outcome> {
    return this.#order.write((own) => super.write(data, own), signal)
  }

  async #send(uploader: Uploader, lines: readonly string[]): Promise<string[]> {
    const own = lines.at(-1) ?? ''
    const backlog = this.#batched.has(own) ? [] : this.#order.backlog.map(this.#kind.lineOf)
    const at = backlog.lastIndexOf(own)
    try {
      const batch = at < 0 ? [] : backlog.slice(at, at + VERSIONS_AT_ONCE)
      if (batch.length > 1)
        for (const line of await this.#kind.sendSmall(uploader, batch)) this.#batched.add(line)
    } catch (error) {
      // A damaged version is reported in its turn, and must not hold back the earlier ones.
      if (isTransient(error)) throw error
    }
    return this.#kind.send(
      uploader,
      lines.filter((line) => !this.#batched.delete(line)),
    )
  }

  async #sendEarly(version: CompleteVersion, signal: AbortSignal): Promise<boolean | Outcome> {
    let absent: string[] = []
    const outcome = await this.#sink.attempt(signal, async (uploader) => {
      absent = await this.#kind.send(uploader, [this.#kind.lineOf(version)])
    })
    return outcome.is === 'done' ? absent.length === 0 : outcome
  }
}
