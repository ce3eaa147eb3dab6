/** Since when a straggler of `health` is slow: the part of a verdict that needs the history of all ranks. */
import { DEFAULT_ROLE } from '../../record/index.ts'
import { rolePrefix } from '../../record/role-names.ts'
import type { RankMap } from '../model/core-frame.ts'
import { lateSince, type Basis } from '../model/core-rank-map.ts'
import type { FullStatus, Verdict } from '../types.ts'
import { within } from './within.ts'

type MapOf = (metric: string, basis: Basis) => Promise<RankMap>

const ofRole = <One extends { role?: string }>(all: readonly One[], role = DEFAULT_ROLE): One[] =>
  all.filter((one) => (one.role ?? DEFAULT_ROLE) === role)

const nameOf = (rank: number, role?: string): string => `${rolePrefix(role)}rank ${rank} `

/** The verdict of the status, or one that says more: unless that takes more than `ms`. */
export async function withSlowRank(status: FullStatus, mapOf: MapOf, ms: number): Promise<Verdict> {
  const verdict = verdictOf(status, mapOf)
  return (await within(ms, verdict)) ? verdict : status.verdict
}

async function verdictOf({ health, metrics, members, verdict }: FullStatus, mapOf: MapOf): Promise<Verdict> {
  const hostOf = (of: number, role?: string): string =>
    ofRole(members, role).findLast(({ rank }) => rank === of)?.host ?? '?'
  const since = (step: number | null): string =>
    step === null ? '' : ` since step ${step.toLocaleString('en-US')}`
  const [straggler] = health?.stragglers ?? []
  if (straggler === undefined) return verdict
  if (!verdict.text.startsWith(nameOf(straggler.rank, straggler.role))) return verdict
  const own = ofRole(metrics, straggler.role)
  const common = own.find(({ count, expected }) => count === expected) ?? own[0]
  if (common === undefined) return verdict
  const map = await mapOf(common.metric, 'late')
  const row = map.ranks.indexOf(straggler.rank)
  const from = row < 0 ? null : lateSince(map, row)
  return { ...verdict, text: `${verdict.text},${since(from)} on ${hostOf(straggler.rank, straggler.role)}` }
}
