/** Finds stragglers from log times, among ranks without timing records (Node, plain Python). Pure. */
import type { Finding, LoggedPace } from '../../record/diagnosis.ts'
import { DEFAULT_ROLE } from '../../record/index.ts'
import type { Detector, DetectorInput, FindingDraft, Launch, Verdict } from '../types.ts'
import { isUpToDate, ratioOf, stragglerFinding } from './finding.ts'
import {
  EXCESS_MS_MIN,
  LOGGED_FOR_MS,
  LOGGED_RATIO_MIN,
  RANK_ZERO_ALLOWANCE_MS,
  RECOVERED_AFTER_MS,
  SUSPECTS_MAX,
} from './limits.ts'

const PREFIX = 'straggler:logged:'

export const loggedIdOf = (instance: string): string => PREFIX + instance

/** Probes time the steps of this role, which is more exact than log times. */
export const isTimed = (launches: readonly Launch[], role: string): boolean =>
  launches.findLast((launch) => launch.role === role)?.processes.some(({ latest }) => latest.has('timing')) ??
  false

export class LoggedStragglers implements Detector {
  readonly name = 'logged-straggler'
  /** By finding ID: since when the rank has been slow, or fast again, in every check. */
  #since = new Map<string, { isSlow: boolean; at: number }>()

  check({ now, launches, findings, paces }: DetectorInput): Verdict {
    const stored = new Map(findings.map((finding) => [finding.id, finding]))
    const since = new Map<string, { isSlow: boolean; at: number }>()
    const verdict = { findings: [] as FindingDraft[], resolve: [] as string[] }
    const all = [...(paces?.() ?? [])].sort((a, b) => b.stepMs - b.usualMs - (a.stepMs - a.usualMs))
    for (const pace of all) {
      const id = loggedIdOf(pace.instance)
      const known = stored.get(id)
      const isOpen = known !== undefined && known.resolvedAt === undefined
      const isSlow = isSlowEnough(pace)
      if ((!isSlow && !isOpen) || isTimed(launches, pace.role)) continue
      const before = this.#since.get(id)
      const at = before?.isSlow === isSlow ? before.at : now
      since.set(id, { isSlow, at })
      if (!isSlow) {
        if (pace.isLive && now - at >= RECOVERED_AFTER_MS) verdict.resolve.push(id)
        continue
      }
      const { role, rank, host, usualMs, stepMs: wallMs } = pace
      const figures = { usualMs, wallMs, excessMs: wallMs - usualMs }
      const isClear = Math.min(ratioOf(figures), pace.meanMs / usualMs) >= LOGGED_RATIO_MIN
      const hasLasted = pace.isLive && now - at >= LOGGED_FOR_MS
      if (!(isOpen || isClear || hasLasted) || verdict.findings.length >= SUSPECTS_MAX) continue
      // The run ends with its slowest rank, so the others add nothing to the loss.
      const lostMs = Math.max(known?.lostMs ?? 0, verdict.findings.length === 0 ? Math.round(pace.lostMs) : 0)
      if (isOpen && isUpToDate(known, figures.excessMs)) {
        verdict.findings.push({ ...known, lostMs })
        continue
      }
      const step = isOpen ? known.step : pace.slowSince
      const slow = { id, role, rank, host, step, phase: null, measure: 'wall time' as const, ...figures }
      verdict.findings.push({ ...stragglerFinding(slow), lostMs })
    }
    for (const finding of findings) if (wasRestarted(finding, all)) verdict.resolve.push(finding.id)
    this.#since = since
    return verdict
  }
}

/** Another process logs as this rank now. */
const wasRestarted = ({ id, ranks, role = DEFAULT_ROLE }: Finding, paces: readonly LoggedPace[]): boolean =>
  id.startsWith(PREFIX) &&
  paces.some((pace) => pace.rank === ranks[0] && pace.role === role && id !== loggedIdOf(pace.instance))

const isSlowEnough = ({ rank, isBehind, stepMs, usualMs }: LoggedPace): boolean =>
  isBehind && stepMs - usualMs >= (rank === 0 ? RANK_ZERO_ALLOWANCE_MS : EXCESS_MS_MIN)
