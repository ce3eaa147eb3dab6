/**
 * The roles of a run, their rank numbers, and which of them decide the run's status. Pure.
 *
 * A pool process (`rank="auto"`) gets a number that no other process of its role ever had, so its values
 * never replace those of another.
 */
import { least } from '../../base/extremes.ts'
import { DEFAULT_ROLE, type Origin } from '../../record/index.ts'
import { rolePrefix } from '../../record/role-names.ts'
import type { Rank, Role } from '../model.ts'

export const roleOf = ({ jobRole }: Pick<Origin, 'jobRole'>): string => jobRole ?? DEFAULT_ROLE

/** That of its newest fixed-rank process, since an elastic job may have grown or shrunk. 0 for a pool. */
export const worldSizeOf = ({ newest }: Role): number => newest?.unpack().origin.worldSize ?? 0

/** `{ role }` for JSON that names only roles other than the default one. */
export const roleField = (role: string): { role?: string } => (role === DEFAULT_ROLE ? {} : { role })

/** `rank 3`, or `rollout rank 3`. */
export const rankLabel = (role: string | undefined, rank: number | string): string =>
  `${rolePrefix(role)}rank ${rank}`

/** Of two roles that say something about the whole run, such as its name, the first one decides. */
export const comparePrecedence = (a: Role, b: Role): number =>
  a.generation - b.generation ||
  Number(a.newest === null) - Number(b.newest === null) ||
  compareRoles(a.name, b.name)

/** The default role first, then by name, so that no order depends on which role joined first. */
export function compareRoles(a = DEFAULT_ROLE, b = DEFAULT_ROLE): number {
  if (a === b) return 0
  return a === DEFAULT_ROLE || (b !== DEFAULT_ROLE && a < b) ? -1 : 1
}

export const compareRanks = (a: Rank, b: Rank): number =>
  compareRoles(a.role.name, b.role.name) || a.rank - b.rank

export const newRole = (name: string): Role => ({
  name,
  ranks: new Map(),
  newest: null,
  firstJoinAt: Infinity,
  nextPoolRank: 0,
  generation: Infinity,
  follows: null,
})

/**
 * The roles that created the run. One job can start several at once, so the order of joining must not matter.
 * `named`: the `--role` of the supervisor that created the run.
 */
export function mainRoles(roles: readonly Role[], named: string | null): Role[] {
  const chosen = roles.filter(({ name }) => name === named)
  if (chosen.length > 0) return chosen
  // The first job can fail before it logs anything, or leave all logging to processes that join by key.
  const first = least(roles.map(({ generation }) => generation))
  if (first > 0 && named !== null) return []
  const candidates = roles.filter(({ generation }) => generation === first)
  const fixed = candidates.filter(({ newest }) => newest !== null)
  const unnamed = fixed.filter(({ name }) => name === DEFAULT_ROLE)
  return unnamed.length > 0 ? unnamed : fixed.length > 0 ? fixed : candidates
}

/** Hands out pool ranks. It runs ahead of the roles by the `joined` notes that are not committed yet. */
export class PoolRanks {
  private readonly roles: ReadonlyMap<string, Role>
  private readonly next = new Map<string, number>()

  constructor(roles: ReadonlyMap<string, Role>) {
    this.roles = roles
  }

  /** What the `joined` note of this process says about its rank. */
  assign(origin: Origin): { rank?: number } {
    if (origin.role !== 'worker') return {}
    const role = roleOf(origin)
    const next = Math.max(this.next.get(role) ?? 0, this.roles.get(role)?.nextPoolRank ?? 0)
    const isAssigned = origin.pool === true && origin.shared !== true
    this.next.set(role, isAssigned ? next + 1 : Math.max(next, origin.pool === true ? 0 : origin.worldSize))
    return isAssigned ? { rank: next } : {}
  }
}
