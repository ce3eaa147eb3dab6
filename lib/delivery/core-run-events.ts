/**
 * Which changes of a run are to be told (webhook), from its picture and what was told before. Pure.
 *
 * In: the picture, the events of the ledger, the time. Out: what is due, without an id.
 * Invariants: asked again after what it said is in the ledger, it says nothing; a life of the run has one
 * `live`, one `failure` at most, one `ended` unless its end changes; `sync` begins no life.
 */
import { blameOf } from '../record/blame.ts'
import { CULPRIT_WAIT_MS, FAILURES_TOGETHER_MS } from '../session/limits.ts'
import { CRASH_FINDING_WAIT_MS, EVENTS_MAX, EVENT_FAILURES_MAX, EVENT_METRICS_MAX } from './limits.ts'
import type { RunEvent, RunSummary } from '../record/run-event.ts'
import type { Failure, RunStatus } from '../record/run-status.ts'
import { failuresSince } from '../record/failure.ts'

export type Due = Omit<RunEvent, 'id' | 'n' | 'at'>

/** What crash findings can be based on: nothing, the reported failures alone, or probes as well. */
export type CrashEvidence = 'none' | 'failures' | 'probes'

export interface EventFacts {
  picture: RunStatus
  /** All events of the ledger, in order. */
  told: readonly RunEvent[]
  /** How many of them came before this life of the run. */
  before: number
  /** When that began; failures of an earlier one are old news. */
  began: number
  /** Whether the ranks stood when this was asked last; null: it never was, by this process. */
  stood: boolean | null
  /** `sync` serves the run. */
  closing: boolean
  /** Final status, once nothing more can come. */
  status: string | null
  evidence: CrashEvidence
  /** When this aggregator first saw a failure of this life of the run. */
  failureSeenAt: number
  now: number
}

export function eventsDue(facts: EventFacts): Due[] {
  const { picture, told, before, closing, status } = facts
  const due: Due[] = []
  const add = (event: Due['event'], more: Partial<Due> = {}): void => {
    const { run, key, project, name, host, dir, ranks } = picture
    due.push({ event, run, key, project, name, host, dir, ranks, ...more })
  }
  const life = told.slice(before)
  const has = (event: Due['event']): boolean => life.some((one) => one.event === event)
  if (!closing && !has('live')) add('live')
  const failure = has('failure') ? undefined : firstFailure(facts)
  if (failure !== undefined) add('failure', { failure })
  const { hang } = picture.health
  if (hang !== null && status === null && !closing && isNewHang(facts)) add('stalled', { stalled: hang })
  const last = told.findLast(({ event }) => event === 'ended')
  const isKnown = last?.status === status && (closing || has('ended'))
  if (status !== null && !isKnown) add('ended', { status, summary: summaryOf(picture, facts.now) })
  return due
}

/** The first failure that counts for the life of the run that began at `began`. */
export const failureSince = (began: number, status: RunStatus): Failure | undefined =>
  failuresSince(began, status).find(({ tolerated }) => tolerated !== true)

/**
 * The crash finding knows best who failed first. Not every failure gets one, so the wait is limited.
 * It starts when the crash detector can start, which after an outage is long after the failure.
 */
function firstFailure(facts: EventFacts): RunEvent['failure'] {
  const { picture, began, status, evidence, failureSeenAt, now } = facts
  const { findings = [] } = picture
  const first = failureSince(began, picture)
  if (first === undefined) return undefined
  const isDiagnosed = findings.some(({ kind, at, role, ranks }) => kind === 'crash' && at >= began
    && role === first.role && (ranks.length === 0 || ranks.includes(first.rank)))
  const isOverdue = now - Math.max(first.at, failureSeenAt) >= waitMsOf(first, evidence)
  return status !== null || isDiagnosed || isOverdue ? first : undefined
}

function waitMsOf(first: Failure, evidence: CrashEvidence): number {
  const blame = blameOf(first)
  // Even without a finding, the rank that broke the collective moves to the front once it has exited.
  if (blame === 'peer') return CULPRIT_WAIT_MS
  const isLost = first.cause === 'node-lost'
  // Without probes, the crash detector needs a rank that has ended, and was not stopped from outside.
  const isSuspect = first.rank >= 0 && !isLost && blame !== 'stopped'
  if (evidence === 'none' || (evidence === 'failures' && !isSuspect)) return FAILURES_TOGETHER_MS
  return blame === 'own' || isLost ? CRASH_FINDING_WAIT_MS : CULPRIT_WAIT_MS
}

function isNewHang({ picture: { health: { hang } }, told, stood }: EventFacts): boolean {
  if (told.length >= EVENTS_MAX || stood === true) return false
  const last = told.findLast(({ event }) => event === 'stalled')
  // After a restart it may be the one that was told.
  return stood === false || last?.stalled?.sinceStep !== hang!.sinceStep
}

function summaryOf({ startedAt, failed, books, metricCount, metrics }: RunStatus, now: number): RunSummary {
  const { logged, admitted, lost, pending, refused } = books
  return {
    startedAt, endedAt: now, failures: failed.length, failed: failed.slice(0, EVENT_FAILURES_MAX),
    logged, admitted, lost, pending, refused, metricCount,
    metrics: metrics.slice(0, EVENT_METRICS_MAX).map(({ metric, step, value }) => ({ metric, step, value })),
  }
}
