/**
 * Follows the progress of each launch, and stores it sparsely for goodput. It raises no findings. Pure.
 *
 * Spans are updated from cumulative counters, so a restarted aggregator continues from any stored version.
 */
import type { Finding } from '../../record/diagnosis.ts'
import { DEFAULT_ROLE } from '../../record/index.ts'
import type { Detector, DetectorInput, Launch, ObservedProcess, Verdict } from '../types.ts'
import {
  PAUSE_MS_MIN,
  PAUSE_STEPS_MIN,
  SPANS_MAX,
  STORE_EVERY_MS_MAX,
  STORE_EVERY_MS_MIN,
  STORE_EVERY_PART,
} from './limits.ts'

export const GOODPUT = 'goodput'

/** One launch. Times are whole ms by the aggregator's clock. */
export interface Span {
  launch: string
  role: string
  worldSize: number
  startedAt: number
  /** When a process was last known to be alive. */
  seenAt: number
  /** `exited`: every process ran its exit handlers. `killed`: at least one did not. */
  end: 'exited' | 'killed' | null
  steps: number
  /** The script's number of the first step. Null if no rank logs steps. */
  firstStep: number | null
  /** When the first and the last step ended. Both equal `startedAt` until there is a step. */
  firstStepAt: number
  lastStepAt: number
  /** The duration of the most recent steps, 0 if unknown. */
  stepMs: number
  /** Other work between the first and the last step. */
  pauseMs: number
  hangMs: { beforeSteps: number; betweenSteps: number; afterSteps: number }
}

/** Null: the run has had too many launches. */
export type StoredSpans = Span[] | null

export class GoodputTracker implements Detector {
  readonly name = GOODPUT
  #spans: StoredSpans | undefined
  #stored = { at: 0, milestones: '' }

  check({ now, final, launches, findings, totals }: DetectorInput): Verdict {
    this.#spans ??= (totals as { spans: StoredSpans } | undefined)?.spans
    if (this.#spans === null) return {}
    const spans = (this.#spans ??= [])
    for (const launch of launches) {
      if (launch.processes.some(({ pool }) => pool === true)) continue
      const known = spans.find((span) => span.launch === launch.id)
      const span = known ?? newSpan(launch)
      follow(span, launch, findings)
      if (known === undefined && (span.steps > 0 || span.hangMs.afterSteps > 0)) spans.push(span)
    }
    if (spans.length === 0) return {}
    if (spans.length > SPANS_MAX) this.#spans = null
    const milestones = spans.map(milestonesOf).join()
    const age = now - spans.at(-1)!.startedAt
    const interval = Math.min(STORE_EVERY_MS_MAX, Math.max(STORE_EVERY_MS_MIN, age * STORE_EVERY_PART))
    if (!final && milestones === this.#stored.milestones && now - this.#stored.at < interval) return {}
    this.#stored = { at: now, milestones }
    return { totals: { spans: this.#spans } }
  }
}

const milestonesOf = ({ steps, firstStep, end, hangMs }: Span): string =>
  `${steps > 0} ${firstStep !== null} ${end} ${hangMs.afterSteps > 0}`

function newSpan({ id, role, worldSize, processes }: Launch): Span {
  const starts = processes.map((one) => one.startedAt + one.clockOffsetMs)
  const startedAt = Math.round(starts.reduce((a, b) => Math.min(a, b)))
  return {
    launch: id,
    role,
    worldSize,
    startedAt,
    seenAt: startedAt,
    end: null,
    steps: 0,
    firstStep: null,
    firstStepAt: startedAt,
    lastStepAt: startedAt,
    stepMs: 0,
    pauseMs: 0,
    hangMs: { beforeSteps: 0, betweenSteps: 0, afterSteps: 0 },
  }
}

function follow(span: Span, { processes }: Launch, findings: readonly Finding[]): void {
  const seenBefore = span.seenAt
  const slowest = slowestOf(processes)
  const hasAdvanced = slowest !== undefined && advance(span, slowest)
  const seen = processes.reduce((last, one) => Math.max(last, one.diedAt ?? one.observedAt), span.lastStepAt)
  span.seenAt = Math.max(seenBefore, Math.round(seen))
  const offsets = processes.map(({ counters }) => counters['stepOffset'])
  span.firstStep = offsets.find((offset) => offset !== undefined) ?? span.firstStep
  const hasExited = processes.every(({ counters }) => counters['exited'] === 1)
  span.end = processes.some(({ alive }) => alive) ? null : hasExited ? 'exited' : 'killed'

  const hang = findings.find(
    ({ kind, role = DEFAULT_ROLE, at, resolvedAt = Infinity }) =>
      kind === 'hang' && role === span.role && at >= span.startedAt && resolvedAt > seenBefore,
  )
  if (hang === undefined || hasAdvanced || span.seenAt === seenBefore) return
  const since = Math.max(span.lastStepAt, hang.since ?? hang.at)
  const until = Math.min(span.seenAt, hang.resolvedAt ?? Infinity)
  span.hangMs.afterSteps = Math.max(span.hangMs.afterSteps, Math.round(until - since))
}

/** A step is complete when every rank that has an optimizer has completed it. */
function slowestOf(processes: readonly ObservedProcess[]): ObservedProcess | undefined {
  const stepsOf = ({ counters }: ObservedProcess): number => counters['steps'] ?? 0
  const stepping = processes.filter((one) => stepsOf(one) > 0)
  const live = stepping.filter(({ alive, silent }) => alive && !silent)
  if (stepping.length === 0) return undefined
  return (live.length > 0 ? live : stepping).reduce((a, b) => (stepsOf(b) < stepsOf(a) ? b : a))
}

/** False if the process has completed no further step. */
function advance(span: Span, { counters, clockOffsetMs }: ObservedProcess): boolean {
  const { steps = 0, firstStepAt, stepAt } = counters
  if (steps <= span.steps || firstStepAt === undefined || stepAt === undefined) return false
  const { hangMs } = span
  if (span.steps === 0) {
    span.firstStepAt = span.lastStepAt = Math.max(span.startedAt, Math.round(firstStepAt + clockOffsetMs))
    span.steps = 1
    hangMs.beforeSteps = hangMs.afterSteps
    hangMs.afterSteps = 0
  }
  const count = steps - span.steps
  if (count === 0) return true
  const elapsed = Math.max(0, Math.round(stepAt + clockOffsetMs) - span.lastStepAt)
  const hung = Math.min(hangMs.afterSteps, elapsed)
  const late = elapsed - hung - count * span.stepMs
  // Many steps pass unseen while the aggregator restarts. Their being a little slower is no pause.
  const isPause =
    span.stepMs > 0 && late > Math.max(PAUSE_MS_MIN, Math.max(PAUSE_STEPS_MIN, count) * span.stepMs)
  if (isPause) span.pauseMs += Math.round(late)
  // The pause counts here, so that steps that stay this long are not all taken for pauses.
  if (hung === 0) span.stepMs = Number((elapsed / count).toPrecision(4))
  hangMs.betweenSteps += hung
  hangMs.afterSteps = 0
  span.steps = steps
  span.lastStepAt += elapsed
  return true
}
