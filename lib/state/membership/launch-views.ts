/** Launches and rewinds as `status` shows them. Pure. */
import { greatest } from '../../base/extremes.ts'
import type { LaunchStatus, RewindStatus } from '../../record/run-status.ts'
import { LAUNCHES_SHOWN_MAX } from '../limits.ts'
import { isAccepted, isInherited, type Members } from './members.ts'
import type { Launch, Role } from '../model.ts'
import { worldSizeOf } from './roles.ts'
import type { Timeline } from '../rewinds/timeline.ts'

/** A fork also has the launches of its parent. */
const isOwn = ({ members }: Launch): boolean => !isInherited(members[0]!)

/** The largest world size among the launches of one role. */
export function largestWorldSizeOf(role: Role, { launches }: Timeline): number {
  return launches
    .of(role)
    .filter((launch) => isOwn(launch) && launch.members.some(isAccepted))
    .reduce((largest, { worldSize }) => Math.max(largest, worldSize), worldSizeOf(role))
}

/** The largest world size among the launches of the roles that created the run. */
export const largestWorldSize = (members: Members, timeline: Timeline): number =>
  greatest(
    members.mainRoles().map((role) => largestWorldSizeOf(role, timeline)),
    0,
  )

/** Each list is absent while it would tell nothing: no role was started twice, or called `resume()`. */
export function launchViews(timeline: Timeline): { launches?: LaunchStatus[]; rewinds?: RewindStatus[] } {
  const byRole = [...timeline.launches.byRole.values()].map((all) => all.filter(isOwn))
  const launches = byRole.every(({ length }) => length < 2)
    ? []
    : byRole
        .flat()
        .map(({ role, order, worldSize, members }) => ({
          role,
          launch: order + 1,
          ranks: worldSize,
          // Processes join in any order, and the earliest may have logged before the others started.
          startedAt: members.reduce((earliest, { started }) => Math.min(earliest, started), Infinity),
        }))
        .sort((a, b) => a.startedAt - b.startedAt)
        .slice(-LAUNCHES_SHOWN_MAX)
  const rewinds = [...timeline.rewinds.values()]
    .flat()
    .filter(({ resolved }) => resolved?.cut.isUndone !== true)
    // A state of another run changes nothing.
    .filter(({ rule, resolved }) => rule !== 'state' || resolved?.saver != null)
    .map(({ launch: { role, order, kind }, step, time, metrics, rule }) => ({
      role,
      launch: kind === 'pool' ? null : order + 1,
      step,
      time,
      ...(metrics && { metrics }),
      ...(rule === 'inferred' && { inferred: true as const }),
    }))
    .sort((a, b) => a.time - b.time)
    .slice(-LAUNCHES_SHOWN_MAX)
  return { ...(launches.length > 0 && { launches }), ...(rewinds.length > 0 && { rewinds }) }
}
