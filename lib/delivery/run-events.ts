import { randomUUID } from 'node:crypto'
import type { StreamEvent } from '../backend/index.ts'
import type { RunEvent } from '../record/run-event.ts'
import type { RunStatus } from '../record/run-status.ts'
import type { State } from '../state/index.ts'
import { slackFields } from './core-event-text.ts'
import { withFindings } from './core-finding-events.ts'
import { eventsDue, failureSince, type CrashEvidence } from './core-run-events.ts'

export interface RunEventsOptions {
  state: Pick<State, 'eventLog'>
  /** Some backend takes events. */
  isHeard: boolean
  closing: boolean
  evidence: () => CrashEvidence
  clock: () => number
  commit: (event: RunEvent) => void
  /** Resolves when all that was committed is durable and applied. */
  barrier: () => Promise<void>
}

/**
 * Decides that something is to be told, with its id, in the ledger, before anybody is: so whoever is told
 * again after a restart hears of the same event.
 */
export class RunEvents {
  private readonly options: RunEventsOptions
  private stood: boolean | null = null
  private failureSeenAt = Infinity
  /** Decisions that are not applied yet must not be made again. */
  private busy = false

  constructor(options: RunEventsOptions) {
    this.options = options
  }

  look(picture: RunStatus): void {
    if (this.busy || !this.options.isHeard) return
    void this.tell(picture, null)
    this.stood = picture.health.hang !== null
  }

  /** The run is over. */
  async end(picture: RunStatus, status: string): Promise<void> {
    if (!this.options.isHeard) return
    await this.options.barrier()
    await this.tell(picture, status)
  }

  private async tell(picture: RunStatus, status: string | null): Promise<void> {
    const { state, closing, evidence, clock, commit, barrier } = this.options
    const { stood } = this
    const now = clock()
    const { events: told, before, began } = state.eventLog
    const hasFailure = failureSince(began, picture) !== undefined
    const failureSeenAt = this.failureSeenAt = hasFailure ? Math.min(this.failureSeenAt, now) : Infinity
    const facts = {
      picture, told, before, began, stood, closing, status, evidence: evidence(), failureSeenAt, now,
    }
    const due = withFindings(eventsDue(facts), facts)
    if (due.length === 0) return
    this.busy = true
    due.forEach((one, i) =>
      commit({ id: randomUUID(), n: told.length + 1 + i, at: now, ...one, ...slackFields(one) }))
    await barrier()
    this.busy = false
  }
}

/** The events of a run as a stream for backends, numbered from 1, without end (see row-reader.ts). */
export function* readEvents(told: readonly RunEvent[], from: number): Generator<StreamEvent | 'idle', never> {
  for (let n = from; ;) {
    const event = told[n - 1]
    if (event === undefined) yield 'idle'
    else yield { n: n++, event }
  }
}
