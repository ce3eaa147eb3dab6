/**
 * Params of all ranks, collapsed: one value per key, and who disagrees. Pure.
 *
 * In: `params` bodies and the config of `open` records. Out: a view. Equal values are kept once, whatever the
 * number of ranks; the newest life of a rank speaks for it, so the order of arrival does not matter.
 */
import { present } from '../../base/assert.ts'
import { rankRanges } from '../../record/rank-text.ts'
import type { ParamStatus } from '../../record/run-status.ts'
import { precedes } from '../membership/launches.ts'
import { isOlder, rankOf, type Launch, type Member, type Rank, type Role } from '../model.ts'
import { comparePrecedence, roleField } from '../membership/roles.ts'

interface Param {
  /** Distinct values as JSON, and the id of each spelling of them. */
  values: string[]
  ids: Map<string, number>
  said: Map<Rank, Held>
  /** The value of each launch's lowest rank. A process stands for its launch while that is unknown. */
  lowest: Map<Launch | Member, Held>
}

interface Held {
  id: number
  member: Member
}

const newParam = (): Param => ({ values: [], ids: new Map(), said: new Map(), lowest: new Map() })

/** Of one rank, its newest process speaks. */
const outranks = (member: Member, { member: other }: Held): boolean =>
  (rankOf(member).rank - rankOf(other).rank || (isOlder(member, other) ? 1 : -1)) < 0

/** A value as JSON, and the process that gave it. */
export interface Said {
  member: Member
  json: string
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
      if (param === undefined) this.byKey.set(key, param = newParam())
      const said = param.said.get(rank)
      const isLate = said !== undefined && isOlder(member, said.member)
      const earlier = isSection && said && !isLate && isObject(value) && param.values[said.id]
      const whole: unknown =
        isSection && earlier ? added(JSON.parse(earlier), value, key, isSection) : value
      const held = { id: idOf(param, JSON.stringify(whole) ?? 'null'), member }
      if (!isLate) param.said.set(rank, held)
      const lowest = param.lowest.get(member.launch ?? member)
      const speaks = !rank.isPool && (lowest === undefined || outranks(member, lowest))
      if (speaks) param.lowest.set(member.launch ?? member, held)
    }
  }

  /** For each launch, by key: the JSON of the lowest rank that has set it. */
  byLaunch(): Map<Launch, Map<string, string>> {
    const all = new Map<Launch, Map<string, string>>()
    for (const [key, { values, lowest }] of this.byKey) {
      // Two launches can prove to be one.
      const winners = new Map<Launch, Held>()
      for (const held of lowest.values()) {
        const { launch, state } = held.member
        if (launch === null || state === 'rank-conflict') continue
        const known = winners.get(launch)
        if (known === undefined || outranks(held.member, known)) winners.set(launch, held)
      }
      for (const [launch, { id }] of winners) {
        const own = all.get(launch) ?? new Map<string, string>()
        all.set(launch, own.set(key, present(values[id], 'a held value exists')))
      }
    }
    return all
  }

  /** Ranks are compared within their role. The value shown is that of a `main` role, if one has the key. */
  view(main: readonly Role[] = []): ParamStatus[] {
    return [...this.byKey].map(([key, param]) => viewOf(key, param, main))
      .sort((a, b) => (a.key < b.key ? -1 : 1))
  }
}

/** The most common value, as for a parameter. `all` has at most one value of each rank. */
export function voteOf(key: string, all: readonly Said[]): ParamStatus {
  const param = newParam()
  for (const { member, json } of all) param.said.set(rankOf(member), { id: idOf(param, json), member })
  return viewOf(key, param, [])
}

export const isObject = (value: unknown): value is object =>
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
  for (const { id, member } of currentOf(param.said.values())) {
    const rank = rankOf(member)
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

/** Per role, those of the last launch that set the key: ranks that only an earlier one had must not count. */
export function currentOf<One extends { member: Member }>(said: Iterable<One>): One[] {
  const all = [...said]
  const latest = new Map<string, Launch>()
  for (const { member: { launch } } of all) {
    if (launch === null || launch.kind === 'pool') continue
    const known = latest.get(launch.role)
    if (known === undefined || precedes(known, launch)) latest.set(launch.role, launch)
  }
  return all.filter(({ member: { state, launch } }) =>
    state !== 'rank-conflict' && (launch === null || !precedes(launch, latest.get(launch.role) ?? launch)))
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
