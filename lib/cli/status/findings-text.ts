/** The findings at the top of `rankzero status`. */
import { printable } from '../../base/printable.ts'
import { plural } from '../../base/terminal.ts'
import type { Finding } from '../../record/diagnosis.ts'
import { findingDetails, findingLine } from '../../record/finding-text.ts'
import { byUrgency } from '../../record/findings.ts'
import type { RunStatus } from '../../record/run-status.ts'
import { duration, style } from '../io/output.ts'

/** What a screen holds beside the rest of a status: findings, stacks, and lines of each. */
const [FINDINGS_MAX, DETAILS_MAX, DETAIL_LINES_MAX] = [8, 3, 16]

/**
 * @param status Its findings are raw, because a traceback must keep its line breaks.
 * @param withDetails Adds the stacks or the traceback of the most urgent finding that has any.
 */
export function findingFields(
  { findings = [], alertsDropped = 0 }: Pick<RunStatus, 'findings' | 'alertsDropped'>,
  now: number,
  withDetails: boolean,
): [name: string, text: string][] {
  const listed = byUrgency(findings).slice(0, FINDINGS_MAX)
  const detailed = withDetails ? listed.find((finding) => findingDetails(finding).length > 0) : undefined
  const lines = listed.flatMap((one) => [headline(one, now), ...(one === detailed ? detailLines(one) : [])])
  const more = findings.length - listed.length
  if (more > 0) lines.push(`… ${plural(more, 'more finding')} (see --json)`)
  if (alertsDropped > 0) lines.push(`${plural(alertsDropped, 'alert')} dropped as repeated or too many`)
  return lines.map((line, at) => [at === 0 ? 'findings' : '', line])
}

function headline(finding: Finding, now: number): string {
  const { level, at, resolvedAt } = finding
  const line = printable(findingLine(finding))
  const resolved = resolvedAt === undefined ? '' : `, resolved after ${duration(resolvedAt - at)}`
  const isPlain = resolvedAt !== undefined || level === 'info'
  const when = style('dim', `[${duration(Math.max(0, now - at))} ago${resolved}]`)
  return `${isPlain ? line : style(level === 'error' ? 'red' : 'yellow', line)} ${when}`
}

function detailLines(finding: Finding): string[] {
  const details = findingDetails(finding)
  const shown = details.slice(0, DETAILS_MAX).flatMap(({ heading, lines }) => {
    const cut = lines.length - DETAIL_LINES_MAX
    const last = cut > 0 ? [`… ${plural(cut, 'earlier line')} (see --json)`, ...lines.slice(cut)] : lines
    return [`  ${heading}:`, ...last.map((line) => `    ${line.replaceAll('\t', '    ')}`)]
  })
  const more = details.length - DETAILS_MAX
  return [...shown, ...(more > 0 ? [`  … ${plural(more, 'more stack')} (see --json)`] : [])].map(printable)
}
