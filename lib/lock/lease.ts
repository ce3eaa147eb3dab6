/**
 * A key that lock servers keep for this process, as long as it says so: the edge of core-lease.ts.
 *
 * In: the servers, the names of a key, who wants it. Out: whether it is surely ours, and word of who has it
 * instead. Invariants: one call at a time; what is not given back is free when the lease is over.
 */
import { randomUUID } from 'node:crypto'
import { forwardClock } from '../base/clock.ts'
import { messageOf } from '../base/errors.ts'
import { LEASE_MS, LOCK_SERVERS_MS } from './limits.ts'
import { LeaseCore, type LeaseAnswer, type LeaseEffect, type LeaseEvent } from './core-lease.ts'
import type { Entry, Etcd } from './etcd.ts'
import type { Holder } from './holder.ts'

export interface LeaseOptions {
  servers: Etcd
  names: readonly string[]
  holder: Holder
  /** Of a hold that is over, as its other lock proves. */
  over: string | undefined
  /** A key that it has never had is waited for. */
  waits: boolean
  /** Another one has it, for good. `wasOurs`: it was this one's before, which trackers may know. */
  lost: (holder: Holder, wasOurs: boolean) => void
  /** It is surely ours from now on ('') or not, and why. */
  changed: (why: string) => void
}

/** Of a process that stood still, or slept with its machine. */
const WHY = 'its lease was not renewed in time'

export class Lease {
  readonly mark = randomUUID()
  /** Of the last time that it was taken; 0: never. */
  revision = 0
  /** What was wrong last. */
  #why = WHY
  readonly #options: LeaseOptions
  readonly #core: LeaseCore<Holder>
  /** It runs on while a machine sleeps, too. */
  readonly #clock = forwardClock(0)
  #lease: string | null = null
  #timer: NodeJS.Timeout | undefined
  #isSure = false
  #isOver = false
  /** Whoever has begun it hears of another holder before anybody else does. */
  #first: ((holder: Holder | null) => void) | null = null

  constructor(options: LeaseOptions) {
    this.#options = options
    this.#core = new LeaseCore({ ttlMs: LEASE_MS, waits: options.waits })
  }

  /** Why another run may have the key now; '': none can. */
  unsure(): string {
    return !this.#isOver && this.#core.isSure(this.#clock()) ? '' : this.#why
  }

  /** Begins. Who has it, if it is another run; null: we do, or no server has answered in LOCK_SERVERS_MS. */
  begin(): Promise<Holder | null> {
    return new Promise((resolve) => {
      const timer = setTimeout(() => this.#first?.(null), LOCK_SERVERS_MS)
      this.#first = (holder) => {
        this.#first = null
        clearTimeout(timer)
        if (holder !== null) this.release()
        resolve(holder)
      }
      this.#tell({ type: 'tick' })
    })
  }

  /** Free for others at once, if a server answers. */
  async end(): Promise<void> {
    const lease = this.#lease
    this.release()
    if (lease === null) return
    await this.#options.servers.revoke(lease).catch(() => {
      // It ends by itself.
    })
  }

  /** As if we had died. */
  release(): void {
    this.#isOver = true
    clearTimeout(this.#timer)
  }

  #tell(event: LeaseEvent<Holder>): void {
    if (this.#isOver) return
    for (const effect of this.#core.handle(event, this.#clock())) this.#carryOut(effect)
    const now = this.#clock()
    const isSure = this.#core.isSure(now)
    if (isSure !== this.#isSure) {
      this.#isSure = isSure
      this.#options.changed(isSure ? '' : this.#why)
    }
    const due = Math.min(this.#core.dueAt, isSure ? this.#core.until : Infinity)
    clearTimeout(this.#timer)
    if (due < Infinity) this.#timer = setTimeout(() => this.#tell({ type: 'tick' }), Math.max(0, due - now))
  }

  #carryOut(effect: LeaseEffect<Holder>): void {
    if (effect.do === 'lose') {
      this.release()
      return this.#options.lost(effect.holder, this.revision > 0)
    }
    const { call } = effect
    const work = effect.do === 'take' ? this.#take() : this.#beat()
    void work.catch((error: unknown): LeaseAnswer<Holder> => {
      this.#why = `the lock servers are not responding: ${messageOf(error)}`
      return { is: 'silent' }
    }).then((answer) => {
      if (answer.is === 'held') this.#why = WHY
      if (answer.is !== 'silent') this.#first?.(answer.is === 'taken' ? answer.holder : null)
      this.#tell({ type: 'answer', call, answer })
    })
  }

  async #take(): Promise<LeaseAnswer<Holder>> {
    const { servers, names, holder } = this.#options
    const before = await servers.read(names)
    const other = this.#otherOf(before)
    if (other !== null) return other
    const { lease, ttlMs } = await servers.grant(LEASE_MS)
    const got = await servers.take(names, before, { holder, mark: this.mark }, lease)
    if (typeof got !== 'string') return this.#otherOf(got) ?? { is: 'silent' }
    this.#lease = lease
    this.revision = Number(got)
    return { is: 'held', ttlMs }
  }

  #otherOf(entries: readonly (Entry | null)[]): LeaseAnswer<Holder> | null {
    const own = [this.mark, this.#options.over]
    const other = entries.find((entry) => entry !== null && !own.includes(entry.mark))
    if (other == null) return null
    const { run, host } = other.holder
    // Its head was on another node, and nothing but the end of its lease proves that it is gone.
    const isEarlier = run === this.#options.holder.run && this.revision === 0
    this.#why = `run ${run} on host ${host} holds the key`
    return isEarlier ? { is: 'silent' } : { is: 'taken', holder: other.holder }
  }

  async #beat(): Promise<LeaseAnswer<Holder>> {
    const { servers, names } = this.#options
    const ttlMs = await servers.renew(this.#lease!)
    const isOurs = ttlMs !== null && await servers.isUnchanged(names, `${this.revision}`)
    if (isOurs) return { is: 'held', ttlMs }
    this.#why = 'the lease on the key expired'
    return { is: 'gone' }
  }
}
