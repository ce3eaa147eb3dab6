/**
 * Room session, core of the outbox: the rows of one run on their way to one backend. Pure; time and
 * randomness are arguments.
 *
 * In: rows in order of their numbers, what became of calls, word that a note is durable. Out: effects for the
 * edge, to be carried out in order.
 * Invariants: one batch is on its way at a time, and the next begins where it ended, so order is kept; a
 * batch is sent only after its note is durable, and always as the same bytes; a repeat of one that may have
 * been stored is counted durably first; what waits here is bounded (`wants`).
 * What must survive is in the ledger's `outbox` notes and nowhere else: a Standing is made of them, and a new
 * Outbox upon it resumes exactly. It builds no rows, reads no clock, and knows no tracker.
 */
import type { Capabilities, Cursor, Outcome, Pace, Receipt } from '../backend/port.ts'
import {
  OUTBOX_LAG_MS, OUTBOX_SEND_MS, OUTBOX_SPAN_PART, OUTBOX_THIN_MS, OUTBOX_WINDOW_BYTES, OUTBOX_WINDOW_ROWS,
} from './limits.ts'
import { firstNames } from '../record/omissions.ts'
import {
  deliveredOf, isShort, keepOf, keptOf, namesField, type OpenBatch, type OutboxNote, type Standing,
} from '../state/accounting/delivered.ts'
import {
  cap, capMs, fit, freeOf, isRow, leadsOf, shortened, valuesOf, type Fit, type Part, type Row,
} from './core-downsample.ts'
import { Retry } from '../backend/core-retry.ts'

export type { Part }

export interface OutboxOptions {
  backend: string
  can: Capabilities
  /** Pure: the bytes of a batch and their digest. */
  pack: (parts: readonly Uint8Array[], at: number) => { bytes: Uint8Array; digest: string }
  /** In [0, 1): spreads retries. */
  random: () => number
  /** What can be sent in so long (ms) is not too much. */
  lagMs?: number
  /** As in `Writer`. */
  receipt?: () => Receipt | null
}

export type OutboxEvent =
  /**
   * `pace`: what the backend can take. `rivals`: the `demand` of its other streams, which share that.
   * `hasMoved`: bytes went out since the last tick.
   */
  | { type: 'tick'; pace?: Pace | undefined; rivals?: number; hasMoved?: boolean }
  /** The row `next`. */
  | { type: 'row'; part: Part }
  /** The rows that it has taken wait for no others. */
  | { type: 'flush' }
  /** The note that was to be committed is durable, and applied to the standing. */
  | { type: 'noted' }
  | { type: 'result'; call: number; outcome: Outcome }
  /** The run is over: no row beyond `last` comes, and the backend is to hear how it ended. */
  | { type: 'finish'; last: number; status: string }

export type OutboxEffect =
  | { do: 'commit'; note: OutboxNote }
  /** Calls: each is answered by one `result` of its number, or given up. */
  | { do: 'open'; call: number; cursor: Cursor }
  | { do: 'send'; call: number; batch: number; bytes: Uint8Array; isFound?: true }
  | { do: 'end'; call: number; status: string }
  | { do: 'giveUp'; call: number }

type Doing = 'nothing' | 'commit' | 'open' | 'send' | 'end'

export class Outbox {
  readonly standing: Standing
  /** Why the last call failed; '' after one that did not. */
  fault = ''
  /** Nothing of it goes on until somebody does what the fault says. */
  isStuck = false
  /** `fault` is the reason of a rejection, which no retry follows. */
  isRefused = false
  /** The backend has answered a batch in this process. */
  hasAnswered = false
  readonly #options: OutboxOptions
  #waiting: Part[] = []
  /** Number of the row that it takes next. */
  #next: number
  #bytes = 0
  #values = 0
  #demand = 0
  #rivals = 0
  #pace: Pace | null = null
  /** Points of rows that came after the plan and are gone from here: the next plan leaves them out. */
  #dropped = 0
  #droppedNames: string[] = []
  /** Some that wait are too much for their series: they are decided upon after so long (ms). */
  #cappedMs: number | null = null
  /** When the first of `#waiting` came. */
  #since = 0
  /** Rows before this one are due, however young. */
  #flushed = 0
  #doing: Doing = 'nothing'
  #call = 0
  #calledAt = 0
  #isOpen = false
  /** Rows up to this one should be with the backend, by another way: all of them go to it, as they are. */
  #found = 0
  /** The open batch may have been stored: it was sent by us, or perhaps by the one before us. */
  #unsure: boolean
  #packed: { batch: number; bytes: Uint8Array } | null = null
  readonly #retry: Retry
  #finish: { last: number; status: string } | null = null

  constructor(options: OutboxOptions, standing: Standing) {
    this.#options = options
    this.standing = standing
    this.#retry = new Retry(options.random)
    this.#next = standing.settled + 1
    this.#unsure = standing.open !== null
  }

  /** Since when (the clock of `handle`) the oldest row waits here; null: none does. */
  get waitsSince(): number | null { return this.#waiting.length === 0 ? null : this.#since }

  /** Whether it waits because server or budget want it to (the clock of `handle`). */
  isPaused(now: number): boolean { return this.#retry.isAsked(now) }

  /** Nothing waits here, or is on its way. */
  get isIdle(): boolean {
    return this.#waiting.length === 0 && this.#doing === 'nothing' && this.standing.open === null
  }

  /** The waiting values of the script's own series. */
  get demand(): number { return this.#demand }

  /** Number of the row that it takes next. */
  get next(): number { return this.#next }

  /** Whether there is room for it: two batches, or the whole of the open one; or a window to thin. */
  get wants(): boolean {
    if (this.next <= (this.standing.open?.to ?? 0)) return true
    const { rowsMax, bytesMax } = this.#options.can
    if (this.#pace !== null) {
      return this.#waiting.length < OUTBOX_WINDOW_ROWS && this.#bytes < OUTBOX_WINDOW_BYTES
    }
    return this.#waiting.length < 2 * rowsMax && this.#bytes < 2 * bytesMax
  }

  /** Everything is delivered and the backend knows how the run ended. */
  get done(): boolean {
    return this.#finish !== null && this.standing.settled >= this.#finish.last && !this.#isOpen
      && this.standing.ended === this.#finish.status && this.#doing === 'nothing'
  }

  /** `now`: ms of any steady clock; `wall`: ms since the epoch, for the bytes. */
  handle(event: OutboxEvent, now: number, wall: number): OutboxEffect[] {
    const out: OutboxEffect[] = []
    if (event.type === 'row') this.#take(event.part, now)
    else if (event.type === 'tick') {
      this.#pace = event.pace ?? this.#pace
      this.#rivals = event.rivals ?? 0
      if (event.hasMoved === true) this.#calledAt = now
      if (!this.wants) this.#compact()
    } else if (event.type === 'noted') this.#noted(now)
    else if (event.type === 'flush') this.#flushed = this.next
    else if (event.type === 'result') this.#result(event.call, event.outcome, now, out)
    else if (event.type === 'finish') this.#over(event.last, event.status, now)
    this.#hang(now, out)
    // While rows flow, the notes of their batches carry the receipt.
    const receipt = event.type === 'tick' && this.isIdle ? this.#newReceipt(0) : null
    if (receipt !== null) this.#commit({ is: 'receipt', receipt }, out)
    if (this.#doing === 'nothing' && this.#retry.mayCall(now)) this.#advance(now, wall, out)
    return out
  }

  /** Ends a pause after failures, unless the server has asked for it. */
  restartRetries(now: number): void { this.#retry.restart(now) }

  #over(last: number, status: string, now: number): void {
    if (this.#finish === null) this.#retry.restart(now)
    this.#finish = { last, status }
  }

  #take(part: Part, now: number): void {
    if (part.n !== this.next) return
    this.#next++
    const { plan } = this.standing
    if (keptOf(plan, part.n, part.n) === 0) return
    const { data, values } = part = plan !== null && isShort(plan, part.n) ? shortened(part) : part
    if (this.#waiting.length === 0) this.#since = now
    this.#waiting.push(part)
    this.#bytes += data.length
    this.#values += values
    this.#demand += demandOf(part)
    const { pointsMax } = this.#options.can
    if (pointsMax === undefined || !isRow(part) || part.figures.nth <= freeOf(pointsMax)) return
    if (part.n <= Math.max(this.standing.plan?.to ?? 0, this.#found)) return
    this.#cappedMs = Math.max(this.#cappedMs ?? 0, capMs(part.figures.sinceMs, pointsMax))
  }

  /** Of rows that wait, those that their series and the backend can take. */
  #choose(rows: readonly Row[]): Fit<Row> {
    const { pointsMax } = this.#options.can
    return fit(pointsMax === undefined ? rows : cap(rows, pointsMax), this.#share())
  }

  #keep(waiting: Part[]): void {
    this.#waiting = waiting
    this.#bytes = waiting.reduce((sum, { data }) => sum + data.length, 0)
    this.#values = valuesOf(waiting)
    this.#demand = waiting.reduce((sum, part) => sum + demandOf(part), 0)
  }

  #noted(now: number): void {
    if (this.#doing !== 'commit') return
    this.#doing = 'nothing'
    const { open, settled } = this.standing
    if (open === null) this.#packed = null
    const gone = this.#waiting.findIndex(({ n }) => n > settled)
    if (gone === 0 || this.#waiting.length === 0) return
    this.#keep(gone < 0 ? [] : this.#waiting.slice(gone))
    this.#since = now
  }

  #result(call: number, outcome: Outcome, now: number, out: OutboxEffect[]): void {
    // Of a call that was given up: what it says comes too late to be acted upon.
    const doing = this.#doing
    if (call !== this.#call || doing === 'nothing' || doing === 'commit') return
    this.#doing = 'nothing'
    this.isStuck = this.#retry.isStuck(outcome)
    if (outcome.is === 'wait') return this.#retry.budget(outcome.afterMs, now)
    if (outcome.is === 'later' || outcome.is === 'unsure') return this.#failed(doing, outcome, now)
    const { open } = this.standing
    if (outcome.is === 'refused') {
      this.fault = outcome.message
      // Nothing can be set aside in place of a session that is refused: perhaps it is not one day.
      if (doing === 'open') return this.#failed(doing, { is: 'later', message: outcome.message }, now)
    } else this.fault = ''
    this.isRefused = outcome.is === 'refused'
    this.#retry.went()
    this.hasAnswered ||= doing === 'send'
    if (doing === 'open') {
      this.#isOpen = true
      this.#found = outcome.is === 'done' ? outcome.found ?? 0 : 0
    }
    else if (doing === 'end') this.#ended(outcome.is === 'refused' ? outcome.message : null, out)
    else if (outcome.is === 'refused') {
      const names = namesField(outcome.metrics ?? this.#namesIn(open!))
      this.#commit({ is: 'rejected', batch: open!.batch, message: outcome.message, ...names }, out)
    } else {
      const { from, to, points } = open!
      const isOfRows = this.#waiting[0]?.figures != null
      const receipt = this.#newReceipt(isOfRows ? points : to - from + 1)
      const note = deliveredOf(open!, outcome, () => this.#namesIn(open!))
      this.#commit({ ...note, ...receipt !== null && { receipt } }, out)
    }
  }

  /** Null unless it differs from the standing's. `added`: the points or items that are being delivered. */
  #newReceipt(added: number): Receipt | null {
    const now = this.#options.receipt?.() ?? null
    if (now === null) return null
    const { receipt: before = { pending: 0 } } = this.standing
    const receipt = { ...now, pending: Math.min(now.pending, before.pending + added) }
    return JSON.stringify(receipt) === JSON.stringify(before) ? null : receipt
  }

  #namesIn({ to }: OpenBatch): (string | undefined)[] {
    return namesOf(this.#waiting.filter(({ n }) => n <= to))
  }

  #failed(doing: Doing, outcome: Extract<Outcome, { is: 'later' | 'unsure' }>, now: number): void {
    this.fault = outcome.message
    this.isRefused = false
    if (doing === 'send' && outcome.is === 'unsure') this.#unsure = true
    // Whatever is amiss, a session that is opened anew starts from what is known to be delivered.
    this.#isOpen &&= outcome.is !== 'unsure'
    this.#retry.failed(outcome, now)
  }

  #hang(now: number, out: OutboxEffect[]): void {
    const doing = this.#doing
    const ms = doing === 'open' ? OUTBOX_SEND_MS : this.#options.can.sendMs ?? OUTBOX_SEND_MS
    if (doing === 'nothing' || doing === 'commit' || now - this.#calledAt < ms) return
    out.push({ do: 'giveUp', call: this.#call })
    this.#doing = 'nothing'
    this.#failed(doing, { is: 'unsure', message: `no response within ${ms / 1000} s` }, now)
  }

  #advance(now: number, wall: number, out: OutboxEffect[]): void {
    const { open, settled } = this.standing
    if (open === null && (this.#thin(out) || this.#plan(now, out))) return
    const due = open !== null ? this.next > open.to : this.#isDue(now)
    const finish = this.#finish
    const over = finish !== null && settled >= finish.last
      && (this.#isOpen || this.standing.ended !== finish.status)
    const early = this.#options.can.eager === true && finish === null && !this.#isOpen
    if (!due && !over && !early) return
    if (!this.#isOpen) {
      out.push({ do: 'open', call: this.#begin('open', now), cursor: this.standing.cursor })
    } else if (open !== null) this.#send(open, now, out)
    else if (due) this.#cut(wall, out)
    else out.push({ do: 'end', call: this.#begin('end', now), status: finish!.status })
  }

  #begin(doing: 'open' | 'send' | 'end', now: number): number {
    this.#doing = doing
    this.#calledAt = now
    return ++this.#call
  }

  /** Rows that the backend has no use for. */
  #thin(out: OutboxEffect[]): boolean {
    const late = this.#run(true, Infinity, Infinity)
    if (late.length === 0) return false
    const from = this.standing.settled + 1
    this.#commit({ is: 'thinned', from, ...extent(late), cause: 'late', ...namesField(namesOf(late)) }, out)
    return true
  }

  #isDue(now: number): boolean {
    if (this.#waiting.length === 0) return false
    if (this.standing.plan !== null) return true
    // What is left out is decided when it is known what is there already.
    if (this.#isOver()) return !this.#isOpen
    const { rowsMax, bytesMax, valuesMax = Infinity, ageMs } = this.#options.can
    const full = this.#waiting.length >= rowsMax || this.#bytes >= bytesMax || this.#values >= valuesMax
    return full || this.#waiting[0]!.n < this.#flushed || this.#finish !== null || now - this.#since >= ageMs
  }

  /** What the backend can take of what waits: all that its pace allows in a while, or since it was made. */
  #share(): number {
    if (this.#pace === null || this.#waiting[0]?.figures == null) return Infinity
    const span = this.#waiting.at(-1)!.at - this.#waiting[0].at
    const { now, perMs } = this.#pace
    const all = now + perMs * Math.max(this.#options.lagMs ?? OUTBOX_LAG_MS, OUTBOX_SPAN_PART * span)
    if (this.#rivals === 0) return all
    // If the script's series alone are too much, each stream is thinned at the same ratio.
    return Math.max(all - this.#rivals, all * this.#demand / (this.#demand + this.#rivals))
  }

  /** More waits than the backend can take, so that none of it is sent before some of it is left out. */
  #isOver(): boolean {
    if (this.standing.plan !== null || (this.#waiting[0]?.n ?? 0) <= this.#found) return false
    return this.#dropped > 0 || this.#cappedMs !== null || this.#values > this.#share()
  }

  /**
   * Of a window that is full, what no decision can keep goes, so that there is room for more: it is read
   * again if it never comes to the decision.
   */
  #compact(): void {
    // A decision that is not applied yet needs its rows.
    if (this.#doing === 'commit') return
    const { plan, open } = this.standing
    const decided = Math.max(plan?.to ?? 0, open?.to ?? 0)
    const rows = this.#waiting.filter((part): part is Row => part.n > decided && isRow(part))
    const fits = this.#cappedMs === null && leadsOf(rows) <= this.#share()
    if (!this.#isOpen || fits || this.#waiting[0]!.n <= this.#found) return
    const kept = new Set<Part>(this.#choose(rows).kept)
    this.#dropped += pointsOf(rows) - pointsOf([...kept])
    this.#droppedNames = this.#namesLeftOut(rows, kept)
    this.#keep(this.#waiting.filter((part) => part.n <= decided || !isRow(part) || kept.has(part)))
  }

  /**
   * Which of the rows that wait are sent: a decision, once they have waited for others to compare with. All,
   * where none can be left out.
   */
  #plan(now: number, out: OutboxEffect[]): boolean {
    if (!this.#isOpen || this.#waiting.length === 0 || !this.#isOver()) return false
    const waits = Math.max(OUTBOX_THIN_MS, this.#cappedMs ?? 0)
    if (now - this.#since < waits && this.#finish === null) return false
    const { kept, short } = this.#choose(this.#waiting.filter(isRow))
    this.#cappedMs = null
    const last = kept.at(-1)?.n ?? 0
    const points = pointsOf(this.#waiting.filter(({ n }) => n <= last)) - pointsOf(kept) + this.#dropped
    const names = namesField(this.#namesLeftOut(this.#waiting.filter(({ n }) => n <= last), new Set(kept)))
    const rest = this.#waiting.filter(({ n }) => n > last)
    this.#keep([...kept.map((row) => short.has(row) ? shortened(row) : row), ...rest])
    this.#dropped = 0
    this.#droppedNames = []
    const from = this.standing.settled + 1
    const keep = keepOf(from, kept)
    const shorter = short.size === 0 ? {}
      : { short: keepOf(from, [...short]), shortNames: firstNames(namesOf([...short])) }
    this.#commit({ is: 'thinned', from, to: last, points, cause: 'budget', keep, ...shorter, ...names }, out)
    return true
  }

  #namesLeftOut(parts: readonly Part[], kept: ReadonlySet<Part>): string[] {
    return firstNames([...this.#droppedNames, ...namesOf(parts.filter((part) => !kept.has(part)))])
  }

  /** The next batch: a decision, so a note before anything else. */
  #cut(wall: number, out: OutboxEffect[]): void {
    const { rowsMax, bytesMax } = this.#options.can
    const parts = this.#run(false, rowsMax, bytesMax)
    const { bytes, digest } = this.#pack(parts, wall)
    const batch = this.standing.batches + 1
    this.#packed = { batch, bytes }
    this.#unsure = false
    const { to, points } = extent(parts)
    const from = this.standing.settled + 1
    this.#commit({ is: 'batch', batch, from, to, points, digest, at: wall }, out)
  }

  #send(open: OpenBatch, now: number, out: OutboxEffect[]): void {
    const { batch } = open
    if (this.#packed?.batch !== batch) {
      const parts = this.#waiting.filter(({ n }) => n <= open.to)
      const { bytes, digest } = this.#pack(parts, open.at)
      if (digest !== open.digest) {
        // Never two contents under one batch: what was stored of the first, if anything, stays.
        const message =
          'cannot be resent with identical content: another version of rankzero started sending it'
        this.fault = message
        this.isRefused = true
        return this.#commit({ is: 'rejected', batch, message, ...namesField(namesOf(parts)) }, out)
      }
      this.#packed = { batch, bytes }
    }
    if (this.#unsure) {
      this.#unsure = false
      return this.#commit({ is: 'again', batch }, out)
    }
    const found = open.to <= this.#found ? { isFound: true } as const : {}
    out.push({ do: 'send', call: this.#begin('send', now), batch, bytes: this.#packed.bytes, ...found })
  }

  #ended(message: string | null, out: OutboxEffect[]): void {
    // It opens again if more is to be sent one day: a run that is resumed.
    this.#isOpen = false
    const { status } = this.#finish!
    this.#commit({ is: 'ended', status, ...message === null ? {} : { message } }, out)
  }

  #commit(note: Rest, out: OutboxEffect[]): void {
    this.#doing = 'commit'
    out.push({ do: 'commit', note: { backend: this.#options.backend, ...note } })
  }

  #pack(parts: readonly Part[], at: number): { bytes: Uint8Array; digest: string } {
    return this.#options.pack(parts.map(({ data }) => data), at)
  }

  /** The first rows, as long as they are all to be thinned or all to be sent; at least one that fits. */
  #run(thinned: boolean, rowsMax: number, bytesMax: number): Part[] {
    const parts: Part[] = []
    const { valuesMax = Infinity } = this.#options.can
    const found = (this.#waiting[0]?.n ?? Infinity) <= this.#found ? this.#found : Infinity
    const planned = Math.min(this.standing.plan?.to ?? Infinity, found)
    let [bytes, values] = [0, 0]
    for (const part of this.#waiting) {
      if (part.isSkipped !== thinned || part.n > planned) break
      bytes += part.data.length
      values += part.values
      const full = bytes > bytesMax || (!thinned && values > valuesMax)
      if (parts.length >= rowsMax || (parts.length > 0 && full)) break
      parts.push(part)
    }
    return parts
  }
}

type Rest = OutboxNote extends infer Note ? Note extends unknown ? Omit<Note, 'backend'> : never : never

const extent = (parts: readonly Part[]): { to: number; points: number } => ({
  to: parts.at(-1)!.n, points: pointsOf(parts),
})

const demandOf = ({ figures, values }: Part): number => figures === null || figures.isAutomatic ? 0 : values

const pointsOf = (parts: readonly Part[]): number => parts.reduce((sum, { points }) => sum + points, 0)

const namesOf = (parts: readonly Part[]): (string | undefined)[] =>
  parts.map(({ figures, name }) => figures?.metric ?? name)
