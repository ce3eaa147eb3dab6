/** The findings at the top of a run's page. */
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import type { Finding } from '../../record/diagnosis.ts'
import { findingDetails, findingLabel, findingMessage } from '../../record/finding-text.ts'
import { byUrgency } from '../../record/findings.ts'
import type { FullStatus } from '../types.ts'
import { clock, count, dateTime, duration } from './words.ts'

/** More would push the charts off the screen. */
const SHOWN_AT_FIRST = 4

export function Findings({ status }: { status: FullStatus }): JSX.Element | null {
  const [isExpanded, setExpanded] = useState(false)
  const { findings = [], alertsDropped = 0 } = status
  if (findings.length === 0) return null
  const shown = byUrgency(findings).slice(0, isExpanded ? Infinity : SHOWN_AT_FIRST)
  return (
    <section class="findings" aria-label="findings">
      {shown.map((finding) => (
        <Entry finding={finding} key={finding.id} />
      ))}
      {findings.length > SHOWN_AT_FIRST && (
        <button type="button" aria-expanded={isExpanded} onClick={() => setExpanded(!isExpanded)}>
          {isExpanded ? 'show fewer' : `show all ${count(findings.length)} findings`}
        </button>
      )}
      {alertsDropped > 0 && <small> Alerts dropped as repeated or too many: {count(alertsDropped)}</small>}
    </section>
  )
}

function Entry({ finding }: { finding: Finding }): JSX.Element {
  const { level, at, resolvedAt } = finding
  return (
    <article class={resolvedAt === undefined ? level : 'resolved'}>
      <p>
        <b>{findingLabel(finding)}</b> {findingMessage(finding)}{' '}
        <small>
          <time title={clock(at)}>{dateTime(at)}</time>
          {resolvedAt !== undefined && `, resolved after ${duration(resolvedAt - at)}`}
        </small>
      </p>
      {findingDetails(finding).map(({ heading, lines }) => (
        <details key={heading}>
          <summary>{heading}</summary>
          <pre>{lines.join('\n')}</pre>
        </details>
      ))}
    </article>
  )
}
