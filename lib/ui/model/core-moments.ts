/** The events of a run's timeline. Pure. */
import type { Finding } from '../../record/diagnosis.ts'
import { failureSummary, signalText } from '../../record/failure-text.ts'
import { findingSummary, isOffChart } from '../../record/finding-text.ts'
import { DEFAULT_ROLE } from '../../record/index.ts'
import { ranksText } from '../../record/rank-text.ts'
import { rolePrefix } from '../../record/role-names.ts'
import type { Failure, LaunchStatus, MemberStatus, RunStatus } from '../../record/run-status.ts'
import type { LoggedStep, Moment } from '../types.ts'

/** Ranks that begin within so many ms of each other, or within this part of the run, are one moment. */
const [TOGETHER_MS, TOGETHER_PART] = [2000, 0.05]
/** Failures of one launch within this time (ms) are one event: torchrun kills the other ranks after 30 s. */
const FAILED_TOGETHER_MS = 35_000

/** `starts`: when each instance started, in ms since the epoch. */
export function momentsOf(status: RunStatus, starts: ReadonlyMap<string, number>): Moment[] {
  const moments = [...startsOf(status, starts), ...failuresOf(status)]
  for (const { role, launch, step, time, metrics } of status.rewinds ?? []) {
    // Scripts call resume(step=0) when they find no checkpoint.
    if (step <= 0 && launch === 1) continue
    const only = metrics === undefined ? '' : ` (${metrics.join(', ')})`
    const text = `${rolePrefix(role)}rewound to step ${step.toLocaleString('en-US')}${only}`
    moments.push({ at: time, is: 'rewind', text, logged: { step, role, at: time } })
  }
  for (const finding of status.findings ?? []) {
    const { kind, at } = finding
    if (kind === 'alert' || (kind === 'crash' && status.failed.some(({ rank }) => rank >= 0))) continue
    const [text, logged] = [findingSummary(finding), loggedStepOf(finding)]
    moments.push({ at, is: kind === 'crash' ? 'bad' : 'finding', text, logged })
  }
  const { stopped, endedAt } = status
  if (stopped !== undefined) moments.push({ at: stopped.at, is: 'odd', text: signalText(stopped) })
  if (endedAt !== null) moments.push({ at: endedAt, is: 'end', text: `run ended: ${status.status}` })
  return moments.sort((a, b) => a.at - b.at)
}

const lastStepOf = ({ lastStep: step, role = DEFAULT_ROLE, at }: Failure): LoggedStep | undefined =>
  step === null ? undefined : { step, role, at }

/** Undefined unless the step is a stored one. The probes of earlier releases did not say what they count. */
export function loggedStepOf(finding: Finding): LoggedStep | undefined {
  const { id, kind, step, role = DEFAULT_ROLE, at, failure } = finding
  if (step === null || isOffChart(finding)) return undefined
  if (failure?.lastStep === step) return lastStepOf(failure)
  const isLogged = finding.stepCounter === 'logged' || kind === 'alert' || id.startsWith(`${kind}:logged:`)
  return isLogged ? { step, role, at } : undefined
}

const launchAt = ({ launches }: RunStatus, at: number, role = DEFAULT_ROLE): LaunchStatus | undefined =>
  launches?.findLast((one) => one.role === role && one.startedAt <= at)

function startsOf(status: RunStatus, starts: ReadonlyMap<string, number>): Moment[] {
  const begun = status.members.flatMap((member) => {
    const at = starts.get(member.instance)
    return at === undefined ? [] : [{ at, member }]
  }).sort((a, b) => a.at - b.at)
  const duration = (status.endedAt ?? status.updatedAt) - status.startedAt
  const together = Math.max(TOGETHER_MS, TOGETHER_PART * duration)
  const groups: { at: number; launch: number; isAgain: boolean; members: MemberStatus[] }[] = []
  for (const { at, member } of begun) {
    // A launch is dated by one of its ranks, and others may start a little earlier.
    const current = launchAt(status, at, member.role)
    const slack = Math.min(together, at - (current?.startedAt ?? at))
    const launch = launchAt(status, at + slack, member.role)?.launch ?? 1
    const isAgain = member.attempt > 1 || launch > 1
    const last = groups.findLast(({ members }) => members[0]!.role === member.role)
    if (last?.launch === launch && last.isAgain === isAgain && at - last.at < together) {
      last.members.push(member)
    } else groups.push({ at, launch, isAgain, members: [member] })
  }
  return groups.map(({ at, isAgain, members }) => {
    const ranks = [...new Set(members.map(({ rank }) => rank))].sort((a, b) => a - b)
    const who = `${rolePrefix(members[0]!.role)}${ranksText(ranks)}`
    return { at, is: isAgain ? 'again' : 'begin', text: `${who} ${isAgain ? 'restarted' : 'started'}` }
  })
}

function failuresOf(status: RunStatus): Moment[] {
  const groups: Failure[][] = []
  for (const failure of status.failed) {
    const { at, role } = failure
    const group = groups.findLast(([first]) => first!.role === role)
    const isSame = group !== undefined && at - group[0]!.at < FAILED_TOGETHER_MS
      && launchAt(status, at, role) === launchAt(status, group[0]!.at, role)
      && !group.some(({ rank }) => rank === failure.rank)
    if (isSame) group.push(failure)
    else groups.push([failure])
  }
  return groups.map(([first, ...rest]) => {
    const others = rest.map(({ rank }) => rank).filter((rank) => rank >= 0).sort((a, b) => a - b)
    const also = others.length === 0 ? '' : `; ${ranksText(others)} also failed`
    return { at: first!.at, is: 'bad', text: `${failureSummary(first!)}${also}`, logged: lastStepOf(first!) }
  })
}
