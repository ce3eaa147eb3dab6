/** Divides the wall time of a run among useful steps and the causes of lost time. Pure. */
import { greatest } from '../../base/extremes.ts'
import type { Finding, Goodput } from '../../record/diagnosis.ts'
import { DEFAULT_ROLE } from '../../record/index.ts'
import { CLOCK_SLACK_MS, UNOBSERVED_MS } from './limits.ts'
import type { Span, StoredSpans } from './spans.ts'

export interface RunFacts {
  /** What `GoodputTracker` stored. */
  totals: unknown
  findings: readonly Finding[]
  startedAt: number
  /** Null while the run is live. It is then accounted up to its last stored progress. */
  endedAt: number | null
  isMain: (role: string) => boolean
  /** The processes that have logged a step. */
  loggers: () => readonly { role: string; startedAt: number }[]
}

/** Null if it cannot be known: no optimizer steps, launches that overlap, or launches without probes. */
export function goodputOf(run: RunFacts): Goodput | null {
  const spans = mainSpans(run)
  const stepping = spans.filter(({ steps }) => steps > 0)
  if (stepping.length === 0 || overlap(stepping) || hasUnobservedLaunch(spans, run)) return null
  const { role, startedAt } = spans[0]!
  const findings = run.findings.filter((finding) => (finding.role ?? DEFAULT_ROLE) === role)
  const from = Math.min(Math.round(run.startedAt), startedAt)
  const to = greatest(
    spans.map(({ seenAt }) => seenAt),
    Math.round(run.endedAt ?? 0),
  )
  const lostMs = { startup: 0, stragglers: 0, hangs: 0, restarts: 0, repeatedSteps: 0, other: 0 }
  const discarded = discardedSteps(stepping, findings)
  let [cursor, usefulMs, hungMs] = [from, 0, 0]

  /** Accounts for the time until `until`, in which no step ran. */
  const idle = (cause: keyof typeof lostMs, until: number): void => {
    const ms = Math.max(0, until - cursor)
    lostMs.hangs += Math.min(ms, hungMs)
    lostMs[cause] += Math.max(0, ms - hungMs)
    cursor += ms
    hungMs = 0
  }

  for (const span of spans) {
    const index = stepping.indexOf(span)
    hungMs += span.hangMs.beforeSteps
    if (index >= 0) {
      idle(index === 0 ? 'startup' : 'restarts', span.firstStepAt)
      let left = Math.max(0, span.lastStepAt - cursor)
      cursor += left
      const take = (cause: keyof typeof lostMs, wanted: number): void => {
        const ms = Math.min(left, Math.round(wanted))
        lostMs[cause] += ms
        left -= ms
      }
      take('hangs', span.hangMs.betweenSteps)
      take('stragglers', stragglerMs(during(findings, span, stepping[index + 1])))
      take('other', span.pauseMs)
      // The first step belongs to start-up.
      take('repeatedSteps', (left * (discarded[index] ?? 0)) / Math.max(1, span.steps - 1))
      usefulMs += left
    }
    hungMs += span.hangMs.afterSteps
  }
  idle('other', to)

  const wallMs = to - from
  return {
    ...(role !== DEFAULT_ROLE && { role }),
    share: wallMs === 0 ? 0 : usefulMs / wallMs,
    wallMs,
    usefulMs,
    lostMs,
    restarts: stepping.length - 1,
    repeatedSteps: discarded.includes(null) ? null : discarded.reduce<number>((sum, one) => sum + one!, 0),
  }
}

/** The launches of the largest main role that has optimizer steps, oldest first. */
function mainSpans({ totals, isMain }: RunFacts): Span[] {
  const spans = (totals as { spans: StoredSpans } | undefined)?.spans ?? []
  const candidates = spans.filter(({ role, steps }) => steps > 0 && isMain(role))
  const largest = candidates.toSorted((a, b) => b.worldSize - a.worldSize)[0]
  return spans.filter(({ role }) => role === largest?.role).sort((a, b) => a.startedAt - b.startedAt)
}

const overlap = (spans: readonly Span[]): boolean =>
  spans.slice(1).some((span, index) => span.firstStepAt < spans[index]!.lastStepAt - CLOCK_SLACK_MS)

const hasUnobservedLaunch = (spans: readonly Span[], { loggers }: RunFacts): boolean =>
  loggers().some(
    ({ role, startedAt }) =>
      role === spans[0]!.role &&
      !spans.some(
        (span) => startedAt > span.startedAt - UNOBSERVED_MS && startedAt < span.seenAt + UNOBSERVED_MS,
      ),
  )

const during = (findings: readonly Finding[], span: Span, next: Span | undefined): Finding[] =>
  findings.filter(({ at }) => at >= span.firstStepAt && at < (next?.firstStepAt ?? Infinity))

const stragglerMs = (findings: readonly Finding[]): number =>
  findings.reduce((sum, { kind, lostMs = 0 }) => sum + (kind === 'straggler' ? lostMs : 0), 0)

/** How many steps of each launch a later one had to repeat. Null where step numbers are unknown. */
function discardedSteps(spans: readonly Span[], findings: readonly Finding[]): (number | null)[] {
  const discarded: (number | null)[] = spans.map(() => 0)
  let resumedAt = Infinity
  for (let index = spans.length - 2; index >= 0; index--) {
    const [span, next] = [spans[index]!, spans[index + 1]!]
    const hasFailed = during(findings, span, next).some(({ kind }) => kind === 'crash' || kind === 'hang')
    // Counting from the same step again after a clean exit is a new phase of training, not a repetition.
    const isNewPhase = span.end === 'exited' && !hasFailed && next.firstStep === span.firstStep
    resumedAt = isNewPhase ? Infinity : Math.min(resumedAt, next.firstStep ?? Infinity)
    if (isNewPhase) continue
    if (span.firstStep === null || next.firstStep === null) discarded[index] = null
    else discarded[index] = Math.max(0, Math.min(span.steps, span.firstStep + span.steps - resumedAt))
  }
  return discarded
}
