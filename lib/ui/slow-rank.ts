/** Who is slow, and since when: the part of a verdict that needs the history of all ranks. */
import { DEFAULT_ROLE } from '../record/index.ts'
import { PIPELINE_DIMENSION } from '../record/mesh.ts'
import { rolePrefix } from '../record/role-names.ts'
import type { RankMap } from './core-frame.ts'
import { lateSince, shownBy, slowestOf, type Basis } from './core-rank-map.ts'
import type { FullStatus, Verdict } from './types.ts'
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
  if (straggler !== undefined && verdict.text.startsWith(nameOf(straggler.rank, straggler.role))) {
    const own = ofRole(metrics, straggler.role)
    const common = own.find(({ count, expected }) => count === expected) ?? own[0]
    if (common === undefined) return verdict
    const map = await mapOf(common.metric, 'late')
    const row = map.ranks.indexOf(straggler.rank)
    const from = row < 0 ? null : lateSince(map, row)
    return { ...verdict, text: `${verdict.text},${since(from)} on ${hostOf(straggler.rank, straggler.role)}` }
  }
  // Where all wait for the slowest, only the part of a step that is a rank's own tells it from the others.
  const { metric, basis } = shownBy(
    '',
    // Under DDP a backward pass includes the wait for the others, so the ranks that wait would look slow.
    metrics.map((one) => one.metric).filter((name) => !/backward/i.test(name)),
  )
  if (verdict.is !== 'good' || basis !== 'ratio') return verdict
  const role = metrics.find((one) => one.metric === metric)?.role
  const stages = new Map<number, number>()
  for (const { rank, mesh } of ofRole(members, role)) {
    const stage = mesh?.[PIPELINE_DIMENSION]
    if (stage !== undefined) stages.set(rank, stage)
  }
  const slowest = slowestOf(await mapOf(metric, basis), stages)
  if (slowest === null) return verdict
  const { rank, ratio, from } = slowest
  const who = `${nameOf(rank, role)}on ${hostOf(rank, role)}`
  const text = `${who} takes ${ratio.toFixed(1)} × the median ${metric}${since(from)}`
  return { is: 'odd', text, rank }
}
