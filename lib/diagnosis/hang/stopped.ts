/** Finds ranks without a probe, as in Node, that have stopped logging while the others go on. Pure. */
import { greatest } from '../../base/extremes.ts'
import { DEFAULT_ROLE } from '../../record/index.ts'
import { ranksText } from '../../record/rank-text.ts'
import type { LoggedStage } from '../logged-ranks.ts'
import type { Detector, DetectorInput, FindingDraft, Verdict } from '../types.ts'
import { HANG_MS, HANG_PAUSES } from './limits.ts'
import { silenceOf } from './logged.ts'

export const STOPPED_PREFIX = 'hang:logged:'

export class StoppedRanks implements Detector {
  readonly name = 'stopped-ranks'
  #woke: number | null = null

  check({ now, final, launches, findings, stages: stagesByRole }: DetectorInput): Verdict {
    const woke = (this.#woke ??= now)
    const verdict = { findings: [] as FindingDraft[], resolve: [] as string[] }
    for (const [role, stages] of stagesByRole?.() ?? []) {
      const own = findings.filter((one) => one.id.startsWith(`${STOPPED_PREFIX}${role}:`))
      const open = own.find(({ resolvedAt }) => resolvedAt === undefined)
      if (open !== undefined) {
        const stopped = stages.flat().filter(({ rank }) => open.ranks.includes(rank))
        if (stopped.length > 0 && stopped.every(({ loggedAt }) => loggedAt > open.at))
          verdict.resolve.push(open.id)
      } else if (
        !final &&
        !launches.some((one) => one.role === role && one.processes.some(({ alive }) => alive))
      ) {
        // A pause that has ended by itself, such as an evaluation, is likely to come again.
        const pauses = own.map(({ at, since = at, resolvedAt = at }) => HANG_PAUSES * (resolvedAt - since))
        verdict.findings.push(...findingOf(role, stages, { now, woke }, greatest(pauses, HANG_MS)))
      }
    }
    return verdict
  }
}

function findingOf(
  role: string,
  stages: readonly LoggedStage[],
  times: { now: number; woke: number },
  patienceMs: number,
): FindingDraft[] {
  const silence = silenceOf(stages, times)
  if (silence?.ranks == null || silence.forMs < patienceMs) return []
  const { ranks, sinceStep: step, forMs, others } = silence
  const who = `${ranksText(ranks).replace(/^r/, 'R')} ${ranks.length === 1 ? 'has' : 'have'}`
  const since = times.now - forMs
  return [
    {
      id: `${STOPPED_PREFIX}${role}:${Math.round(since)}`,
      kind: 'hang',
      level: 'warning',
      ranks,
      ...(role !== DEFAULT_ROLE && { role }),
      step,
      stepCounter: 'logged',
      message:
        `${who} logged nothing for ${Math.round(forMs / 1000)} s after step ${step}, ` +
        `while others have reached step ${others}`,
      since,
    },
  ]
}
