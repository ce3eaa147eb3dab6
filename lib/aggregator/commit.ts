import { monotonicMs } from '../base/clock.ts'
import { errnoOf, messageOf, RankzeroError } from '../base/errors.ts'
import type { Entry, EntryDraft, Ledger } from '../ledger/index.ts'
import type { Batch } from '../wire/index.ts'
import { COMMIT_RETRY_MS } from '../delivery/limits.ts'
import {
  COMMIT_BYTES, COMMIT_INTERVAL_MS, COMMIT_INTERVAL_MS_MAX, COMMIT_MANY, COMMIT_PART,
  NETWORK_COMMIT_BYTES, NETWORK_COMMIT_MS,
} from './limits.ts'

interface Queued {
  /** Null: a barrier. */
  draft: EntryDraft | null
  decoded: Batch | undefined
  done: () => void
}

const UNHURRIED_NOTES = ['seal', 'release', 'repeat', 'outbox', 'summary', 'totals', 'waiting']

/** Nothing but memory waits for these. A join, an end or a barrier holds up a process. */
export const mayWait = (draft: EntryDraft | null): boolean =>
  draft !== null && (draft.type === 'batch' || UNHURRIED_NOTES.includes(draft.kind))

function entryOf(draft: EntryDraft, pos: number): Entry {
  if (draft.type !== 'batch') return { ...draft, pos }
  // A spread is several times slower, and makes the code that reads the entry slower too.
  const { type, instance, firstSeq, lastSeq, data, at } = draft
  return { type, instance, firstSeq, lastSeq, data, at, pos }
}

/**
 * Group commit: what arrives within COMMIT_INTERVAL_MS shares one durable transaction, then is applied, then
 * acknowledged. Order of arrival is order in the ledger is order of application.
 *
 * With `isPaced`, entries that may wait are committed once per NETWORK_COMMIT_MS, by `flushIfDue`.
 *
 * A failed commit (disk full) keeps everything queued and tries again: nothing is acknowledged that is not
 * durable. The queue is bounded by the credits of the agents; `onFault` is told once per fault, with '' when
 * it is over. A ledger that another process has fenced is told by `onFenced`, and takes nothing ever again.
 */
export class Committer {
  /** Others only read it. */
  readonly ledger: Ledger
  /** For a network file system, where each commit costs four `fsync` calls that all its users pay for. */
  isPaced = false
  /** Replaces COMMIT_INTERVAL_MS where it is longer. */
  longerMs = 0
  private readonly apply: (entry: Entry, decoded: Batch | undefined) => void
  private readonly onFault: (fault: string) => void
  private readonly onFenced: (why: string) => void
  private queue: Queued[] = []
  private bytes = 0
  private timer: NodeJS.Timeout | null = null
  private fault = ''
  private retryAt = 0
  private intervalMs = COMMIT_INTERVAL_MS
  private isGrouping = true
  /** Whether the queue has something that must not wait for the pace. */
  private isUrgent = false
  private dueAt = 0

  constructor(
    ledger: Ledger,
    apply: (entry: Entry, decoded: Batch | undefined) => void,
    onFault: (fault: string) => void,
    onFenced: (why: string) => void,
  ) {
    this.ledger = ledger
    this.apply = apply
    this.onFault = onFault
    this.onFenced = onFenced
  }

  /** `done` runs after the entry is durable and applied. `decoded` spares the state a second decoding. */
  push(draft: EntryDraft, done: () => void = () => {}, decoded?: Batch): void {
    if (draft.type === 'batch') this.bytes += draft.data.length
    this.enqueue({ draft, decoded, done })
  }

  /** `done` runs when everything pushed before is durable and applied. */
  barrier(done: () => void): void {
    this.enqueue({ draft: null, decoded: undefined, done })
  }

  get isWaiting(): boolean {
    return this.queue.length > 0
  }

  settled(): Promise<void> {
    return new Promise((resolve) => this.barrier(resolve))
  }

  /** The run drains: no batches come any more with which a note could share its commit. */
  stopGrouping(): void {
    this.isGrouping = false
  }

  private enqueue(queued: Queued): void {
    this.queue.push(queued)
    if (this.bytes >= COMMIT_BYTES) return void this.flush()
    if (this.isPaced && this.isGrouping && mayWait(queued.draft) && this.bytes < NETWORK_COMMIT_BYTES) {
      // Only in case no tick comes.
      this.timer ??= setTimeout(() => this.flush(), 2 * NETWORK_COMMIT_MS)
    } else if (!this.isUrgent || this.timer === null) {
      this.isUrgent = true
      clearTimeout(this.timer ?? undefined)
      this.timer = setTimeout(() => this.flush(), this.isGrouping ? this.intervalMs : 0)
    }
  }

  /** Like `flush`, but false without a commit while the pace lets the queue wait. */
  flushIfDue(): boolean {
    if (!this.isPaced || !this.isGrouping || this.queue.length === 0) return this.flush()
    if (monotonicMs() < this.dueAt) return false
    this.dueAt = monotonicMs() + NETWORK_COMMIT_MS
    return this.flush()
  }

  /** Commits what is queued. False when the ledger could not take it; it is tried again by itself. */
  flush(): boolean {
    if (this.timer !== null) clearTimeout(this.timer)
    this.timer = null
    if (this.queue.length === 0) return true
    if (monotonicMs() < this.retryAt) {
      if (this.retryAt < Infinity) this.timer = setTimeout(() => this.flush(), COMMIT_RETRY_MS)
      return false
    }
    const group = this.queue
    const drafts = group.map(({ draft }) => draft).filter((draft) => draft !== null)
    let pos = 0
    const begun = monotonicMs()
    try {
      if (drafts.length > 0) pos = this.ledger.append(drafts) - drafts.length
    } catch (error) {
      this.failed(error)
      return false
    }
    this.queue = []
    this.bytes = 0
    this.isUrgent = false
    this.pace(drafts.length, monotonicMs() - begun)
    this.report('')
    for (const { draft, decoded } of group) if (draft !== null) this.apply(entryOf(draft, ++pos), decoded)
    for (const { done } of group) done()
    return true
  }

  /** The disk is waited for a part of the time only: the more comes meanwhile, the larger the next group. */
  private pace(entries: number, tookMs: number): void {
    const rest = entries < COMMIT_MANY ? 0 : tookMs / COMMIT_PART
    this.intervalMs = Math.min(COMMIT_INTERVAL_MS_MAX, Math.max(COMMIT_INTERVAL_MS, this.longerMs, rest))
  }

  private failed(error: unknown): void {
    if (error instanceof RankzeroError && error.code === 'FENCED') {
      this.retryAt = Infinity
      return this.onFenced(error.message)
    }
    this.report(`${messageOf(error)} ${errnoOf(error)}`.trim())
    this.retryAt = monotonicMs() + COMMIT_RETRY_MS
    this.timer = setTimeout(() => this.flush(), COMMIT_RETRY_MS)
  }

  private report(fault: string): void {
    if (fault === this.fault) return
    this.fault = fault
    this.onFault(fault)
  }
}
