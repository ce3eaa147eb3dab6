/** The `run.artifact()` calls that one `use()` waits for, so that a job reads its own writes. */
import { ANSWER_SILENCE_MS } from '../../artifact/limits.ts'
import { monotonicMs } from '../../base/clock.ts'
import type { Artifacts, Piece } from '../../state/metadata/artifacts.ts'

/** A call that an agent has reported. Its record may arrive later. */
export interface ReportedCall {
  instance: string
  serial: number
  /** When it was first reported. */
  since: number
}

export interface CallProgress {
  artifacts: Artifacts
  /** When files of a version were last being read. */
  storingAt: number
  /** Whether the aggregator has yet to commit this call's version. */
  isUncommitted: (call: Piece) => boolean
}

/** When a `use()` first waited for each call, so that a stalled call delays only that one. */
const awaitedSince = new WeakMap<Piece, number>()

export class EarlierCalls {
  readonly #path: string
  #reported: readonly ReportedCall[]
  #calls: Piece[]

  /** @param reported The open calls of the caller's node, whatever their names. */
  constructor(reference: string, reported: readonly ReportedCall[], artifacts: Artifacts) {
    this.#path = `/${reference.replace(/[:@].*/s, '')}`
    this.#reported = reported
    this.#calls = artifacts.openCalls().filter((call) => this.#hasName(call))
  }

  /** `isWaiting` while a call may still become a complete version. `stalled` is one that has timed out. */
  check({ artifacts, storingAt, isUncommitted }: CallProgress): { isWaiting: boolean; stalled?: Piece } {
    const now = monotonicMs()
    this.#reported = this.#reported.filter(({ instance, serial, since }) => {
      const call = artifacts.callOf(instance, serial)
      if (call !== null && 'said' in call && this.#hasName(call)) this.#calls.push(call)
      return call === null && now - since < ANSWER_SILENCE_MS
    })
    // One of them may be the missing shard of a known call.
    if (this.#reported.length > 0) return { isWaiting: true }

    // A call that lacks a shard is dropped for good: the rank's call would be a later one.
    this.#calls = this.#calls.filter((call) => artifacts.mayComplete(call) && isUncommitted(call))
    for (const call of this.#calls) if (!awaitedSince.has(call)) awaitedSince.set(call, now)
    const isWaiting = this.#calls.some(
      (call) => now - Math.max(awaitedSince.get(call) ?? now, storingAt) < ANSWER_SILENCE_MS,
    )
    const stalled = isWaiting ? undefined : this.#calls.at(-1)
    return { isWaiting, ...(stalled && { stalled }) }
  }

  /** The reference may start with a project. */
  #hasName({ said }: Piece): boolean {
    return this.#path.endsWith(`/${said.name}`)
  }
}
