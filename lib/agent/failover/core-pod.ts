/**
 * When a pod stops looking for the others of its job and takes a run to itself. Pure.
 *
 * Pods that have RANK, WORLD_SIZE and MASTER_ADDR and no launcher may share neither a directory nor a secret.
 * Then no way leads from one to the other, and what a pod has not delivered is lost with its container.
 * But a head that is slow to start looks the same, and two runs cannot be made one again. So a pod waits for
 * a head as long as a head waits for ranks, unless its container may go before that.
 * Invariants: the search begins with the first point, as pods start minutes apart and log together; of a pod
 * whose ranks have ended it takes half of the exit timeout at most, and leaves the rest for the delivery.
 */
import { JOIN_TIMEOUT_MS } from '../../base/limits.ts'
import { HEAD_SEARCH_MS } from '../limits.ts'

export interface PodLook {
  now: number
  /** Nothing leads to a head. */
  alone: boolean
  /** Points that the ranks here have logged so far. */
  logged: number
  /** All ranks here are gone: their supervisor waits for the delivery. */
  ended: boolean
}

export class PodSearch {
  readonly #exitTimeoutMs: number
  #since: number | null = null
  #logged = 0
  #loggedAt = -Infinity

  constructor(exitTimeoutMs: number) {
    this.#exitTimeoutMs = exitTimeoutMs
  }

  isOver({ now, alone, logged, ended }: PodLook): boolean {
    if (logged !== this.#logged) [this.#logged, this.#loggedAt] = [logged, now]
    this.#since = alone && (logged > 0 || ended) ? this.#since ?? now : null
    if (this.#since === null) return false
    const searchedMs = now - this.#since
    if (searchedMs >= JOIN_TIMEOUT_MS) return true
    if (ended) return searchedMs >= this.#exitTimeoutMs / 2
    // A rank that logs no more may be waiting at its exit.
    return searchedMs >= HEAD_SEARCH_MS && now - this.#loggedAt >= this.#exitTimeoutMs / 2
  }
}
