/**
 * Uploads the newest version of each name before the backlog, because a resume needs only that one.
 * The outbox still goes through the versions in order, and finds some of them done.
 */
import type { Uploader } from '../../artifact/remote/uploader.ts'
import { monotonicMs } from '../../base/clock.ts'
import type { CompleteVersion } from '../../record/artifact.ts'
import { isTransient } from '../../s3/core-error.ts'
import type { Outcome, StreamVersion } from '../port.ts'
import { OVERTAKE_AFTER_MS, VERSIONS_AT_ONCE } from './limits.ts'
import type { BucketSink } from './sink.ts'
import { StorageWriter, type Kind } from './storage-writer.ts'

export interface VersionKind extends Kind<CompleteVersion> {
  /** Publishes the first of these versions together, as far as they are small. Resolves to their lines. */
  sendSmall: (uploader: Uploader, lines: readonly string[]) => Promise<string[]>
}

export class NewestFirst extends StorageWriter<StreamVersion> {
  readonly #sink: BucketSink
  readonly #kind: VersionKind
  /** The lines of small versions that were published together, until the outbox gets to each. */
  readonly #batched = new Set<string>()
  /** The outbox is at the first of them. */
  #backlog: readonly CompleteVersion[] = []
  /** Those that were sent out of turn, and whether that has completed them. */
  readonly #early = new WeakMap<CompleteVersion, boolean>()
  #sending: { next: CompleteVersion | undefined; isOld: boolean; at: number; abort: AbortController } | null =
    null

  constructor(sink: BucketSink, kind: VersionKind) {
    super(sink, { ...kind, send: (uploader, lines) => this.#send(uploader, lines) }, (signal) =>
      sink.finish(signal),
    )
    this.#sink = sink
    this.#kind = kind
  }

  /** Before the job ends, an upload that was the newest at its start is finished, or none might ever be. */
  prioritize(backlog: readonly CompleteVersion[], isEnding: boolean): CompleteVersion[] {
    const sending = this.#sending
    this.#backlog = backlog
    const mayYield = sending && (isEnding || sending.isOld) && monotonicMs() - sending.at >= OVERTAKE_AFTER_MS
    if (mayYield && this.#next() !== sending.next) sending.abort.abort()
    return backlog.filter(
      (one) => this.#early.get(one) !== true && !this.#batched.has(this.#kind.lineOf(one)),
    )
  }

  override async write(data: Uint8Array, signal: AbortSignal): Promise<Outcome> {
    for (;;) {
      const [next, abort, [own, ...later]] = [this.#next(), new AbortController(), this.#backlog]
      const isOld = next === undefined && later.some(({ name }) => name === own?.name)
      const stop = (): void => abort.abort(signal.reason)
      signal.throwIfAborted()
      signal.addEventListener('abort', stop)
      this.#sending = { next, isOld, at: monotonicMs(), abort }
      try {
        const outcome = await (next ? this.#sendEarly(next, abort.signal) : super.write(data, abort.signal))
        if (outcome !== null && (outcome.is === 'done' || !abort.signal.aborted)) return outcome
      } catch (error) {
        if (!abort.signal.aborted) throw error
      } finally {
        signal.removeEventListener('abort', stop)
        this.#sending = null
      }
    }
  }

  async #send(uploader: Uploader, lines: readonly string[]): Promise<string[]> {
    const own = lines.at(-1) ?? ''
    const backlog = this.#batched.has(own) ? [] : this.#backlog.map(this.#kind.lineOf)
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

  #next(): CompleteVersion | undefined {
    const names = new Set<string>()
    return this.#backlog.findLast(
      (one, i) => i > 0 && names.size < names.add(one.name).size && !this.#early.has(one),
    )
  }

  /** Null to continue. A lasting failure is reported when the outbox gets to that version. */
  async #sendEarly(version: CompleteVersion, signal: AbortSignal): Promise<Outcome | null> {
    const outcome = await this.#sink.attempt(signal, async (uploader) => {
      const absent = await this.#kind.send(uploader, [this.#kind.lineOf(version)])
      this.#early.set(version, absent.length === 0)
    })
    if ('stuck' in outcome && !signal.aborted) this.#early.set(version, false)
    return this.#early.has(version) ? null : outcome
  }
}
