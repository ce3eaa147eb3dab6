/**
 * Which processes of a restarted container are gone, where no lock can be tested. Pure.
 *
 * Their journals have stayed in shared memory, and their PIDs mean nothing in the new PID namespace. But a
 * later job is admitted to a run only once the job before it has left.
 */
import type { Origin } from '../record/index.ts'

/** The same for a supervisor and all that runs below it, or else for a process and its children. */
const familyOf = ({ role, pid, procStart, bootId, pidns, launch, parent, instance }: Origin): string =>
  `${pidns} ${role === 'supervisor' ? `${pid}:${procStart}:${bootId}` : (launch ?? parent ?? instance)}`

const isOnlySupervisor = ({ role, guest, supervisors = 1 }: Origin): boolean =>
  role === 'supervisor' && !guest && supervisors === 1

const holdsRank = ({ role, pool, shared }: Origin): boolean => role === 'worker' && !pool && !shared

function succeeds(later: Origin, earlier: Origin): boolean {
  if (later.jobRole !== earlier.jobRole || later.startedAt <= earlier.startedAt) return false
  if (isOnlySupervisor(later)) return isOnlySupervisor(earlier) && later.meeting === earlier.meeting
  const isLaterJob = (later.follows?.jobs ?? 0) > (earlier.follows?.jobs ?? 0)
  return isLaterJob && holdsRank(later) && holdsRank(earlier) && later.rank === earlier.rank
}

/**
 * Whether a later job has taken the place of this process, or of another one of its family.
 *
 * @param all The processes of the run that have journals on this node.
 */
export function isReplaced(origin: Origin, all: readonly Origin[]): boolean {
  const family = familyOf(origin)
  const others = all.filter(({ pidns }) => pidns !== origin.pidns)
  return all.some((one) => familyOf(one) === family && others.some((later) => succeeds(later, one)))
}
