/**
 * Which undeclared nodes belong to a launch of this run. Pure.
 *
 * A later job on the same port has the same rendezvous ID. So a node is admitted only if its ranks lived at
 * the same time as the head's, and no other job has taken its place in the launch.
 */
import { JOIN_TIMEOUT_MS } from '../../base/limits.ts'
import type { Hello } from '../../wire/index.ts'
import { PEERS_AFTER_END_MS, PEERS_AFTER_START_MS } from '../limits.ts'

type Peer = NonNullable<Hello['peer']>

export class Offer {
  /** When the launch began and ended on the head node. */
  readonly since: number
  until = Infinity
  /** How many of its ranks are on other nodes. */
  missing = 0
  /** As in the supervisor's event. */
  decision: string | undefined
  firstRun: string | undefined
  holder: [pid: number, start: number] | undefined
  readonly #openedAt: number
  readonly #admitted = new Map<string, Peer & { host: string; at: number }>()

  constructor(since: number, now: number) {
    this.since = since
    this.#openedAt = now
  }

  admits(host: string, peer: Peer, now: number): boolean {
    const slot = `${host} ${peer.seat}`
    const isTaken = (this.#admitted.get(slot) ?? peer).job !== peer.job
    if (isTaken || now - peer.startedAgo > this.until || now - peer.endedAgo < this.since) return false
    this.#admitted.set(slot, { ...peer, host, at: now })
    return true
  }

  isExpired(now: number): boolean {
    return now - this.until >= JOIN_TIMEOUT_MS
  }

  /** @param guests The hosts whose supervisors have joined the run. Null: none has to. */
  awaitsPeers(now: number, guests: ReadonlySet<string> | null): boolean {
    const admitted = [...this.#admitted.values()]
    if (admitted.some(({ host, at }) => guests?.has(host) === false && now - at < JOIN_TIMEOUT_MS))
      return true
    const isComplete = admitted.reduce((sum, { ranks }) => sum + ranks, 0) >= this.missing
    return (
      !isComplete && now < Math.max(this.#openedAt + PEERS_AFTER_START_MS, this.until + PEERS_AFTER_END_MS)
    )
  }
}
