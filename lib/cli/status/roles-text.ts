/** How `rankzero status`, `runs` and `audit` show roles. Runs with only the default role show none. */
import { count, plural } from '../../base/terminal.ts'
import { DEFAULT_ROLE } from '../../record/index.ts'
import type { RoleStatus } from '../../record/run-status.ts'

/** One line per role, such as `trainer: 2 of 2, 2 live (main)`. */
export const roleFields = (roles: readonly RoleStatus[]): [string, string][] =>
  roles.map((one, at) => {
    const parts = [
      ...(one.ranks > 0 ? [`${one.joined} of ${one.ranks}`] : []),
      ...(one.pool > 0 ? [plural(one.pool, 'pool worker')] : []),
      one.live > 0 ? `${count(one.live)} live` : (one.status ?? 'ended'),
    ]
    const isMarked = one.main && roles.some(({ main }) => !main)
    return [at === 0 ? 'ranks' : '', `${one.role}: ${parts.join(', ')}${isMarked ? ' (main)' : ''}`]
  })

/** For one cell: `trainer 2, rollout 3`. */
export const roleSizes = (roles: readonly RoleStatus[]): string =>
  roles.map(({ role, ranks, pool }) => `${role} ${count(ranks + pool)}`).join(', ')

/** The head and cell of a `role` column; both are empty if all items have the default role. */
export function roleColumn(items: readonly { role?: string }[]): {
  head: string[]
  cell: (item: { role?: string }) => string[]
} {
  const isShown = items.some(({ role = DEFAULT_ROLE }) => role !== DEFAULT_ROLE)
  return { head: isShown ? ['role'] : [], cell: ({ role = DEFAULT_ROLE }) => (isShown ? [role] : []) }
}
