/** How each launch has ended, as far as its own processes tell. Pure. */
import type { MemberEnd, Seen } from '../../session/core-ends.ts'
import { finalStatus, type FinalStatus } from '../../session/core-status.ts'
import { rankOf, type Launch } from '../model.ts'
import { memberEnd, memberView } from '../views.ts'
import { isAccepted } from './members.ts'

/** Omits the launches that have a live process. It unpacks archived ones. */
export function endingsOf(launches: readonly Launch[], seen: readonly Seen[]): Map<Launch, FinalStatus> {
  const exits = Map.groupBy(seen, ({ host, event }) => ('pid' in event ? `${host} ${event.pid}` : ''))
  const endings = new Map<Launch, FinalStatus>()
  for (const launch of launches) {
    const own = launch.members.filter((one) => isAccepted(one) && !one.isChild)
    if (own.length === 0 || own.some(({ hasEnded }) => !hasEnded)) continue
    // Only the ranks that have logged are judged, so they are numbered without gaps.
    const ranks = new Map([...new Set(own.map(rankOf))].map((rank, at) => [rank, at]))
    const members = own.map((one) => ({ ...memberEnd(memberView(one)), rank: ranks.get(rankOf(one)) ?? 0 }))
    // A restarted container repeats its PIDs.
    const exitOf = ({ host, pid, startedAt = 0 }: MemberEnd): Seen[] =>
      exits
        .get(`${host} ${pid}`)
        ?.filter(({ at }) => at >= startedAt)
        .slice(0, 1) ?? []
    endings.set(launch, finalStatus({ worldSize: ranks.size, members, seen: members.flatMap(exitOf) }).status)
  }
  return endings
}
