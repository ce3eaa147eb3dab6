/**
 * Room lock, core of a lease: whether a key that lock servers keep is surely ours. Pure; time is an argument.
 *
 * In: that time has passed, what became of calls. Out: the next call, and word of who has the key instead.
 * Invariants: `isSure` ends before the lease can, whatever the servers say or fail to say, since it counts
 * from when a call was sent; one call is on its way at a time, and the answer to an earlier one means
 * nothing; a holder whose key another one got never takes it again.
 * It does not know what servers these are (etcd.ts), nor whose answer comes when (lease.ts).
 */
import { LEASE_AGAIN_MS, LEASE_BEAT_PART, LEASE_SPARE_PART } from './limits.ts'

/** What became of a call. */
export type LeaseAnswer<Holder> =
  /** The key is ours, by a lease that lives so long (ms) from some time after the call was sent. */
  | { is: 'held'; ttlMs: number }
  /** It was ours: the lease is over, or somebody has removed the key. */
  | { is: 'gone' }
  | { is: 'taken'; holder: Holder }
  /** No server answers; perhaps the call was carried out. */
  | { is: 'silent' }

export type LeaseEvent<Holder> =
  | { type: 'tick' }
  | { type: 'answer'; call: number; answer: LeaseAnswer<Holder> }

export type LeaseEffect<Holder> =
  /** Take the key if it is free, or ours from a call whose answer was lost. */
  | { do: 'take'; call: number }
  /** Renew the lease, if the key is ours still. */
  | { do: 'beat'; call: number }
  /** It is another one's. */
  | { do: 'lose'; holder: Holder }

export interface LeaseOptions {
  ttlMs: number
  /** A key that it has never had is waited for, whoever has it now. */
  waits: boolean
}

export class LeaseCore<Holder> {
  readonly #options: LeaseOptions
  #until = -Infinity
  #has = false
  #hadIt = false
  #isLost = false
  #call = 0
  /** When the call that is on its way was sent; null: none is. */
  #sentAt: number | null = null
  #dueAt = -Infinity

  constructor(options: LeaseOptions) {
    this.#options = options
  }

  /** Nobody else can have the key now. */
  isSure(now: number): boolean { return now < this.#until }

  /** When that is over, if nothing comes. */
  get until(): number { return this.#until }

  /** When the next tick has something to do; Infinity: an answer comes first, or nothing. */
  get dueAt(): number { return this.#isLost || this.#sentAt !== null ? Infinity : this.#dueAt }

  handle(event: LeaseEvent<Holder>, now: number): LeaseEffect<Holder>[] {
    const out: LeaseEffect<Holder>[] = []
    if (event.type === 'answer' && event.call === this.#call && this.#sentAt !== null) {
      this.#answered(event.answer, this.#sentAt, now, out)
    }
    if (now >= this.dueAt) {
      this.#sentAt = now
      out.push({ do: this.#has ? 'beat' : 'take', call: ++this.#call })
    }
    return out
  }

  #answered(
    answer: LeaseAnswer<Holder>, sentAt: number, now: number, out: LeaseEffect<Holder>[],
  ): void {
    this.#sentAt = null
    this.#dueAt = now + LEASE_AGAIN_MS
    if (answer.is === 'silent') return
    if (answer.is === 'held') {
      this.#has = this.#hadIt = true
      this.#until = sentAt + answer.ttlMs * (1 - LEASE_SPARE_PART)
      this.#dueAt = sentAt + answer.ttlMs * LEASE_BEAT_PART
      return
    }
    this.#has = false
    this.#until = -Infinity
    if (answer.is === 'gone') this.#dueAt = now
    else if (this.#hadIt || !this.#options.waits) {
      this.#isLost = true
      out.push({ do: 'lose', holder: answer.holder })
    }
  }
}
