/**
 * Uploads the newest version of each name before the backlog, because a resume needs only that one.
 * The outbox still goes through the versions in order, and finds some of them done.
 */
import { monotonicMs } from '../base/clock.ts'
import type { CompleteVersion } from '../record/artifact.ts'
import { OVERTAKE_AFTER_MS } from './limits.ts'
import type { Outcome } from './port.ts'

/** Resolves to whether that has completed the version, or to a failure that is worth a retry. */
type SendEarly = (version: CompleteVersion, signal: AbortSignal) => Promise<boolean | Outcome>

interface Sending {
  /** Undefined: the version that the outbox is at. */
  next: CompleteVersion | undefined
  isOld: boolean
  at: number
  abort: AbortController
}

export class NewestFirst {
  /** The outbox is at the first of them. */
  backlog: readonly CompleteVersion[] = []
  readonly #sendEarly: SendEarly
  /** Those that were sent out of turn, and whether that has completed them. */
  readonly #early = new WeakMap<CompleteVersion, boolean>()
  #sending: Sending | null = null

  constructor(sendEarly: SendEarly) {
    this.#sendEarly = sendEarly
  }

  /** Before the job ends, an upload that was the newest at its start is finished, or none might ever be. */
  prioritize(backlog: readonly CompleteVersion[], isEnding: boolean): CompleteVersion[] {
    const sending = this.#sending
    this.backlog = backlog
    const mayYield = sending && (isEnding || sending.isOld) && monotonicMs() - sending.at >= OVERTAKE_AFTER_MS
    if (mayYield && this.#next() !== sending.next) sending.abort.abort()
    return backlog.filter((one) => this.#early.get(one) !== true)
  }

  /** @param sendOwn Sends the version that the outbox is at. A newer one can interrupt it. */
  async write(sendOwn: (signal: AbortSignal) => Promise<Outcome>, signal: AbortSignal): Promise<Outcome> {
    for (;;) {
      const next = this.#next()
      const [own, ...later] = this.backlog
      const isOld = next === undefined && later.some(({ name }) => name === own?.name)
      const abort = new AbortController()
      const stop = (): void => abort.abort(signal.reason)
      signal.throwIfAborted()
      signal.addEventListener('abort', stop)
      this.#sending = { next, isOld, at: monotonicMs(), abort }
      try {
        const outcome = await (next ? this.#overtake(next, abort.signal) : sendOwn(abort.signal))
        if (outcome !== null && (outcome.is === 'done' || !abort.signal.aborted)) return outcome
      } catch (error) {
        if (!abort.signal.aborted) throw error
      } finally {
        signal.removeEventListener('abort', stop)
        this.#sending = null
      }
    }
  }

  #next(): CompleteVersion | undefined {
    const names = new Set<string>()
    return this.backlog.findLast(
      (one, i) => i > 0 && names.size < names.add(one.name).size && !this.#early.has(one),
    )
  }

  /** Null to continue. A lasting failure is reported when the outbox gets to that version. */
  async #overtake(version: CompleteVersion, signal: AbortSignal): Promise<Outcome | null> {
    const sent = await this.#sendEarly(version, signal)
    if (typeof sent === 'object' && (signal.aborted || !('stuck' in sent || sent.is === 'refused')))
      return sent
    this.#early.set(version, sent === true)
    return null
  }
}
