/**
 * Params of all ranks, collapsed: one value per key, and who disagrees. Pure.
 *
 * In: `params` bodies and the config of `open` records. Out: a view. Equal values are kept once, whatever the
 * number of ranks; the newest life of a rank speaks for it, so the order of arrival does not matter.
 */
import { rankRanges } from '../../record/rank-text.ts'
import type { ParamStatus } from '../../record/run-status.ts'
import { precedes } from '../membership/launches.ts'
import { isOlder, type Launch, type Member, type Rank, type Role } from '../model.ts'
import { comparePrecedence, roleField } from '../membership/roles.ts'

interface Param {
  /** Distinct values as JSON, and the id of each spelling of them. */
  values: string[]
  ids: Map<string, number>
  said: Map<Rank, { id: number; member: Member }>
}

type IsSection = (path: string) => boolean

export class Params {
  private readonly byKey = new Map<string, Param>()

  /** `isSection`: whether the object at a path, such as `a|b`, adds to the rank's earlier one. */
  set(member: Member, params: unknown, isSection: IsSection | null = null): void {
    const { rank } = member
    if (rank === null || typeof params !== 'object' || params === null) return
    for (const [key, value] of Object.entries(params)) {
      let param = this.byKey.get(key)
      if (param === undefined) this.byKey.set(key, param = { values: [], ids: new Map(), said: new Map() })
      const said = param.said.get(rank)
      if (said !== undefined && isOlder(member, said.member)) continue
      const earlier = isSection && said && isObject(value) && param.values[said.id]
      const whole: unknown =
        isSection && earlier ? added(JSON.parse(earlier), value, key, isSection) : value
      param.said.set(rank, { id: idOf(param, JSON.stringify(whole) ?? 'null'), member })
    }
  }

  /** Ranks are compared within their role. The value shown is that of a `main` role, if one has the key. */
  view(main: readonly Role[] = []): ParamStatus[] {
    return [...this.byKey].map(([key, param]) => viewOf(key, param, main))
      .sort((a, b) => (a.key < b.key ? -1 : 1))
  }
}

const isObject = (value: unknown): value is object =>
  typeof value === 'object' && value !== null && !Array.isArray(value)

function added(earlier: unknown, later: unknown, path: string, isSection: IsSection): unknown {
  if (!isObject(earlier) || !isObject(later) || !isSection(path)) return later
  const fields = new Map<string, unknown>(Object.entries(earlier))
  for (const [name, value] of Object.entries(later)) {
    fields.set(name, added(fields.get(name), value, `${path}|${name}`, isSection))
  }
  return Object.fromEntries(fields)
}

/** Objects that differ only in the order of their keys are one value. */
function idOf(param: Param, json: string): number {
  const seen = param.ids.get(json)
  if (seen !== undefined && param.values[seen] === json) return seen
  const canonical = json.includes('{') ? JSON.stringify(JSON.parse(json), withSortedKeys) : json
  const id = param.ids.get(canonical) ?? param.values.length
  // The smallest text is shown, so that it does not depend on which rank came first.
  if (id === param.values.length || json < param.values[id]!) param.values[id] = json
  param.ids.set(canonical, id).set(json, id)
  return id
}

function withSortedKeys(_: string, value: unknown): unknown {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return value
  return Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)))
}

function viewOf(key: string, param: Param, main: readonly Role[]): ParamStatus {
  const roles = new Map<Role, Map<number, number[]>>()
  const latest = latestLaunches(param)
  for (const [rank, { id, member }] of param.said) {
    if (member.state === 'rank-conflict') continue
    if (member.launch !== null && precedes(member.launch, latest.get(rank.role) ?? member.launch)) continue
    const ranks = roles.get(rank.role) ?? new Map<number, number[]>()
    roles.set(rank.role, ranks)
    const list = ranks.get(id)
    if (list === undefined) ranks.set(id, [rank.rank])
    else list.push(rank.rank)
  }
  const [first, ...rest] = [...roles]
    .sort(([a], [b]) => Number(main.includes(b)) - Number(main.includes(a)) || comparePrecedence(a, b))
  if (first === undefined) return { key, value: null }
  const agrees = (ranks: ReadonlyMap<number, number[]>): boolean =>
    ranks.size === 1 && first[1].has([...ranks.keys()][0]!)
  const otherRoles = rest.filter(([, ranks]) => !agrees(ranks))
    .map(([{ name }, ranks]) => ({ role: name, ...valueOf(param, ranks) }))
  return {
    key, ...valueOf(param, first[1]), ...roleField(first[0].name), ...otherRoles.length > 0 && { otherRoles },
  }
}

/** Per role, the last launch that set the key: ranks that only an earlier launch had must not outvote it. */
function latestLaunches({ said }: Param): Map<Role, Launch> {
  const latest = new Map<Role, Launch>()
  for (const [{ role }, { member: { launch } }] of said) {
    if (launch === null || launch.kind === 'pool') continue
    if (!latest.has(role) || precedes(latest.get(role)!, launch)) latest.set(role, launch)
  }
  return latest
}

/** `ranks`: of one role, by the id of their value. */
function valueOf(
  param: Param, ranks: ReadonlyMap<number, number[]>,
): Pick<ParamStatus, 'value' | 'divergence'> {
  const values = [...ranks].map(([id, list]) => (
    { value: param.values[id]!, ranks: list.sort((a, b) => a - b) }))
  values.sort((a, b) => b.ranks.length - a.ranks.length || a.ranks[0]! - b.ranks[0]!)
  const said = values.map(({ value, ranks: list }) => (
    { value: JSON.parse(value) as unknown, ranks: rankText(list) }))
  const value = said[0]?.value ?? null
  return said.length < 2 ? { value } : { value, divergence: said }
}

/** Ascending ranks as `0-63,70`. */
export function rankText(ranks: readonly number[]): string {
  return rankRanges(ranks).map(([first, last]) => first === last ? first : `${first}-${last}`).join(',')
}
