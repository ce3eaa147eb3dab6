/** Launches and rewinds as `status` shows them. Pure. */
import { greatest } from '../../base/extremes.ts'
import type { RewindStatus } from '../../record/run-status.ts'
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

/** For each role, oldest first. */
export const ownLaunchesOf = ({ launches }: Timeline): Launch[][] =>
  [...launches.byRole.values()].map((all) => all.filter(isOwn))

/** Absent while no role has called `resume()`. */
export function rewindViews(timeline: Timeline): { rewinds?: RewindStatus[] } {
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
  return rewinds.length > 0 ? { rewinds } : {}
}
