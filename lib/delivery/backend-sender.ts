import { createHash } from 'node:crypto'
import type { Outcome, Writer } from '../backend/index.ts'
import type { Receipt } from '../backend/port.ts'
import { monotonicMs, wallMs } from '../base/clock.ts'
import { messageOf } from '../base/errors.ts'
import { NotFetched } from '../ledger/fetcher.ts'
import { COMMIT_RETRY_MS, OUTBOX_LAG_MS, OUTBOX_SLICE_MS, OUTBOX_SYNC_LAG_MS } from './limits.ts'
import type { OutboxNote } from '../state/accounting/delivered.ts'
import type { State } from '../state/index.ts'
import { Outbox, type OutboxEffect, type OutboxEvent, type Part } from './core-outbox.ts'

export interface BackendSenderOptions {
  state: State
  /** `sync` delivers also what was to stay offline, and takes its time. */
  closing: boolean
  /** `done` when the note is durable and applied. */
  commit: (note: OutboxNote, done: () => void) => void
  report: (line: string) => void
  /** Shows backends how things stand now: the last that they tell is said with the end. */
  writeStatus: () => void
  /** What a call would come to, as nothing may be sent now; null: it may. Absent: always. */
  held?: () => Outcome | null
  /** The `demand` of all streams of the backend. Absent: it has only one. */
  demand?: () => number
}

/** Of one kind of items to one backend. */
export interface Route<Item> {
  backend: string
  /** Of its notes. */
  name: string
  /** Or of events, for a backend that gets no rows: what else it gets ends before. */
  isOfRows: boolean
  writer: Writer<Item>
  read: (from: number) => Generator<Item | 'busy' | 'idle', never>
  about: (item: Item) => Omit<Part, 'data' | 'values'>
  /** The item, and those after it, wait while this holds. */
  isAwaited?: ((item: Item) => boolean) | undefined
}

/** Brings the items of one kind to one backend: carries out what its outbox says, and reads for it. */
export class BackendSender<Item> {
  readonly backend: string
  readonly isOfRows: boolean
  readonly outbox: Outbox
  readonly name: string
  private readonly route: Route<Item>
  private readonly options: BackendSenderOptions
  private items: Generator<Item | 'busy' | 'idle', never>
  private awaited: Item | undefined
  private readableAt = -Infinity
  /** A turn is taken at the next opportunity. */
  private due: NodeJS.Immediate | null = null
  private call: AbortController | null = null
  /** Whether the backend has not answered yet. */
  isCalling = false
  private callNumber = 0
  private over: string | null = null
  private fault = ''
  private closed = false
  private hasRead = false
  private sentBytes = 0
  /** Ledger entries read on the way to the first unsent item; null once it, or the end, is reached. */
  catchUp: number | null = 0
  /** Of the last `flush`: the last item that it covers, null until reading has reached the ledger's end. */
  private flushed: { last: number | null } = { last: 0 }
  /** The reader's next `idle` may be the end that the ledger had before the last `flush`. */
  private isEndStale = false

  constructor(route: Route<Item>, options: BackendSenderOptions) {
    const { backend, name, isOfRows, writer } = route
    this.backend = backend
    this.isOfRows = isOfRows
    this.name = name
    this.route = route
    this.options = options
    const pack = (parts: readonly Uint8Array[], at: number): { bytes: Uint8Array; digest: string } => {
      const bytes = writer.pack(parts, at)
      return { bytes, digest: createHash('sha256').update(bytes).digest('hex') }
    }
    const standing = options.state.standing(name)
    const lagMs = options.closing ? OUTBOX_SYNC_LAG_MS : OUTBOX_LAG_MS
    const receipt = (): Receipt | null => writer.receipt?.() ?? null
    const { can } = writer
    this.outbox = new Outbox({ backend: name, can, pack, random: Math.random, lagMs, receipt }, standing)
    this.items = route.read(this.outbox.next)
  }

  /** Another one whenever anything has moved. */
  get mark(): string {
    const { standing, next } = this.outbox
    return `${standing.settled} ${next} ${this.catchUp} ${this.route.writer.progress?.().bytes ?? 0}`
  }

  /** Everything that there is has been read, and is settled. */
  get isIdle(): boolean {
    return this.hasRead && this.due === null && this.outbox.isIdle
  }

  /** The backend's final status has to wait for this stream. */
  get holdsEnd(): boolean {
    const { done, isStuck } = this.outbox
    return !this.isOfRows && !done && (this.route.writer.holdsEnd?.(isStuck) ?? true)
  }

  tick(): void {
    const { writer } = this.route
    const before = this.sentBytes
    this.sentBytes = writer.progress?.().bytes ?? 0
    const { demand } = this.outbox
    const rivals = (this.options.demand?.() ?? demand) - demand
    this.tell({ type: 'tick', pace: writer.pace?.(), rivals, hasMoved: this.sentBytes > before })
    this.read()
  }

  /** Sends all that the ledger has now, without waiting for more. Returns a test of whether that is over. */
  flush(): () => boolean {
    const flushed: BackendSender<Item>['flushed'] = this.flushed = { last: null }
    this.isEndStale = true
    this.read()
    return () => this.outbox.standing.settled >= (flushed.last ?? Infinity) || this.outbox.isStuck
  }

  finish(status: string): void {
    this.over = status
    this.tick()
  }

  close(): void {
    this.closed = true
    if (this.due !== null) clearImmediate(this.due)
    this.call?.abort()
  }

  /** Takes rows while there is room and the slice lasts; then others have their turn. */
  private read(): void {
    if (this.due !== null) return
    this.hasRead = false
    const until = monotonicMs() + OUTBOX_SLICE_MS
    while (this.outbox.wants) {
      const read = this.nextItem()
      if (read === null) return
      if (read === 'idle' && this.isEndStale) {
        this.isEndStale = false
        continue
      }
      this.catchUp = read === 'busy' && this.catchUp !== null ? this.catchUp + 1 : null
      this.hasRead = read === 'idle'
      if (read === 'idle') {
        if (this.flushed.last === null) {
          this.flushed.last = this.outbox.next - 1
          this.tell({ type: 'flush' })
        }
        if (this.over === null) return
        return this.tell({ type: 'finish', last: this.outbox.next - 1, status: this.over })
      }
      if (read !== 'busy') {
        const { writer, about } = this.route
        const part = { ...about(read as Item), ...writer.encode(read as Item) }
        this.tell({ type: 'row', part })
      }
      if (monotonicMs() >= until) return this.again()
    }
  }

  /** Null: the ledger cannot be read now. */
  private nextItem(): Item | 'busy' | 'idle' | null {
    if (monotonicMs() < this.readableAt) return null
    try {
      const item = this.awaited ?? this.items.next().value
      const waits = item !== 'busy' && item !== 'idle' && this.route.isAwaited?.(item) === true
      this.awaited = waits ? item : undefined
      return waits ? null : item
    } catch (error) {
      const report = (why: unknown): void => {
        this.options.report(`backend ${this.name} is not receiving data: ${messageOf(why)}`)
        this.readableAt = monotonicMs() + COMMIT_RETRY_MS
      }
      if (error instanceof NotFetched) error.fetched.then(() => this.again(), report)
      else report(error)
      this.catchUp = null
      this.items = this.route.read(this.outbox.next)
      return null
    }
  }

  private again(): void {
    if (!this.closed) this.due ??= setImmediate(() => {
      this.due = null
      this.read()
    })
  }

  private tell(event: OutboxEvent): void {
    if (this.closed) return
    for (const effect of this.outbox.handle(event, monotonicMs(), wallMs())) this.carryOut(effect)
    const { fault } = this.outbox
    if (fault === this.fault) return
    this.fault = fault
    this.options.report(fault === '' ? `backend ${this.name} has recovered`
      : `backend ${this.name}: ${fault}; undelivered data is kept in the ledger`)
  }

  private carryOut(effect: OutboxEffect): void {
    const { writer } = this.route
    switch (effect.do) {
      case 'commit':
        return this.options.commit(effect.note, () => {
          this.tell({ type: 'noted' })
          this.again()
        })
      case 'giveUp': return this.call?.abort()
      case 'open': return this.start(effect.call, () => writer.open(effect.cursor))
      case 'send':
        return this.start(effect.call, (signal) => writer.write(effect.bytes, signal, effect.isFound))
      case 'end':
        this.options.writeStatus()
        return this.start(effect.call, (signal) => writer.end(effect.status, signal))
    }
  }

  /** Nothing may be sent any more, for now: what is on its way is given up. */
  interrupt(message: string): void {
    if (this.call === null || this.closed || this.options.held?.() == null) return
    this.call.abort()
    this.tell({ type: 'result', call: this.callNumber, outcome: { is: 'unsure', message } })
  }

  private start(call: number, send: (signal: AbortSignal) => Promise<Outcome>): void {
    const abort = this.call = new AbortController()
    this.isCalling = true
    this.callNumber = call
    const held = this.options.held?.() ?? null
    const work = held === null ? send : async () => held
    const answered = (outcome: Outcome): void => {
      if (this.call === abort) this.isCalling = false
      if (!abort.signal.aborted) this.tell({ type: 'result', call, outcome })
    }
    work(abort.signal).then(answered, (error: unknown) =>
      answered({ is: 'unsure', message: messageOf(error) }))
  }
}
