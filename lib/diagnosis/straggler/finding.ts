/** The finding for a slow rank. Pure. */
import { stepText, type FindingStep } from '../../record/finding-text.ts'
import { DEFAULT_ROLE } from '../../record/index.ts'
import type { FindingDraft } from '../types.ts'
import { RESTATE_FACTOR } from './limits.ts'
import type { Phase } from './series.ts'

export interface SlowRank extends FindingStep {
  id: string
  role: string
  rank: number
  host: string
  phase: Phase | null
  /** What was measured: time without waiting for other ranks, or time between logged steps. */
  measure: 'own work' | 'wall time'
  /** Per step: that of the other ranks, this rank's excess over it, and the whole step. */
  usualMs: number
  excessMs: number
  wallMs: number
  /** Most of the excess is time in the run queue. */
  isStarved?: boolean
}

const PHASE_NAMES: Record<Phase, string> = {
  data: 'data loading',
  gc: 'garbage collection',
  compute: 'compute',
}

/** Own times below this (ms) are rounding, and would make the ratio infinite. */
const USUAL_MS_MIN = 0.01

export const ratioOf = ({ usualMs, excessMs }: Pick<SlowRank, 'usualMs' | 'excessMs'>): number =>
  1 + excessMs / Math.max(usualMs, USUAL_MS_MIN)

/** A message whose figures changed in every check would be hard to read. */
export const isUpToDate = ({ costMs = 0 }: FindingDraft, excessMs: number): boolean =>
  Math.max(excessMs / costMs, costMs / excessMs) < RESTATE_FACTOR

const rounded = (value: number): number => Number(value.toFixed(2))

const timeText = (ms: number): string =>
  ms >= 1000 ? `${(ms / 1000).toFixed(1)} s` : `${ms.toFixed(ms < 10 ? 1 : 0)} ms`

export function stragglerFinding(slow: SlowRank): FindingDraft {
  const { id, role, rank, host, step, phase, measure, usualMs, excessMs, wallMs } = slow
  const share = Math.min(1, excessMs / wallMs)
  const who = role === DEFAULT_ROLE ? `Rank ${rank}` : `Rank ${rank} of role ${role}`
  const where = phase === null ? '' : ` in ${PHASE_NAMES[phase]}`
  const since = step === null ? '' : ` since ${stepText(slow)}`
  const message =
    `${who} on ${host} is slow${where}${since}: ${timeText(usualMs + excessMs)} of ${measure} per step, ` +
    `against ${timeText(usualMs)} on the other ranks. ` +
    `This costs ${timeText(excessMs)} per step (${Math.round(100 * share)}%).` +
    (slow.isStarved === true ? ' It mostly waits for a free CPU core.' : '')
  return {
    id,
    kind: 'straggler',
    level: 'warning',
    ranks: [rank],
    ...(role !== DEFAULT_ROLE && { role }),
    step,
    ...(slow.stepCounter !== undefined && { stepCounter: slow.stepCounter }),
    message,
    ...(phase !== null && { phase }),
    ratio: rounded(ratioOf(slow)),
    costMs: rounded(excessMs),
    share: rounded(share),
  }
}
