/** Reduces the numbers that ranks have assigned to a key of the summary, like logged ones. Pure. */
import { DEFAULT_ROLE, jsonNumber } from '../../record/index.ts'
import type { ParamStatus } from '../../record/run-status.ts'
import type { Metrics } from '../metrics.ts'
import { rankOf, type Member } from '../model.ts'
import { reductionOf, valueOf } from '../rows/mesh.ts'
import { newSample, reduce, type View } from '../rows/reduce.ts'
import { isObject, voteOf, type Said } from './params.ts'

interface Held {
  member: Member
  value: unknown
}

type Voted = Pick<ParamStatus, 'value' | 'divergence' | 'reduce'>

/** @param entry The vote on `said`, whose values are replaced for each role. */
export function reducedEntry(entry: ParamStatus, said: readonly Said[], metrics: Metrics): ParamStatus {
  const ofRole = <One extends Voted>(voted: One, role: string): One => {
    const own = said.filter(({ member }) => rankOf(member).role.name === role)
    const texts = new Set(own.map(({ json }) => json))
    const values = new Map([...texts].map((json) => [json, JSON.parse(json) as unknown]))
    const held = own
      .map(({ member, json }) => ({ member, value: values.get(json) }))
      .sort((a, b) => rankOf(a.member).rank - rankOf(b.member).rank)
    const viewOf = (name: string): View => metrics.definedViewOf(name, role) ?? 'mean'
    const value = reduced(entry.key, held, viewOf)
    const isVote = !hasNumber(value) || (texts.size === 1 && texts.has(JSON.stringify(value)))
    return { ...voted, value, ...(!isVote && { reduce: reductionOf(viewOf(entry.key), undefined) }) }
  }
  const otherRoles = entry.otherRoles?.map((one) => ofRole(one, one.role))
  return { ...ofRole(entry, entry.role ?? DEFAULT_ROLE), ...(otherRoles && { otherRoles }) }
}

/** JSON has no NaN or infinity, so clients write their names. */
const isNumber = (value: unknown): boolean =>
  typeof value === 'number' || value === 'NaN' || value === 'Infinity' || value === '-Infinity'

const hasNumber = (value: unknown): boolean =>
  isObject(value) ? Object.values(value).some(hasNumber) : isNumber(value)

/** Null is a placeholder beside numbers. Fields of dicts are named as `log()` flattens them. */
function reduced(name: string, all: readonly Held[], viewOf: (name: string) => View): unknown {
  const given = all.filter(({ value }) => value !== null)
  const numbers = given.filter(({ value }) => isNumber(value))
  if (numbers.length > 0 && 2 * numbers.length >= given.length) return reducedNumber(numbers, viewOf(name))
  if (!given.some(({ value }) => hasNumber(value)) || !given.every(({ value }) => isObject(value))) {
    const texts = new Map(
      [...new Set(all.map(({ value }) => value))].map((one) => [one, JSON.stringify(one)]),
    )
    return voteOf(
      name,
      all.map(({ member, value }) => ({ member, json: texts.get(value) ?? 'null' })),
    ).value
  }
  const fields = given.flatMap(({ member, value: dict }) =>
    Object.entries(dict as Record<string, unknown>).map(([field, value]) => ({ field, member, value })),
  )
  return Object.fromEntries(
    [...Map.groupBy(fields, ({ field }) => field)].map(([field, held]) => [
      field,
      reduced(`${name}/${field}`, held, viewOf),
    ]),
  )
}

function reducedNumber(all: readonly Held[], view: View): number | string | null {
  const sample = { ...newSample(all.length), n: all.length, holders: all.map(({ member }) => member) }
  sample.ranks.set(all.map(({ member }) => rankOf(member).rank))
  sample.values.set(all.map(({ value }) => Number(value)))
  sample.weights.fill(NaN)
  const value = valueOf(sample, reduce(sample), view)
  return value === null ? null : jsonNumber(value)
}
