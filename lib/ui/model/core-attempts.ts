/** The attempts on a run's timeline. Pure. */
import { DEFAULT_ROLE } from '../../record/index.ts'
import type { LaunchStatus, RunStatus } from '../../record/run-status.ts'
import type { Moment } from '../types.ts'

/** A run that only started and ended needs no timeline. Its findings are listed anyway. */
export const isEventful = (moments: readonly Moment[]): boolean =>
  moments.some(({ is }) => is !== 'begin' && is !== 'end' && is !== 'finding')

export interface Attempt extends LaunchStatus {
  /** Its failure, or else the next launch of its role or the end of the run. */
  until: number
  hasFailed: boolean
}

/** @param end The end of the run, or the time of its last status. */
export function attemptsOf(status: RunStatus, end: number): Attempt[] {
  const { startedAt, members, failed, roles = [{ role: DEFAULT_ROLE, ranks: status.ranks }] } = status
  const launches = status.launches ?? roles.map(({ role, ranks }) => ({ role, ranks, launch: 1, startedAt }))
  const memberOf = new Map(members.map((one) => [`${one.pid} ${one.host}`, one]))
  return launches.map((launch, index) => {
    const next = launches.slice(index + 1).find(({ role }) => role === launch.role)
    const limit = next?.startedAt ?? end
    // A launch outlives the failure of a pool worker, and that of a rank that was restarted alone.
    const failure = failed.findLast(
      ({ role = DEFAULT_ROLE, at, recovered, pid, host }) =>
        role === launch.role &&
        at >= launch.startedAt &&
        at <= limit &&
        (next !== undefined || !recovered) &&
        memberOf.get(`${pid} ${host}`)?.pool !== true,
    )
    const until = next === undefined ? limit : (failure?.at ?? limit)
    return { ...launch, until, hasFailed: failure !== undefined }
  })
}
