import { messageOf } from '../../base/errors.ts'
import { procStart } from '../../journal/index.ts'
import type { Origin } from '../../record/index.ts'
import type { Adopter } from './adopt.ts'
import { PodSearch } from './core-pod.ts'
import { Starter } from './core-starter.ts'
import type { Feed } from '../feed.ts'
import type { Notes } from '../notes.ts'
import type { Seeker } from '../discovery/seek.ts'
import type { Uplink } from '../uplink/uplink.ts'

export interface HeadStart {
  /** Ranks of other nodes may need it. */
  wide: boolean
  /** The one that is to be taken up again; null: none is known. */
  run: string | null
  /** Its head was on another node, and is gone. */
  adopt: boolean
  /** For this pod alone (core-pod.ts). */
  apart: boolean
}

/**
 * Sees to it that there is a head: starts one where the run's own rank 0, or its supervisor, is or was; and
 * where another node's is gone for good (core-adopt.ts), or a pod finds no other (core-pod.ts).
 */
export class HeadKeeper {
  readonly #starter = new Starter()
  readonly #uplink: Uplink
  readonly #seeker: Seeker
  readonly #notes: Notes
  readonly #adopter: Adopter
  readonly #start: (how: HeadStart) => void
  readonly #exitTimeoutMs: number
  /** Stays true: the head is needed until all ranks of this node are delivered, also after rank 0 is. */
  #mayStart = false
  /** Null: the ranks of this node have a launcher. */
  #pod: PodSearch | null = null
  #seenAt = -Infinity

  constructor(
    uplink: Uplink, seeker: Seeker, adopter: Adopter, notes: Notes, exitTimeoutMs: number,
    start: (how: HeadStart) => void,
  ) {
    this.#uplink = uplink
    this.#seeker = seeker
    this.#adopter = adopter
    this.#notes = notes
    this.#exitTimeoutMs = exitTimeoutMs
    this.#start = start
  }

  /** In a job of several nodes each may have a supervisor: that of the head is no guest. */
  seen({ role, rank, guest, pod }: Origin): void {
    if (pod === true) this.#pod ??= new PodSearch(this.#exitTimeoutMs)
    if (role === 'supervisor' ? guest !== true : rank === 0) this.#mayStart = true
  }

  /** When it was last there or started, connected or not, or on another node where only silence tells. */
  seenAt(now: number): number {
    if (this.#alive() || this.#seeker.elsewhere || this.#seeker.elected) this.#seenAt = now
    return this.#seenAt
  }

  #alive(): boolean {
    const { local: head } = this.#seeker
    return head !== null && head.procStart !== 0 && procStart(head.pid) === head.procStart
  }

  /** `wanted`: what a head would take. `run`: the one that we serve, once known. A guest only adopts. */
  look(now: number, wanted: readonly Feed[], run: string | null, isGuest: boolean): void {
    const { live } = this.#uplink.core
    const there = live || this.#alive()
    const adopt = this.#adopter.due(now, run, live, this.#seeker.local?.run) ? run : null
    const { proved } = this.#adopter
    if (proved !== null) {
      this.#notes.once(`run ${proved} is locked by another node; this node will take over if that node fails`)
    }
    const mayStart = !isGuest && (this.#mayStart || this.#seeker.isNamed || this.#seeker.hasJoined)
    const apart = !mayStart && adopt === null && this.#isApart(now, wanted)
    const here = mayStart && (there || this.#seeker.mayStart(now))
    if (!this.#starter.due(now, there, wanted.length > 0 && (here || apart || adopt !== null))) return
    if (adopt === null && this.#seeker.elected) {
      // It has not told yet where it is; another would only lose the election.
      this.#starter.due(now, true, false)
      return
    }
    this.#notes.say(adopt !== null
      ? `taking over run ${adopt}: its aggregator on another node is not responding and has released the lock`
      : `starting an aggregator${apart ? ' for this pod only' : ''}: none is responding`)
    this.#seenAt = now
    try {
      const wide = adopt !== null || (this.#seeker.several && !apart)
      this.#start({ wide, run, adopt: adopt !== null, apart })
    } catch (error) {
      this.#notes.once(`cannot start an aggregator: ${messageOf(error)}; run \`rankzero sync\` to deliver `
        + 'the data')
    }
  }

  /** This pod has, or is to have, a run to itself. */
  #isApart(now: number, wanted: readonly Feed[]): boolean {
    if (this.#pod === null) return false
    if (this.#seeker.local?.apart === true) return true
    return this.#pod.isOver({
      now, alone: this.#seeker.isAlone, ended: wanted.length > 0 && wanted.every(({ dead }) => dead),
      logged: wanted.reduce((sum, feed) => sum + feed.counters().logged, 0),
    })
  }
}
