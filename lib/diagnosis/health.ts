/**
 * The stragglers and the hang in `health`, which the status and the dashboard show. Pure.
 *
 * Open findings come first. For what a role's probes cannot tell, it adds what log times suggest but do not
 * prove. That part keeps no state, so it also works with diagnosis turned off.
 */
import type { Finding } from '../record/diagnosis.ts'
import type { Straggler } from '../record/run-status.ts'
import type { RoleActivity } from './activity.ts'
import { silenceOf, type Silence } from './hang/logged.ts'
import type { LoggedStage } from './logged-ranks.ts'
import { lateRanksOf, pacesOf } from './straggler/paces.ts'

export interface RoleFacts {
  stages: readonly LoggedStage[]
  /** The open ones of this role. */
  findings: readonly Finding[]
  /** Absent without probes. */
  activity: RoleActivity | undefined
  now: number
  /** When the aggregator began to listen. */
  woke: number
  /** The run is ending. */
  over: boolean
}

const round = (value: number, digits: number): number => Number(value.toFixed(digits))

export function stragglersOf({ stages, findings, activity }: RoleFacts): Straggler[] {
  const logged = activity?.isTimed === true ? [] : stages.flatMap(loggedStragglersOf)
  const diagnosed = findings
    .filter(({ kind, ranks }) => kind === 'straggler' && !logged.some(({ rank }) => rank === ranks[0]))
    .map(({ id, ranks, ratio = 1 }) => ({ rank: ranks[0]!, ratio, finding: id }))
  return [...logged, ...diagnosed]
}

function loggedStragglersOf(stage: LoggedStage): Straggler[] {
  const behind = pacesOf(stage).filter(({ isLive, isBehind }) => isLive && isBehind)
  const late = lateRanksOf(stage).filter(({ rank }) => !behind.some((one) => one.rank === rank))
  return [
    ...behind.map(({ rank, stepMs, usualMs }) => ({
      rank,
      ratio: round(stepMs / usualMs, 2),
      stepMs: round(stepMs, 1),
    })),
    ...late.map(({ rank, ratio, lateMs }) => ({ rank, ratio: round(ratio, 2), lateMs: round(lateMs, 1) })),
  ]
}

export function hangOf(facts: RoleFacts): (Silence & { finding?: string }) | null {
  const { stages, findings, activity, now, over } = facts
  const found = over ? undefined : findings.findLast(({ kind }) => kind === 'hang')
  if (found === undefined)
    return activity?.isGrouped === true ? null : silenceOf(stages, facts, activity?.workedAt)
  const { id, ranks, step, since = found.at } = found
  const [sinceStep, isKnown] = [Math.max(0, (step ?? 0) - 1), ranks.length > 0]
  const forMs = Math.max(0, Math.round(now - since))
  return { ranks: isKnown ? ranks : null, sinceStep, forMs, others: isKnown ? sinceStep : null, finding: id }
}
