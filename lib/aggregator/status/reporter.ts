/** Gathers the status of a live run from its services, and publishes it while this process holds the run. */
import type { Outboxes } from '../../delivery/index.ts'
import { RunEvents } from '../../delivery/run-events.ts'
import type { StatusContext } from '../../query/status/status.ts'
import type { RunStatus } from '../../record/run-status.ts'
import type { Intake } from '../intake.ts'
import type { Naming } from '../selection/naming.ts'
import type { NodeFiles } from '../artifacts/node-files.ts'
import { isFenced } from '../open.ts'
import type { Parts } from '../parts.ts'
import type { OpenRun } from '../start.ts'
import { StatusWriter } from './status-writer.ts'

interface Sources {
  intake: Intake
  outboxes: Outboxes
  parts: Parts
  naming: Naming
  files: NodeFiles
}

export class Reporter {
  /** For webhooks. They are derived from each status. */
  readonly events: RunEvents
  /** Why the ledger cannot be written, or null. */
  fault: string | null = null
  endedAt: number | null = null
  /** Connections that lacked the run secret. */
  denied = 0
  readonly #run: OpenRun
  readonly #sources: Sources
  readonly #writer: StatusWriter

  constructor(run: OpenRun, sources: Sources) {
    const [{ state, backends, clock, openedAt, committer, options, election }, { parts }] = [run, sources]
    this.#run = run
    this.#sources = sources
    this.#writer = new StatusWriter({
      state,
      backends,
      clock,
      openedAt,
      isMultiNode: run.isMultiNode,
      context: () => this.#context(),
      shown: (status) => election.uploader?.withBacklog(status) ?? status,
      describe: (status) => sources.files.describe(parts.versions.describe(status)),
      health: (now) => parts.diagnosis?.health(now) ?? state.health(now),
    })
    this.events = new RunEvents({
      state,
      closing: options.closing,
      clock,
      barrier: () => committer.settled(),
      isHeard: backends.some(({ events }) => events !== undefined),
      evidence: () => parts.diagnosis?.evidence ?? 'none',
      commit: (body) => committer.push({ type: 'note', kind: 'event', body, at: body.at }),
    })
  }

  changed(): void {
    this.#writer.changed()
  }

  /** A change has not been published yet. */
  get isOutdated(): boolean {
    return this.#writer.isDue
  }

  current(): RunStatus {
    return this.#writer.current()
  }

  /** Null if nothing was written. `last` also closes the ledger. */
  write(when: 'now' | 'if due' | 'last' = 'now'): RunStatus | null {
    const [{ session, ledger, fence, lifetime }, { parts, naming }] = [this.#run, this.#sources]
    if (!this.#writer.mustWrite(session.state === 'ended') && when === 'if due') return null
    if (isFenced(ledger, fence)) {
      lifetime.leave('its ledger has a higher term')
      return null
    }
    // `rankzero run` returns on the last status, and a copy that is made then must find the ledger at rest.
    if (when === 'last') ledger.close()
    const status = this.#writer.write()
    parts.statusWritten(status)
    if (session.state === 'live' && naming.mayDeliver) this.events.look(status)
    return status
  }

  #context(): Omit<StatusContext, 'health'> {
    const [{ election, fence, session, startedAt }, { intake, outboxes, parts }] = [this.#run, this.#sources]
    return {
      run: election.run,
      dir: election.dir,
      term: fence.term,
      session: session.last,
      startedAt,
      endedAt: this.endedAt,
      fault: this.fault ?? '',
      denied: this.denied,
      agents: intake.agents.list(),
      outboxes: outboxes.views(),
      signs: parts.versions.signs,
      findingsAtExit: parts.findingsAtExit,
      notices: parts.notices,
    }
  }
}
