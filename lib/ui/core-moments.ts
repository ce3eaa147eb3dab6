/** When something happened to the ranks of a run: what the strip above its charts shows. Pure. */
import { whoFailed, whoStopped } from '../launch/core-outcome.ts'
import { rolePrefix } from '../record/role-names.ts'
import type { MemberStatus, RunStatus } from '../record/run-status.ts'
import { rankText } from '../state/params.ts'
import type { Moment } from './types.ts'

/** Ranks that begin within so many ms of each other, or within this part of the run, are one moment. */
const [TOGETHER_MS, TOGETHER_PART] = [2000, 0.05]

/** `starts`: when each instance started, in ms since the epoch. */
export function momentsOf(status: RunStatus, starts: ReadonlyMap<string, number>): Moment[] {
  const begun = status.members.flatMap((member) => {
    const at = starts.get(member.instance)
    return at === undefined ? [] : [{ at, member }]
  }).sort((a, b) => a.at - b.at)
  const duration = (status.endedAt ?? status.updatedAt) - status.startedAt
  const together = Math.max(TOGETHER_MS, TOGETHER_PART * duration)
  const groups: { at: number; members: MemberStatus[] }[] = []
  for (const { at, member } of begun) {
    const last = groups.findLast(({ members }) => members[0]!.role === member.role)
    const isSame = last !== undefined && at - last.at < together
      && (last.members[0]!.attempt > 1) === (member.attempt > 1)
    if (isSame) last.members.push(member)
    else groups.push({ at, members: [member] })
  }
  const moments = groups.map(({ at, members }): Moment => {
    const ranks = [...new Set(members.map(({ rank }) => rank))].sort((a, b) => a - b)
    const who = `${rolePrefix(members[0]!.role)}rank${ranks.length > 1 ? 's' : ''} ${rankText(ranks)}`
    const isAgain = members[0]!.attempt > 1
    return { at, is: isAgain ? 'again' : 'begin', text: `${who} ${isAgain ? 'restarted' : 'started'}` }
  })
  for (const failure of status.failed) moments.push({ at: failure.at, is: 'bad', text: whoFailed(failure) })
  const { stopped, endedAt } = status
  if (stopped !== undefined) moments.push({ at: stopped.at, is: 'odd', text: whoStopped(stopped) })
  if (endedAt !== null) moments.push({ at: endedAt, is: 'end', text: `run ended: ${status.status}` })
  return moments.sort((a, b) => a.at - b.at)
}
