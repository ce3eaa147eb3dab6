/** What is wrong with a run, one sentence each. */
import { count, duration } from '../base/terminal.ts'
import type { Finding } from '../record/diagnosis.ts'
import { rolePrefix } from '../record/role-names.ts'
import type { HealthStatus, OddValue } from '../record/run-status.ts'

/** As of a list in cli/status/text.ts: what a screen holds. */
export const LISTED_MAX = 16

export interface Examined {
  state: string
  health?: HealthStatus
  findings?: Finding[]
}

/** Entries that repeat a finding are shown as that finding. */
export const withoutFindings = (health: HealthStatus, findings: readonly Finding[] = []): HealthStatus => ({
  ...health,
  hang: health.hang?.finding === undefined ? health.hang : null,
  stragglers: [],
  // From its origin on, a NaN spreads to other ranks and metrics.
  firstNaN: health.firstNaN.filter(
    (odd) =>
      !findings.some(
        ({ kind, role, step }) => kind === 'nonfinite' && role === odd.role && (step ?? 0) <= odd.step,
      ),
  ),
})

/** The worst first. */
export function healthLines({ health, state, findings }: Examined): string[] {
  if (health === undefined) return []
  const { missing, hang, firstNaN } = withoutFindings(health, findings)
  const lines = hang === null ? [] : [hangText(hang)]
  const how = state === 'ended' ? 'never joined' : 'never joined, or no longer reporting'
  const absent = health.missingByRole ?? (missing === null ? [] : [{ role: undefined, ranks: missing }])
  for (const { role, ranks } of absent) lines.push(`${rolePrefix(role)}${ranksOf(ranks)} missing: ${how}`)
  lines.push(...cut(firstNaN.map(oddText), 'metrics'))
  return lines
}

function hangText({ role, ranks, sinceStep, forMs, others }: NonNullable<HealthStatus['hang']>): string {
  const silent = `no record for ${duration(forMs)}, last step ${count(sinceStep)}`
  return others === null
    ? `all ${rolePrefix(role)}ranks have stopped: ${silent}`
    : `${rolePrefix(role)}${ranksOf(ranks)} stopped: ${silent}; others are at step ${count(others)}`
}

const oddText = ({ metric, role, rank, step, kind, originUnknown }: OddValue): string =>
  originUnknown === true
    ? `first ${kind} in ${metric}: ${rolePrefix(role)}step ${count(step)} (origin unknown from this metric)`
    : `first ${kind} in ${metric}: ${rolePrefix(role)}rank ${rank}, step ${count(step)}`

export const ranksOf = (ranks: string): string => `rank${/[-,]/.test(ranks) ? 's' : ''} ${ranks}`

export function cut(lines: readonly string[], what: string): string[] {
  if (lines.length <= LISTED_MAX) return [...lines]
  const more = `… ${count(lines.length - LISTED_MAX)} more ${what} (see --json)`
  return [...lines.slice(0, LISTED_MAX), more]
}
