/** The aggregator's own discovery endpoint, for the times when the agent of its node has none. */
import { SignpostHolder } from '../../agent/discovery/signpost.ts'
import { messageOf } from '../../base/errors.ts'
import { drainFacts } from '../../state/session-facts.ts'
import { readKeys } from '../../transport/index.ts'
import type { Ears as Listener } from '../listen.ts'
import type { Part } from '../part.ts'
import type { ServedRun } from '../services.ts'

export class Discovery implements Part {
  readonly #run: ServedRun
  readonly #listener: Listener
  #endpoint: SignpostHolder | undefined

  constructor(run: ServedRun, listener: Listener) {
    this.#run = run
    this.#listener = listener
  }

  /** Without a secret file, other nodes find the aggregator in the shared directory instead. */
  open(): void {
    const [{ options, election, lifetime }, external] = [this.#run, this.#listener.wide()]
    if (this.#endpoint !== undefined || options.secretFile === null || external === null) return
    const here = { hosts: [...external.addresses], port: external.port }
    const warn = (line: string): void => void lifetime.emit('mixedReleases', line)
    const log = { say: lifetime.log, once: lifetime.log, warn }
    this.#endpoint = new SignpostHolder(election.meeting, log, () => (here.hosts.length > 0 ? here : null))
    try {
      this.#endpoint.bind(readKeys(options.secretFile))
    } catch (error) {
      lifetime.log(`other nodes cannot join: ${messageOf(error)}`)
    }
  }

  /** The agent exits with the last rank of its node, but the run still waits for the ranks of late nodes. */
  poll(): void {
    const { isMultiNode, options, state, session } = this.#run
    if (!isMultiNode || options.closing || session.closing || this.#endpoint !== undefined) return
    const facts = drainFacts(state)
    if (facts !== null && facts.joinedRanks > 0 && facts.joinedRanks < facts.worldSize) this.open()
  }

  close(): void {
    this.#endpoint?.close()
  }
}
