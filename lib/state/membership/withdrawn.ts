/** The jobs that have opened a run, but have no part in it. Pure. */
import type { Finding } from '../../record/diagnosis.ts'
import { DEFAULT_ROLE } from '../../record/index.ts'
import type { State } from '../index.ts'
import type { Member } from '../model.ts'
import { roleOf } from './roles.ts'

type Facts = Pick<State, 'roster' | 'events'>

/** Their supervisors. */
export const withdrawnIn = ({ roster, events }: Facts): Member[] =>
  events.flatMap(({ instance, event }) => {
    const supervisor = event['type'] === 'withdrawn' ? roster.get(instance) : undefined
    return supervisor === undefined || (event['unlessJoined'] && hasRanks(supervisor, roster))
      ? []
      : supervisor
  })

/** The jobs of a run can share a rendezvous ID, so only the processes between two of its ends count. */
function hasRanks(supervisor: Member, { ends, recent }: Facts['roster']): boolean {
  const from = ends.findLast(({ members }) => members <= supervisor.index)?.members ?? 0
  const to = ends.find(({ members }) => members > supervisor.index)?.members ?? Infinity
  const { meeting } = supervisor.unpack().origin
  return recent.some(
    (one) =>
      one.index >= from && one.index < to && one.rank !== null && one.unpack().origin.meeting === meeting,
  )
}

/** Without those about such a job. Its processes are diagnosed before it is known that none will join. */
export function ownFindings(state: Facts & Pick<State, 'findings'>): readonly Finding[] {
  const { roster, findings } = state
  const periods = withdrawnIn(state).map((supervisor) => {
    const role = roleOf(supervisor.unpack().origin)
    const isNext = (one: Member): boolean =>
      one.index > supervisor.index &&
      one.unpack().origin.role !== 'agent' &&
      roleOf(one.unpack().origin) === role
    const end = roster.ends.find(({ members }) => members > supervisor.index)?.members ?? Infinity
    const next = roster.recent.find((one) => one.index >= end && isNext(one))
    return { role, from: supervisor.started, to: next?.started ?? Infinity }
  })
  return findings
    .list()
    .filter(
      ({ role = DEFAULT_ROLE, at }) =>
        !periods.some((one) => one.role === role && at >= one.from && at < one.to),
    )
}
