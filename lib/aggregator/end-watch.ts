/** Decides when a run is over, by the rules of session/core-session.ts. */
import type { Entry } from '../ledger/index.ts'
import { END_POLL_MS } from '../delivery/limits.ts'
import { ACK_LINGER_MS } from '../session/limits.ts'
import { mayDrain } from '../session/core-session.ts'
import { drainFacts } from '../state/session-facts.ts'
import type { EndRequest } from '../wire/index.ts'
import type { OpenRun } from './start.ts'

const DERIVED_NOTES = new Set<string | null>(['outbox', 'summary', 'cut', 'retraining'])

export class EndWatch {
  readonly #run: OpenRun
  readonly #isReopened: boolean
  #lastChangeAt: number
  /** What an exiting trainer has asked for since the last member joined. */
  #endAfter: EndRequest | null = null

  constructor(run: OpenRun) {
    this.#run = run
    this.#isReopened = run.session.state === 'ended'
    this.#lastChangeAt = run.openedAt
  }

  applied(entry: Entry): void {
    const kind = entry.type === 'note' ? entry.kind : null
    // The end waits neither for system metrics, nor for backends, which have a timeout.
    const { state, clock } = this.#run
    if (!DERIVED_NOTES.has(kind) && !state.isIncidental(entry)) this.#lastChangeAt = clock()
    if (kind === 'joined' && state.roster.list.at(-1)?.isDerived !== true) this.#endAfter = null
  }

  request(endAfter: EndRequest): void {
    if (this.#endAfter === endAfter || this.#endAfter === 'joined-ranks') return
    this.#endAfter = endAfter
    this.#run.lifetime.emit('wake', 0)
  }

  /** @param agents When one last connected, and whether none is connected or can be. */
  isDue(now: number, silentBefore: number, agents: { helloAt: number; deserted: boolean }): boolean {
    const { state, session, options, openedAt, isMultiNode, relayClock, lifetime } = this.#run
    const facts = session.closing ? null : drainFacts(state, silentBefore)
    if (facts === null) return false
    // All have left, and a client waits for the end: it comes when it may, not with the next idle tick.
    const lingersMs = Math.min(isMultiNode ? Infinity : END_POLL_MS, this.#lastChangeAt + ACK_LINGER_MS - now)
    if (lingersMs > 0 && relayClock === null) lifetime.emit('wake', lingersMs)
    return mayDrain({
      ...facts,
      now,
      openedAt,
      wide: isMultiNode,
      closing: options.closing,
      isReopened: this.#isReopened,
      deserted: agents.deserted,
      lastChangeAt: this.#lastChangeAt,
      endAfter: this.#endAfter,
      helloAt: Math.max(options.alone ? openedAt : -Infinity, agents.helloAt),
    })
  }
}
