/** The files on their way to one backend: what is left of them, and whether they move. */
import { versionsFor, type Backend } from '../backend/index.ts'
import { monotonicMs } from '../base/clock.ts'
import type { CompleteVersion } from '../record/artifact.ts'
import { sideStreamOf } from '../state/accounting/delivered.ts'
import type { State } from '../state/index.ts'
import type { BackendSender } from './backend-sender.ts'

type Stream = 'assets' | 'versions'

export class Uploads {
  readonly backend: Backend
  /** The run has ended, or is about to. A newer version then interrupts the upload of an older one. */
  isEnding = false
  readonly #state: State
  readonly #senders: () => BackendSender<unknown>[]

  /** @param senders Those of this backend, of all streams. */
  constructor(backend: Backend, state: State, senders: () => BackendSender<unknown>[]) {
    this.backend = backend
    this.#state = state
    this.#senders = senders
  }

  /** Without what was sent again. */
  get bytes(): number {
    const { assets, versions } = this.backend
    return (assets?.progress?.().bytes ?? 0) + (versions?.progress?.().bytes ?? 0)
  }

  /** Changes whenever a file moves or arrives. */
  get mark(): string {
    return `${this.bytes} ${this.pendingAssets} ${this.backlog().length}`
  }

  get pendingAssets(): number {
    if (this.backend.assets === undefined) return 0
    const { settled, receipt } = this.#state.standing(sideStreamOf(this.backend.name, 'assets'))
    return this.#state.runMetadata.assetCount - settled + (receipt?.pending ?? 0)
  }

  /** The versions that the backend still lacks. Asking also lets the newest overtake the others. */
  backlog(): CompleteVersion[] {
    const { name, versions } = this.backend
    const complete = versionsFor(name, this.#state.artifacts.complete)
    if (versions === undefined || complete.length === 0) return []
    const backlog = complete.slice(this.#state.standing(sideStreamOf(name, 'versions')).settled)
    return versions.prioritize?.(backlog, this.isEnding) ?? backlog
  }

  /** Whether the stream is being sent, and needs nobody to act. */
  isUnderWay(stream: Stream): boolean {
    const name = sideStreamOf(this.backend.name, stream)
    const senders = this.#senders().filter((one) => one.name === name || one.isOfRows)
    return senders.some((one) => one.name === name) && senders.every(({ outbox }) => !outbox.isStuck)
  }

  /** Without it, the growing pauses between attempts could outlast both an outage and the exit. */
  retry(): void {
    for (const { outbox, isOfRows } of this.#senders()) if (!isOfRows) outbox.restartRetries(monotonicMs())
  }
}

/** Those to the bucket that holds the run, if it is in one. */
export const storageOf = ({ uploads }: { uploads: readonly Uploads[] }): Uploads | undefined =>
  uploads.find(({ backend }) => backend.isStorage)
