/** The findings at the top of `rankzero status`. */
import { printable } from '../../base/printable.ts'
import { plural } from '../../base/terminal.ts'
import type { Finding } from '../../record/diagnosis.ts'
import { findingDetails, findingLine } from '../../record/finding-text.ts'
import { byUrgency, sequelOf } from '../../record/findings.ts'
import type { RunStatus } from '../../record/run-status.ts'
import { duration, style } from '../io/output.ts'

/** What a screen holds beside the rest of a status: findings, stacks, and lines of each. */
const [FINDINGS_MAX, DETAILS_MAX, DETAIL_LINES_MAX] = [8, 3, 16]

/**
 * @param status Its findings are raw, because a traceback must keep its line breaks.
 * @param withDetails Adds the stacks or the traceback of the most urgent finding that has any.
 */
export function findingFields(
  status: RunStatus,
  now: number,
  withDetails: boolean,
): [name: string, text: string][] {
  const { findings = [], alertsDropped = 0 } = status
  const listed = byUrgency(findings).slice(0, FINDINGS_MAX)
  // The traceback of an earlier attempt would be taken for the cause of the last one's end.
  const isDetailed = (one: Finding): boolean =>
    findingDetails(one).length > 0 && (status.status === 'finished' || sequelOf(one, status) === '')
  const detailed = withDetails ? listed.find(isDetailed) : undefined
  const lines = listed.flatMap((one) => [
    headline(one, now, sequelOf(one, status)),
    ...(one === detailed ? detailLines(one) : []),
  ])
  const more = findings.length - listed.length
  if (more > 0) lines.push(`… ${plural(more, 'more finding')} (see --json)`)
  if (alertsDropped > 0) lines.push(`${plural(alertsDropped, 'alert')} dropped as repeated or too many`)
  return lines.map((line, at) => [at === 0 ? 'findings' : '', line])
}

function headline(finding: Finding, now: number, sequel: string): string {
  const { level, at, resolvedAt } = finding
  const line = printable(findingLine(finding))
  const resolved =
    resolvedAt === undefined ? sequel && `, ${sequel}` : `, resolved after ${duration(resolvedAt - at)}`
  const isPlain = resolved !== '' || level === 'info'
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
