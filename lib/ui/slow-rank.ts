/** Who is slow, and since when: the part of a verdict that needs the history of all ranks. */
import { PIPELINE_DIMENSION } from '../record/mesh.ts'
import type { RankMap } from './core-frame.ts'
import { lateSince, shownBy, slowestOf, type Basis } from './core-rank-map.ts'
import type { FullStatus, Verdict } from './types.ts'
import { within } from './within.ts'

type MapOf = (metric: string, basis: Basis) => Promise<RankMap>

/** The verdict of the status, or one that says more: unless that takes more than `ms`. */
export async function withSlowRank(status: FullStatus, mapOf: MapOf, ms: number): Promise<Verdict> {
  const verdict = verdictOf(status, mapOf)
  return (await within(ms, verdict)) ? verdict : status.verdict
}

async function verdictOf({ health, metrics, members, verdict }: FullStatus, mapOf: MapOf): Promise<Verdict> {
  const hostOf = (of: number): string => members.find(({ rank }) => rank === of)?.host ?? '?'
  const since = (step: number | null): string =>
    step === null ? '' : ` since step ${step.toLocaleString('en-US')}`
  const [straggler] = health?.stragglers ?? []
  if (straggler !== undefined && verdict.text.startsWith(`rank ${straggler.rank} `)) {
    const common = metrics.find(({ count, expected }) => count === expected) ?? metrics[0]
    if (common === undefined) return verdict
    const map = await mapOf(common.metric, 'late')
    const row = map.ranks.indexOf(straggler.rank)
    const from = row < 0 ? null : lateSince(map, row)
    return { ...verdict, text: `${verdict.text},${since(from)} on ${hostOf(straggler.rank)}` }
  }
  // Where all wait for the slowest, only the part of a step that is a rank's own tells it from the others.
  const { metric, basis } = shownBy(
    '',
    metrics.map((one) => one.metric),
  )
  if (verdict.is !== 'good' || basis !== 'ratio') return verdict
  const stages = new Map<number, number>()
  for (const { rank, mesh } of members) {
    const stage = mesh?.[PIPELINE_DIMENSION]
    if (stage !== undefined) stages.set(rank, stage)
  }
  const slowest = slowestOf(await mapOf(metric, basis), stages)
  if (slowest === null) return verdict
  const { rank, ratio, from } = slowest
  const text =
    `rank ${rank} on ${hostOf(rank)} takes ${ratio.toFixed(1)} × the median ${metric}${since(from)}`
  return { is: 'odd', text, rank }
}
