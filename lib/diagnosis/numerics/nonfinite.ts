/** Finds the rank and the step at which a NaN or infinity arose, before gradients were averaged. */
import { flushMsOf } from '../../base/cadence.ts'
import { least } from '../../base/extremes.ts'
import type { LoggedNonfinite } from '../../record/nonfinite.ts'
import { ranksText } from '../../record/rank-text.ts'
import { atStep, stepOfUpdate } from '../steps.ts'
import type {
  Detector,
  DetectorInput,
  FindingDraft,
  Launch,
  ObservedProcess,
  OnNan,
  Verdict,
} from '../types.ts'
import { EVIDENCE_WAIT_MS, LOGGED_WAIT_MS } from './limits.ts'
import { loggedFindings } from './logged.ts'
import { NanAbort } from './nan-abort.ts'
import { modelDimensionsOf, numberOf, ranksOf, roleField } from './peers.ts'

/** The record of a rank's first damage, or of the damage that it has not recovered from. */
type Evidence = 'nonfinite' | 'diverged'

/** A rank's parameters have become non-finite. */
interface Report {
  process: ObservedProcess
  at: number
  /** The first step that is known to be affected. */
  step: number
  /** Its own gradient was non-finite at `step`. */
  isLocal: boolean
  hasSubgroups: boolean
}

function reportOf(process: ObservedProcess, evidence: Evidence = 'nonfinite'): Report[] {
  const latest = process.latest.get(evidence)
  const localStep = numberOf(latest?.record['localStep'])
  const step = localStep ?? numberOf(latest?.record['step'])
  if (latest === undefined || step === null) return []
  const hasSubgroups = latest.record['subgroups'] === true
  return [{ process, at: latest.at, step, isLocal: localStep !== null, hasSubgroups }]
}

/** The counter stops when a rank reports, so it does not matter whether it or the record arrives first. */
function isCleared({ counters, latest }: ObservedProcess, step: number, evidence: Evidence): boolean {
  const hasLeftBefore = counters['exited'] === 1 && (counters['steps'] ?? 0) < step
  const finiteStep = numberOf(latest.get(evidence)?.record['finiteStep']) ?? counters['finiteStep'] ?? -1
  return hasLeftBefore || finiteStep >= step
}

/** Null while there is no report, or while the evidence of other ranks may still arrive. */
export function originOf(
  launch: Launch,
  now: number,
  final: boolean,
  evidence: Evidence = 'nonfinite',
): FindingDraft | null {
  const reports = launch.processes.flatMap((process) => reportOf(process, evidence))
  if (reports.length === 0) return null
  const first = least(reports.map(({ step }) => step))
  const sources = reports.filter(({ step, isLocal }) => isLocal && step === first)
  const reported = new Set(reports.map(({ process }) => process))
  const cleared = launch.processes.filter((process) => isCleared(process, first, evidence))
  const heard = new Set([...reported, ...cleared]).size
  const waitedMs = now - least(reports.map((one) => one.at))
  if (heard < launch.worldSize && !final && waitedMs < EVIDENCE_WAIT_MS) return null

  const at = stepOfUpdate(launch, first)
  // After a restore, another NaN is another fault.
  const isLater = reports.every((one) => reportOf(one.process).some((earlier) => earlier.step < one.step))
  const finding = (ranks: number[], message: string): FindingDraft => {
    const id = `nonfinite:${launch.id}${isLater ? ':diverged' : ''}`
    return { id, kind: 'nonfinite', level: 'error', ranks, ...roleField(launch.role), ...at, message }
  }
  const ranks = ranksOf(sources.map(({ process }) => process))
  const where = `The gradient became NaN or infinite on ${ranksText(ranks)}${atStep(at)}`
  if (launch.worldSize === 1 && ranks.length === 1) return finding(ranks, `${where}.`)
  if (ranks.length === 0) {
    return finding([], `Parameters became NaN or infinite${atStep(at)}; origin unknown.`)
  }
  if (ranks.length === launch.worldSize) {
    return finding([], `The gradient became NaN or infinite on all ranks${atStep(at)}; origin unknown.`)
  }
  if (ranks.length + cleared.length < launch.worldSize) {
    return finding([], `${where}; origin unknown, because not all other ranks could be checked.`)
  }
  // Tensor- and pipeline-parallel ranks pass a NaN to each other within the step.
  const isSplit = sources.some((one) => one.hasSubgroups || modelDimensionsOf(one.process).length > 0)
  if (ranks.length > 1 && isSplit) {
    return finding([], `${where}; origin unknown, because these ranks may exchange activations.`)
  }
  return finding(ranks, `${where}, before averaging. On the other ranks it was still finite.`)
}

const isWatched = ({ counters: { steps = 0, watched } }: ObservedProcess): boolean =>
  steps > 0 && watched === 1

/** An optimizer that holds copies of the parameters sees only averaged gradients. */
function withLoggedOrigin(
  draft: FindingDraft,
  launch: Launch,
  all: readonly LoggedNonfinite[],
): FindingDraft {
  const hasGradients = (process: ObservedProcess): boolean =>
    process.counters['finiteStep'] !== undefined || reportOf(process).some(({ isLocal }) => isLocal)
  if (draft.ranks.length > 0 || launch.processes.some(hasGradients)) return draft
  const values = all.filter(({ role, step }) => role === launch.role && step === draft.step)
  const [named] = loggedFindings(values, false).filter(({ ranks }) => ranks.length > 0)
  return named === undefined ? draft : { ...named, id: draft.id }
}

export class NonfiniteDetector implements Detector {
  readonly name = 'nonfinite'
  /** When a logged value was first seen. */
  #loggedAt: number | null = null
  readonly #abort: NanAbort | null

  constructor(onNan: OnNan = 'report') {
    this.#abort = onNan === 'abort' ? new NanAbort() : null
  }

  check(input: DetectorInput): Verdict {
    const { launches, now, final, findings, totals, loggedNonfinite, ending } = input
    const logged = loggedNonfinite?.() ?? []
    const draftOf = (launch: Launch, evidence: Evidence): FindingDraft | null => {
      const draft = originOf(launch, now, final, evidence)
      return draft && withLoggedOrigin(draft, launch, logged)
    }
    const drafts = launches.flatMap((launch) => draftOf(launch, 'nonfinite') ?? [])
    // Where parameters are watched, logged values are no finding: they cannot tell a loss scaler's overflow
    // from a fault. These roles are stored, because a restarted aggregator may never hear of their probes.
    const stepping = launches.filter(({ processes }) => processes.some(isWatched))
    const roles = new Set([...((totals ?? []) as string[]), ...stepping.map(({ role }) => role)])
    const values = logged.filter(({ role }) => !roles.has(role))
    if (values.length > 0) {
      this.#loggedAt ??= now
      const waitMs = LOGGED_WAIT_MS + flushMsOf(ending?.().worldSize ?? 0)
      if (final || now - this.#loggedAt >= waitMs) drafts.push(...loggedFindings(values, final))
    }
    // Evidence is soft state. After a restart of the aggregator, a part of it must not replace the whole.
    const isWeaker = ({ id, ranks }: FindingDraft): boolean =>
      ranks.length === 0 && findings.some((known) => known.id === id && known.ranks.length > 0)
    const kept = drafts.filter((one) => !isWeaker(one))
    const divergenceOf = (launch: Launch): FindingDraft | null => {
      const draft = draftOf(launch, 'diverged')
      return draft !== null && isWeaker(draft) ? (findings.find(({ id }) => id === draft.id) ?? draft) : draft
    }
    const verdict = this.#abort?.check(input, { drafts: kept, wasWatched: roles.size > 0, divergenceOf })
    return { findings: kept, ...verdict, ...(roles.size > 0 && { totals: [...roles] }) }
  }
}
