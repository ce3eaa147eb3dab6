/**
 * The stragglers and the hang in `health`, which the status and the dashboard show. Pure.
 *
 * Stragglers repeat the open findings. So does the hang, unless the role has no process group: then it is
 * what log times suggest, which needs no state and no probe.
 */
import type { Finding } from '../record/diagnosis.ts'
import type { Straggler } from '../record/run-status.ts'
import type { RoleActivity } from './activity.ts'
import { silenceOf, type Silence } from './hang/logged.ts'
import { STOPPED_PREFIX } from './hang/stopped.ts'
import type { LoggedStage } from './logged-ranks.ts'
import { loggedIdOf } from './straggler/logged.ts'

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

export function stragglersOf({ stages, findings }: RoleFacts): Straggler[] {
  return findings.flatMap(({ kind, id, ranks: [rank], ratio = 1 }) => {
    if (kind !== 'straggler' || rank === undefined) return []
    const logged = stages.flat().find(({ instance }) => id === loggedIdOf(instance))
    return { rank, ratio, ...(logged && { stepMs: Number(logged.stepMs.toFixed(1)) }), finding: id }
  })
}

export function hangOf(facts: RoleFacts): (Silence & { finding?: string }) | null {
  const { stages, findings, activity, now, over } = facts
  const found = over ? undefined : findings.findLast(({ kind }) => kind === 'hang')
  if (found === undefined)
    return activity?.isGrouped === true ? null : silenceOf(stages, facts, activity?.workedAt)
  const { id, ranks, step, since = found.at } = found
  const silence = id.startsWith(STOPPED_PREFIX) ? silenceOf(stages, facts) : null
  if (silence?.ranks != null) return { ...silence, finding: id }
  const [sinceStep, isKnown] = [Math.max(0, (step ?? 0) - 1), ranks.length > 0]
  const forMs = Math.max(0, Math.round(now - since))
  return { ranks: isKnown ? ranks : null, sinceStep, forMs, others: isKnown ? sinceStep : null, finding: id }
}
