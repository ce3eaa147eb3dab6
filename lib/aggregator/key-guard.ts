import type { Outcome } from '../backend/index.ts'
import type { Diary } from '../daemon/log.ts'
import { Gate } from '../http/gate.ts'
import { LEASE_AGAIN_MS } from '../lock/limits.ts'
import type { Session } from '../session/index.ts'

/** Trackers hear of an experiment from one run at a time: nothing goes out while another may have its key. */
export class KeyGuard {
  /** For calls of any kind, also those that no outbox makes. */
  readonly gate = new Gate(() => this.#session().last.reason ?? this.#session().unsure)
  readonly #session: () => Session
  readonly #closing: () => boolean

  /** `closing`: for `sync`, which can be called again and does not wait for lock servers. */
  constructor(session: () => Session, closing: () => boolean) {
    this.#session = session
    this.#closing = closing
  }

  /** What a call comes to now; null: it may go out. */
  readonly held = (): Outcome | null => {
    const { last: { reason }, unsure } = this.#session()
    if (reason !== null) return { is: 'later', message: reason, stuck: true }
    if (unsure === '') return null
    const how = this.#closing() ? { stuck: true } as const : { afterMs: LEASE_AGAIN_MS }
    return { is: 'later', message: unsure, ...how }
  }

  /** Whether it is open as the run begins: ''. */
  begin(diary: Diary): string {
    const { unsure } = this.#session()
    if (unsure !== '') this.changed(unsure, diary)
    return unsure
  }

  /** The key is surely ours again (''), or it is not, and why: then what is on its way is given up. */
  changed(why: string, diary: Diary): void {
    diary(why === '' ? 'acquired the run key from the lock servers: delivering to trackers'
      : `delivery to trackers is paused because another run may hold the run key: ${why}`)
    if (why === '') return
    // Before outboxes are interrupted: a call that is merely aborted may still arrive.
    this.gate.close()
  }
}
