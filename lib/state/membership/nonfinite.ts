/** Compares a metric's first non-finite value with what the other ranks logged at that step. Pure. */
import { jsonNumber } from '../../record/index.ts'
import type { LoggedNonfinite } from '../../record/nonfinite.ts'
import type { Member, Metric } from '../model.ts'

/** The first non-finite value of a metric. */
export interface FirstNonfinite {
  member: Member
  step: number
  value: number
  /** All ranks that logged one at this step. */
  ranks: Set<number>
}

export function compareWithPeers(
  metric: Metric,
  { member, step, value, ranks }: FirstNonfinite,
): LoggedNonfinite {
  const shapes = metric.family.shapes.filter(({ column }) => column.has(metric))
  let [finiteRanks, awaitedRanks] = [0, 0]
  for (const peer of member.launch!.members) {
    if (ranks.has(peer.unpack().origin.rank)) continue
    const tracks = shapes.flatMap((shape) => peer.unpack().tracks.get(shape) ?? [])
    if (tracks.length === 0) continue
    if (tracks.some(({ steps }) => steps.has(step))) finiteRanks++
    else if (peer.unpack().ended === null && tracks.every(({ progress }) => progress < step)) awaitedRanks++
  }
  const { mesh } = member.unpack().origin
  return {
    role: metric.role,
    metric: metric.name,
    kind: jsonNumber(value) as LoggedNonfinite['kind'],
    step,
    ranks: [...ranks].sort((a, b) => a - b),
    finiteRanks,
    awaitedRanks,
    worldSize: member.unpack().origin.worldSize ?? 1,
    ...(mesh !== undefined && { mesh }),
  }
}
