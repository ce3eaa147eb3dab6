/** A run in one sentence: the worst that is known of it, in the words of `rankzero status`. */
import { greatest } from '../base/extremes.ts'
import { count, duration, plural } from '../base/terminal.ts'
import type { Finding } from '../record/diagnosis.ts'
import { failureSummary, signalText } from '../record/failure-text.ts'
import { findingSummary } from '../record/finding-text.ts'
import { byUrgency, lastFailures, sequelOf } from '../record/findings.ts'
import { changesTraining, changeText } from '../record/launch-history.ts'
import { ranksOfAllRoles } from '../record/role-names.ts'
import type { LaunchStatus } from '../record/run-status.ts'
import type { Restart, RunOutline, Verdict } from './core-outline.ts'
import { healthLines, withoutFindings } from './health-lines.ts'
import type { ShownStatus } from './live-status.ts'
import { durationAt } from '../record/duration.ts'
import { stopText } from '../record/stop.ts'

const OVER: Readonly<Record<string, string>> = {
  interrupted: 'the run was interrupted',
  silent: 'the run has stopped reporting its status',
}

export function outlineOf(status: ShownStatus, now: number): RunOutline {
  const restarts = (status.launches ?? []).filter(({ launch }) => launch > 1)
  // Scripts call resume(step=0) when they find no checkpoint.
  const rewinds = (status.rewinds ?? [])
    .filter(({ step, launch }) => step > 0 || launch !== 1)
    .map(({ role, time: at, step, metrics }) => ({ role, at, step, metrics }))
  return {
    verdict: verdictOf(status, now),
    ...(restarts.length > 0 && { restarts: restarts.map(restartOf) }),
    ...(rewinds.length > 0 && { rewinds }),
  }
}

/** A chart's tooltip has room for this many. */
const CHANGES_NAMED = 3

function restartOf({ role, startedAt: at, changes = [] }: LaunchStatus): Restart {
  const all = changes.filter(changesTraining)
  const more = all.length > CHANGES_NAMED ? [`${count(all.length - CHANGES_NAMED)} more`] : []
  const changed = [...all.slice(0, CHANGES_NAMED).map(changeText), ...more].join(', ')
  return { role, at, ...(changed !== '' && { changed }) }
}

export function verdictOf(status: ShownStatus, now: number): Verdict {
  const { state, failed, stopped, reason, fault, damages = [], remedy } = status
  const open = openFindings(status)
  // Ranks that time out or are killed in a hang are not its cause.
  const hung = open.find(({ kind }) => kind === 'hang')
  if (hung !== undefined && !(state in OVER)) return verdictOfFinding(hung)
  const failures = failed.filter(({ recovered, tolerated }) => !recovered && tolerated !== true)
  const [failure] = lastFailures(status)
  const crash = status.findings?.findLast((one) => one.kind === 'crash' && sequelOf(one, status) === '')
  if (failure !== undefined && crash?.ranks.length === 0) return verdictOfFinding(crash)
  if (failure !== undefined)
    return { is: 'bad', text: failureSummary(failure), ...(failure.rank >= 0 && { rank: failure.rank }) }
  if (status.requestedStop) return { is: 'odd', text: `stopped ${stopText(status.requestedStop)}` }
  if (stopped !== undefined) return { is: 'odd', text: signalText(stopped) }
  const trouble = [reason, fault, ...damages, status.incomplete ?? null].find((one) => one !== null)
  if (trouble !== undefined && trouble !== null) return { is: 'bad', text: trouble }
  if (state in OVER) return { is: 'bad', text: [OVER[state], remedy].filter(Boolean).join('; ') }
  if (open[0] !== undefined) return verdictOfFinding(open[0])
  const [worst] = healthLines(status)
  if (worst !== undefined) {
    const { hang, missing, firstNaN } = withoutFindings(status.health, status.findings)
    const first = hang !== null || missing !== null ? undefined : firstNaN[0]
    return {
      is: hang === null ? 'odd' : 'bad',
      text: worst,
      ...(first !== undefined && !('originUnknown' in first) && { rank: first.rank }),
    }
  }
  if (status.missingAssets !== undefined) return { is: 'odd', text: status.missingAssets }
  if (status.startedAt === 0) return { is: 'good', text: 'the run is starting' }
  // The number of ranks is unknown until one of them calls init().
  const size = ranksOfAllRoles(status)
  const ranks = size === 0 ? '' : plural(size, 'rank')
  const good = (...parts: string[]): Verdict => ({ is: 'good', text: parts.filter(Boolean).join(', ') })
  if (status.endedAt !== null) {
    const took = duration(durationAt(status, status.endedAt))
    return good(ranks, `${status.status ?? 'ended'} after ${took}`)
  }
  // Processes of earlier launches may have come further, to steps that were abandoned.
  const live = status.members.filter((member) => member.state === 'live')
  const current = live.length > 0 ? live : status.members
  const step = greatest(
    current.map(({ lastStep }) => lastStep ?? -1),
    -1,
  )
  const at = step < 0 ? '' : ` at step ${count(step)}`
  const again = failures.length > 0 ? 'restarted after a failure' : ''
  const running = good(`${ranks}${at}`.trim(), `running for ${duration(durationAt(status, now))}`, again)
  return step < 0 ? running : { ...running, step }
}

/** The most urgent first. A crash is judged by its failure, and an alert says nothing about health. */
function openFindings(status: ShownStatus): Finding[] {
  const ignored = status.status === 'finished' ? ['crash', 'alert', 'hang'] : ['crash', 'alert']
  return byUrgency(status.findings).filter(
    (one) => one.resolvedAt === undefined && !ignored.includes(one.kind) && sequelOf(one, status) === '',
  )
}

function verdictOfFinding(finding: Finding): Verdict {
  const { level, ranks } = finding
  const text = findingSummary(finding)
  return { is: level === 'error' ? 'bad' : 'odd', text, ...(ranks.length === 1 && { rank: ranks[0]! }) }
}
