/** The role of a process, and whether it belongs to a pool. Pure. */
import { RankzeroError } from '../base/errors.ts'
import { ROLE_CHARS_MAX } from '../base/limits.ts'
import type { Owner } from './owner.ts'
import type { Env, Identity } from './types.ts'

export const isRoleName = (name: unknown): name is string =>
  typeof name === 'string' && name.length <= ROLE_CHARS_MAX && /^[A-Za-z0-9][\w.-]*$/.test(name)

/**
 * Whether `rank` is 'auto'.
 * @throws RankzeroError USAGE if it comes with a world size or a local rank.
 */
export function isPool(given: { rank?: unknown; worldSize?: unknown; localRank?: unknown }): boolean {
  if (given.rank !== 'auto') return false
  if (given.worldSize !== undefined || given.localRank !== undefined) {
    throw new RankzeroError(
      'USAGE',
      "init({ rank: 'auto' }) cannot be combined with worldSize or localRank",
      'A pool has no fixed size. Omit them, or pass an integer rank.',
    )
  }
  return true
}

/**
 * The argument, else RANKZERO_ROLE, else the parent's role.
 * @throws RankzeroError USAGE for an invalid name.
 */
export function roleOf(given: unknown, env: Env, owner: Owner | null): string | undefined {
  const role = given ?? (env.RANKZERO_ROLE || owner?.role)
  if (role === undefined || isRoleName(role)) return role
  const place = role === given ? 'init({ role })' : 'RANKZERO_ROLE'
  throw new RankzeroError(
    'USAGE',
    `${place} is '${String(role).slice(0, 200)}': not a valid role name`,
    `Use up to ${ROLE_CHARS_MAX} letters, digits, '_', '.' and '-', starting with a letter or digit.`,
  )
}

/** Whether a child is a member of its parent's run in its own right, whatever rank it inherited. */
export const isSeparateFrom = (owner: Owner, identity: Identity): boolean =>
  identity.pool === true || identity.role !== owner.role
