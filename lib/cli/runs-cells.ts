/** The cells that both tables of `rankzero runs` have. Pure. */
import { printable } from '../base/printable.ts'
import { brief, count } from '../base/terminal.ts'
import type { RunSummary } from '../reader/run-summary.ts'
import { short } from './status/health-text.ts'
import { roleSizes } from './status/roles-text.ts'

export type Cells = (string | null)[]

const VALUE_CHARS_MAX = 24

export const stateCell = ({ status, state, archived }: RunSummary): string =>
  `${status ?? state}${archived ? ', archived' : ''}`

export const ranksCell = ({ roles, ranks }: RunSummary): string | null =>
  roles !== undefined ? roleSizes(roles) : ranks === 0 ? null : count(ranks)

/** The key of a run without a name stands in the name's place. */
export const keyCell = ({ name, key = null }: RunSummary): string | null =>
  name === '' || name === key ? null : key

export function userCellOf(runs: readonly RunSummary[]): (run: RunSummary) => string | null {
  const areSeveral = new Set(runs.flatMap(({ user }) => user ?? [])).size > 1
  return ({ user = null }) => (areSeveral ? user : null)
}

export function valueCell(value: unknown): string | null {
  if (value === undefined) return null
  if (typeof value !== 'number') return printable(short(value, VALUE_CHARS_MAX))
  return Number.isFinite(value) && !Number.isInteger(value) ? brief(value) : String(value)
}
