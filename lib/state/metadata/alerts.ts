/** Turns the `run.alert()` calls of all ranks into findings, one for the ranks that raise the same. Pure. */
import { ALERT_WINDOW_MS, ALERTS_PER_WINDOW_MAX } from '../../record/limits.ts'
import type { Finding } from '../../record/diagnosis.ts'
import { shorten } from '../../record/finding-text.ts'
import { FINDING_LEVELS } from '../../record/findings.ts'
import { DEFAULT_ROLE } from '../../record/index.ts'
import { ALERT_TEXT_CHARS_MAX, ALERT_TITLE_CHARS_MAX, ALERTS_LISTED_MAX } from '../limits.ts'

/** Who raised an alert, and when. */
export interface AlertSource {
  role: string
  rank: number
  /** When `alert()` was called, by the aggregator's clock. After an outage, it is long before `at`. */
  calledAt: number
  /** When the record entered the ledger. */
  at: number
}

export class Alerts {
  /** Calls that were rate-limited, and alerts that are no longer listed. */
  dropped = 0
  private raised = 0
  private readonly listed: { finding: Finding; calledAt: number }[] = []

  /** @param body A `facts` record. */
  take({ alert, alertsDropped }: Record<string, unknown>, source: AlertSource): void {
    if (Number.isSafeInteger(alertsDropped)) this.dropped += Math.max(0, alertsDropped as number)
    const draft = draftOf(alert)
    if (draft === null) return
    const { role, rank, calledAt, at } = source
    const recent = this.listed.filter((one) => Math.abs(one.calledAt - calledAt) < ALERT_WINDOW_MS)
    // The text is not compared, because it often quotes a value that differs between ranks.
    const same = recent.find(
      ({ finding }) =>
        finding.title === draft.title &&
        finding.level === draft.level &&
        (finding.role ?? DEFAULT_ROLE) === role &&
        !finding.ranks.includes(rank),
    )
    if (same !== undefined) {
      // A copy, because events and statuses keep the earlier version.
      same.finding = { ...same.finding, ranks: [...same.finding.ranks, rank].sort((a, b) => a - b) }
      return
    }
    // Counted by level, so that a flood of warnings does not hide an error.
    if (recent.filter(({ finding }) => finding.level === draft.level).length >= ALERTS_PER_WINDOW_MAX) {
      this.dropped++
      return
    }
    const who = { ranks: [rank], ...(role !== DEFAULT_ROLE && { role }) }
    const finding: Finding = { id: `alert:${++this.raised}`, kind: 'alert', ...who, ...draft, at }
    if (this.listed.push({ finding, calledAt }) <= ALERTS_LISTED_MAX) return
    this.listed.shift()
    this.dropped++
  }

  /** Oldest first. */
  list(): Finding[] {
    return this.listed.map(({ finding }) => finding)
  }
}

/** Null if there is no valid alert. Texts are cut here, after redaction, so no secret is cut in two. */
function draftOf(alert: unknown): Pick<Finding, 'title' | 'message' | 'level' | 'step'> | null {
  const { title, text, level, step } = (alert ?? {}) as Record<string, unknown>
  const known = FINDING_LEVELS.find((one) => one === level)
  if (typeof title !== 'string' || typeof text !== 'string' || known === undefined) return null
  const heading = shorten(title, ALERT_TITLE_CHARS_MAX)
  return {
    level: known,
    step: Number.isSafeInteger(step) ? (step as number) : null,
    title: heading,
    message: text === '' ? heading : `${heading}: ${shorten(text, ALERT_TEXT_CHARS_MAX)}`,
  }
}
