/** How roles appear in messages, and in places that identify a metric by its name alone. */
import { DEFAULT_ROLE } from './index.ts'
import type { MemberStatus, RunStatus } from './run-status.ts'

/** What goes before `rank 3`: the role and a space, or nothing for the default role. */
export const rolePrefix = (role: string | undefined): string =>
  role === undefined || role === DEFAULT_ROLE ? '' : `${role} `

/** `RunStatus.ranks` is the world size of one role. */
export const ranksOfAllRoles = ({ ranks, roles }: Pick<RunStatus, 'ranks' | 'roles'>): number =>
  roles?.reduce((sum, role) => sum + role.ranks, 0) || ranks

/** The first role that uses a name keeps it; for later roles it becomes `<metric>/role/<role>`. */
export function uniqueNames(metrics: readonly { metric: string; role?: string }[]): string[] {
  const taken = new Set<string>()
  return metrics.map(({ metric, role = DEFAULT_ROLE }) => {
    const name = taken.has(metric) ? `${metric}/role/${role}` : metric
    taken.add(metric)
    return name
  })
}

/** The declared x axis of each metric, as `uniqueNames` calls it. Undefined unless its own role logs it. */
export function uniqueAxisNames(
  metrics: readonly { metric: string; role?: string; stepMetric?: string }[],
): (string | undefined)[] {
  const names = uniqueNames(metrics)
  const roles = new Map(metrics.map(({ role = DEFAULT_ROLE }, at) => [names[at]!, role]))
  return metrics.map(({ stepMetric, role = DEFAULT_ROLE }) => {
    if (stepMetric === undefined) return undefined
    return [stepMetric, `${stepMetric}/role/${role}`].find((name) => roles.get(name) === role)
  })
}

export const CONFLICT_FIX =
  'Give each torchrun job a unique --rdzv-id. Within one job, give each group of processes its own role, ' +
  'as in init(role="rollout"), or use rank="auto" for a pool'

/** The warning about processes whose points are rejected because another one holds their rank. */
export function conflictWarning(members: readonly MemberStatus[] = []): string[] {
  // A conflict that a later attempt has replaced was reported by an earlier job.
  const newest = new Map(
    members.toSorted((a, b) => a.attempt - b.attempt).map((one) => [`${one.role} ${one.rank}`, one]),
  )
  const rivals = [...newest.values()].filter(({ state }) => state === 'rank-conflict')
  if (rivals.length === 0) return []
  const more = rivals.length === 1 ? '' : ` (${rivals.length} ranks are affected)`
  const { role, rank } = rivals[0]!
  return [
    `rank conflict: two live processes log as ${rolePrefix(role)}rank ${rank}, so ` +
      `the points of the later one are excluded from the rows${more}. ${CONFLICT_FIX}`,
  ]
}
