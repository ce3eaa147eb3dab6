/** The agents that have joined this aggregator, for the status. Soft state. Pure. */
import type { Agent } from '../../query/status/status.ts'
import type { InstanceId } from '../../record/index.ts'
import { NODE_LOST_MS } from '../../session/limits.ts'
import type { Hello } from '../../wire/index.ts'
import { AGENTS_KEPT } from '../limits.ts'

interface Entry extends Agent {
  meeting: string
  /** Those that were active at its last HELLO. */
  instances: InstanceId[]
}

export class Agents {
  /** When an agent last joined; -Infinity if none did. */
  helloAt = -Infinity
  readonly #entries = new Map<string, Entry>()
  readonly #isActive: (instance: InstanceId, now: number) => boolean
  #deniedOfRemoved = 0
  #sweepAtSize = AGENTS_KEPT

  /** @param isActive Whether the process has not ended, and its node still sends heartbeats. */
  constructor(isActive: (instance: InstanceId, now: number) => boolean) {
    this.#isActive = isActive
  }

  /** Connections that the agents' discovery endpoints refused. */
  get denied(): number {
    let denied = this.#deniedOfRemoved
    for (const agent of this.#entries.values()) denied += agent.denied
    return denied
  }

  get(id: string): Entry | undefined {
    return this.#entries.get(id)
  }

  list(): Agent[] {
    return [...this.#entries.values()]
  }

  add({ agent, host, pid, meeting, offset, instances: joining }: Hello, now: number): void {
    const { denied = 0, instances: earlier = [] } = this.#entries.get(agent) ?? {}
    const active = earlier.filter((instance) => this.#isActive(instance, now))
    const instances = [...new Set([...active, ...joining.map(({ origin }) => origin.instance)])]
    this.#entries.set(agent, {
      host,
      pid,
      meeting,
      offsetMs: offset ?? null,
      denied,
      helloAt: now,
      instances,
    })
    this.helloAt = now
  }

  /**
   * Removes the agents of earlier launches. It waits until the table has doubled, so that the cost per HELLO
   * is constant. Returns false if it was not due.
   */
  sweep(now: number): boolean {
    if (this.#entries.size < this.#sweepAtSize) return false
    for (const [id, { instances, denied, helloAt }] of this.#entries) {
      // The processes of a recent HELLO may not be committed yet.
      if (now - helloAt < NODE_LOST_MS) continue
      if (instances.some((instance) => this.#isActive(instance, now))) continue
      this.#entries.delete(id)
      this.#deniedOfRemoved += denied
    }
    this.#sweepAtSize = Math.max(AGENTS_KEPT, 2 * this.#entries.size)
    return true
  }
}
