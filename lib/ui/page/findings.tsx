/** The findings at the top of a run's page, with their tracebacks and stacks. */
import type { JSX } from 'preact'
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import type { Finding } from '../../record/diagnosis.ts'
import { findingDetails, findingLabel, findingMessage } from '../../record/finding-text.ts'
import { byUrgency, sequelOf } from '../../record/findings.ts'
import { loggedStepOf } from '../model/core-moments.ts'
import type { FullStatus } from '../types.ts'
import { capitalized } from './all-ranks/text.ts'
import { CopyButton } from './copy-button.tsx'
import { AxisNote, inRun, useStepLabels } from './step/labels.tsx'
import { clock, count, dateTime, formatDuration } from './words.ts'

/** More would push the charts off the screen. */
const SHOWN_AT_FIRST = 4
const BADGES = { error: 'bad', warning: 'odd', info: 'live' }

type Detail = ReturnType<typeof findingDetails>[number]

export function Findings({ run, status }: { run: string; status: FullStatus }): JSX.Element | null {
  const [isExpanded, setExpanded] = useState(false)
  const { findings = [], alertsDropped = 0 } = status
  const shown = byUrgency(findings).slice(0, isExpanded ? Infinity : SHOWN_AT_FIRST)
  const labels = useStepLabels(shown.map((one) => inRun(run, loggedStepOf(one))))
  if (findings.length === 0) return null
  const isOpen = (one: Finding): boolean => one.resolvedAt === undefined && sequelOf(one, status) === ''
  // A run that recovered and finished is opened for its charts.
  const opened =
    status.status === 'finished' ? undefined : shown.find((one) => isOpen(one) && detailsOf(one).length > 0)
  return (
    <section class="findings" aria-label="Findings">
      {shown.map((finding) => (
        <Entry
          finding={finding}
          isOpen={finding === opened}
          sequel={sequelOf(finding, status)}
          note={<AxisNote labels={labels} of={inRun(run, loggedStepOf(finding))} />}
          key={finding.id}
        />
      ))}
      {findings.length > SHOWN_AT_FIRST && (
        <button type="button" aria-expanded={isExpanded} onClick={() => setExpanded(!isExpanded)}>
          {isExpanded ? 'Show fewer' : `Show all ${count(findings.length)} findings`}
        </button>
      )}
      {alertsDropped > 0 && <small> Alerts dropped as repeated or too many: {count(alertsDropped)}</small>}
    </section>
  )
}

/** Without a traceback, as for a Node rank, the error is shown if the message has only its beginning. */
function detailsOf(finding: Finding): Detail[] {
  const details = findingDetails(finding)
  const error = finding.failure?.error
  if (details.length > 0 || error === undefined || finding.message.includes(error.message.trim())) {
    return details
  }
  return [{ heading: 'error', lines: [`${error.type}: ${error.message}`] }]
}

function Entry(props: { finding: Finding; isOpen: boolean; sequel: string; note: JSX.Element }): JSX.Element {
  const { finding, isOpen, sequel, note } = props
  const { level, at, resolvedAt } = finding
  const isOver = resolvedAt !== undefined || sequel !== ''
  return (
    <article class={isOver ? 'resolved' : level}>
      <div class="finding">
        <b class={`badge ${isOver ? '' : BADGES[level]}`}>{capitalized(findingLabel(finding))}</b>
        <p>
          {findingMessage(finding)}
          {note}
        </p>
        <small>
          <time title={clock(at)}>{dateTime(at)}</time>
          {resolvedAt !== undefined && `, resolved after ${formatDuration(resolvedAt - at)}`}
          {sequel !== '' && `, ${sequel}`}
        </small>
      </div>
      {detailsOf(finding).map((detail, index) => (
        <Trace detail={detail} isOpenAtFirst={isOpen && index === 0} key={detail.heading} />
      ))}
    </article>
  )
}

function Trace({ detail, isOpenAtFirst }: { detail: Detail; isOpenAtFirst: boolean }): JSX.Element {
  const [chosen, setChosen] = useState<boolean | null>(null)
  const isOpen = chosen ?? isOpenAtFirst
  const block = useRef<HTMLPreElement>(null)
  const [heading, text] = [capitalized(detail.heading), detail.lines.join('\n')]
  useLayoutEffect(() => {
    // The innermost call and the exception come last.
    if (isOpen) block.current!.scrollTop = block.current!.scrollHeight
  }, [isOpen, text])
  return (
    <div class="trace">
      <details open={isOpen} onToggle={(event) => setChosen(event.currentTarget.open)}>
        <summary>
          {heading}
          {detail.lines.length > 1 && <small> · {count(detail.lines.length)} lines</small>}
        </summary>
        <pre class="code" ref={block} tabIndex={0} aria-label={heading}>
          {text}
        </pre>
      </details>
      <CopyButton text={text} />
    </div>
  )
}
