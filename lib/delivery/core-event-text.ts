/** The fields that make a webhook's body a Slack message. Pure. */
import { printable } from '../base/printable.ts'
import { findingLine, shorten } from '../record/finding-text.ts'
import { rolePrefix } from '../record/role-names.ts'
import type { RunEvent } from '../record/run-event.ts'
import { EVENT_NAME_CHARS_MAX } from './limits.ts'

type Message = Required<Pick<RunEvent, 'text' | 'mrkdwn' | 'parse'>>
type Described = Omit<RunEvent, 'id' | 'n' | 'at'>

/** Slack reads `<…>` as a mention or a link. The other two fields turn off markup and automatic links. */
export function slackFields(event: Described): Message {
  const { project, name, run } = event
  const title = shorten([project, name].filter((part) => part !== '').join('/'), EVENT_NAME_CHARS_MAX)
  const text = printable(`${title}${name === run ? '' : ` (${run})`}: ${whatHappened(event)}`)
    .replaceAll('&', '&amp;')
    .replaceAll('<', '&lt;')
    .replaceAll('>', '&gt;')
  return { text, mrkdwn: false, parse: 'none' }
}

function whatHappened({ finding, failure, stalled, status, host }: Described): string {
  if (finding !== undefined) return findingLine(finding)
  if (failure !== undefined) {
    const { role, rank, signal, exit } = failure
    const how = signal === null ? (exit === null ? '' : ` with exit status ${exit}`) : ` with ${signal}`
    return `${rank < 0 ? 'the command' : `${rolePrefix(role)}rank ${rank}`} on ${failure.host} failed${how}`
  }
  if (stalled !== undefined) return `no progress since step ${stalled.sinceStep}`
  return status === undefined ? `started on ${host}` : `ended with status ${status}`
}
