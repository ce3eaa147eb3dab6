/** What a resumed job needs to know to match its stages with their runs. Pure. */
import { greatest } from '../base/extremes.ts'
import type { Bodies } from '../record/index.ts'
import type { RunStatus } from '../record/run-status.ts'
import type { State } from './index.ts'
import { isInherited } from './membership/members.ts'
import type { Member } from './model.ts'
import { memberView } from './views.ts'

/** Enough for the ranks of a few attempts or programs on one node. */
const MEMBERS_MAX = 64

export function stageOf(state: State): Pick<RunStatus, 'stage'> {
  const ranks = state.roster.recent.slice(-MEMBERS_MAX).flatMap((member) => {
    const { of, label } = (member.unpack().open as Bodies['open'] | null)?.stage ?? {}
    return typeof of === 'string' && typeof label === 'string' && !isInherited(member)
      ? [{ member, of, label }]
      : []
  })
  const last = ranks.at(-1)
  if (last === undefined) return {}
  const labels = [...new Set(ranks.map(({ label }) => label))]
  const launch = ranks.map(({ member }) => member).filter((one) => one.launch === last.member.launch)
  const hasProject = state.roster.recent.flatMap((one) => {
    const open = one.launch === last.member.launch ? (one.unpack().open as Bodies['open'] | null) : null
    return open === null || open.source === 'child' ? [] : open.project !== undefined
  })
  return {
    stage: {
      of: last.of,
      labels,
      ...(isOutlived(state, launch) && { outlived: true }),
      ...(new Set(hasProject).size > 1 && { leavesProject: true }),
    },
  }
}

function isOutlived({ events }: State, launch: readonly Member[]): boolean {
  const ranks = launch.map((member) => memberView(member))
  if (!ranks.every(({ end }) => (end as Bodies['end'] | null)?.exit === 0)) return false
  const endedAt = greatest(ranks.map(({ lastTime }) => lastTime ?? 0))
  const start = events.findLastIndex(({ event, time }) => event['type'] === 'started' && time <= endedAt)
  // Ranks that stop on a signal may save a checkpoint and exit with 0, long before their training is done.
  const isExplained = events
    .slice(start)
    .some(({ event: { type, exit }, time }) =>
      type === 'signal' ? time <= endedAt : type === 'command-exit' && exit === 0,
    )
  return start >= 0 && !isExplained
}
