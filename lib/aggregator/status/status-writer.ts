import { slackOf } from '../../base/cadence.ts'
import type { Backend } from '../../backend/index.ts'
import { HEALTH_INTERVAL_MS, STATUS_REFRESH_MS } from '../limits.ts'
import { statusOf, type StatusContext } from '../../query/status/status.ts'
import { redactDocument } from '../../record/redaction.ts'
import { GOOD_HEALTH, type HealthStatus, type RunStatus } from '../../record/run-status.ts'
import { NODE_LOST_MS } from '../../session/limits.ts'
import type { State } from '../../state/index.ts'

export interface StatusWriterOptions {
  /** Node 0 of a second job waits for this status to age, so it must be as recent as a key's holder file. */
  isMultiNode: boolean
  /** Adds what the state does not know. */
  describe: (status: RunStatus) => RunStatus
  state: State
  /** When this aggregator started. */
  openedAt: number
  /** All of them, `local` too: that one writes `status.json`. */
  backends: readonly Backend[]
  clock: () => number
  health: (now: number) => HealthStatus
  context: () => Omit<StatusContext, 'health'>
  /** Adds what only the writing machine knows. */
  shown?: (status: RunStatus) => RunStatus
}

/** A job that has delivered its data does not wait for the others to end. */
export function jobsOf({ roster }: State, openedAt: number): Pick<RunStatus, 'liveJobs'> {
  // The processes of a lost machine have not ended either, but they will not finish the run.
  if (!roster.someoneLives(openedAt)) return {}
  const owners = roster.recent.map((one) => one.unpack()).filter(({ origin }) => origin.role !== 'agent')
  if (owners.every(({ origin }) => origin.meeting === owners[0]!.origin.meeting)) return {}
  const live = new Set(owners.filter(({ ended }) => ended === null).map(({ origin }) => origin.meeting))
  return { liveJobs: [...live] }
}

/** The next job of their role may take their place. */
function unheardOf({ roster }: State, now: number): Pick<RunStatus, 'unheard'> {
  const unheard = roster.recent.filter((member) => {
    const { origin, ended, joinedAt } = member.unpack()
    return origin.role === 'worker' && ended === null
      && now - Math.max(member.soft?.at ?? 0, joinedAt) >= NODE_LOST_MS * slackOf(origin.worldSize)
  })
  return unheard.length === 0 ? {} : { unheard: unheard.map(({ instance }) => instance) }
}

/** Says how the run stands, in `status.json` and to every backend: when something has changed, or in time. */
export class StatusWriter {
  private readonly options: StatusWriterOptions
  /** The last status is outdated. */
  isDue = true
  private health: HealthStatus = GOOD_HEALTH
  private examinedAt = -Infinity
  private redacted: { of: string; fields: Partial<RunStatus> } = { of: '', fields: {} }

  constructor(options: StatusWriterOptions) {
    this.options = options
  }

  /** Something that it says has changed: the next call of `write` has work to do. */
  changed(): void {
    this.isDue = true
  }

  /**
   * Whether there is anything to say. What is wrong also comes of time passing, and by the age of a status
   * other hosts see that its aggregator lives: so there is after STATUS_REFRESH_MS, too.
   */
  mustWrite(isEnded: boolean): boolean {
    const { clock, health, isMultiNode } = this.options
    const now = clock()
    const intervalMs = this.isDue || isMultiNode ? HEALTH_INTERVAL_MS : STATUS_REFRESH_MS
    if (now - this.examinedAt >= intervalMs || isEnded) {
      this.examinedAt = now
      this.health = health(now)
      this.isDue = true
    }
    return this.isDue
  }

  /** Of the entries that are applied now. */
  current(): RunStatus {
    const { state, clock, context } = this.options
    const now = clock()
    return this.options.describe({
      ...statusOf(state, { ...context(), health: this.health }, now),
      ...jobsOf(state, this.options.openedAt), ...unheardOf(state, now),
    })
  }

  write(): RunStatus {
    const { backends, shown } = this.options
    const status = shown?.(this.current()) ?? this.current()
    const sent = backends.length > 1 ? this.forTrackers(status) : status
    // One that could not take it is told again.
    this.isDue = backends.filter((one) => !one.status(one.name === 'local' ? status : sent)).length > 0
    return sent
  }

  /** A ledger of an earlier version was not redacted. These fields rarely change, so the result is kept. */
  private forTrackers(status: RunStatus): RunStatus {
    const { params, others, group, notes, tags, provenance, failed, reason, artifacts } = status
    const of = JSON.stringify({ params, others, group, notes, tags, provenance, failed, reason, artifacts })
    if (of !== this.redacted.of) this.redacted = { of, fields: redactDocument(JSON.parse(of) as RunStatus) }
    return { ...status, ...this.redacted.fields }
  }
}
