/** Raises one finding per failed attempt, for the ranks that failed first. Pure. */
import type { FindingStep } from '../../record/finding-text.ts'
import { DEFAULT_ROLE } from '../../record/index.ts'
import type { Failure } from '../../record/run-status.ts'
import { withoutSecrets } from '../../record/secrets.ts'
import { loggedStep, stepInProgress } from '../steps.ts'
import type { Detector, DetectorInput, FindingDraft, Launch, RunEnding, Verdict } from '../types.ts'
import { ATTEMPT_GAP_MS, DEATH_LAG_MS, ORIGIN_WAIT_MS, SETTLE_MS } from './limits.ts'
import { crashMessage } from './message.ts'
import { originOf, type Origin } from './origin.ts'
import { suspectOfFailure, suspectOfProcess, type Suspect } from './suspects.ts'

const LAUNCH_PREFIX = 'crash:launch:'
const UNKNOWN_ENDING: RunEnding = { stopped: null, hasFailed: false, worldSize: 0, since: -Infinity }

/** One start of the ranks of a role. */
interface Case {
  id: string
  suspects: Suspect[]
  /** Absent for ranks without probes. */
  launch?: Launch
}

const keyOf = ({ host, pid, rank }: Pick<Failure, 'host' | 'pid' | 'rank'>): string =>
  `${host} ${pid} ${rank}`

export class CrashDetector implements Detector {
  readonly name = 'crash'
  /** By case: when it first looked like a crash. */
  readonly #noticedAt = new Map<string, number>()
  readonly #raised = new Set<string>()

  check(input: DetectorInput): Verdict {
    const failures = input.failures()
    const listed = new Map(failures.map((failure) => [keyOf(failure), failure]))
    const probed = input.launches.map((launch) => caseOfLaunch(launch, listed))
    if (failures.length === 0 && probed.every(({ suspects }) => suspects.length === 0)) return {}
    const ending = input.ending?.() ?? UNKNOWN_ENDING
    const cases = [...probed, ...casesWithoutProbes(failures, probed, input, ending)]
    // What is left of an archived launch keeps the numbers of later cases, but is too little to judge.
    const isWhole = ({ suspects }: Case): boolean => !suspects.some(({ failure }) => failure.summarized)
    const causes = cases.filter((one) => isWhole(one) && !followsChild(one, probed))
    this.#forgetAllBut(cases)
    const drafts = causes.flatMap((one) => this.#judge(one, input, ending) ?? [])
    return { findings: withoutRepeats(drafts, input.findings, failures) }
  }

  #forgetAllBut(cases: readonly Case[]): void {
    const current = new Set(cases.map(({ id }) => id))
    for (const id of this.#noticedAt.keys()) {
      if (current.has(id)) continue
      this.#noticedAt.delete(id)
      this.#raised.delete(id)
    }
  }

  #judge({ id, launch, suspects: all }: Case, input: DetectorInput, ending: RunEnding): FindingDraft | null {
    const { now, final, findings } = input
    const processes = launch?.processes ?? []
    const offset = processes.find(({ host }) => host === ending.stopped?.host)?.clockOffsetMs ?? 0
    const stoppedAt = (ending.stopped?.at ?? Infinity) + offset
    const suspects = all.filter(({ at, failure }) => at < stoppedAt && failure.tolerated !== true)
    const hasFailed = final && ending.hasFailed
    const worldSize = launch?.worldSize ?? ending.worldSize
    const ranks = new Set(all.map(({ failure }) => failure.rank))
    const hasCleanExit = processes.some(({ alive, rank }) => !alive && !ranks.has(rank))
    const origin = originOf({ suspects, worldSize, hasCleanExit, hasFailed })
    if (origin === null) return null
    // Launch scripts run helpers such as `python -c "import torch"`, and go on when they fail.
    const isHelper = worldSize === 1 && origin.first.step === null && origin.first.failure.cause === 'probe'
    if (isHelper && !(hasFailed && launch === input.launches.at(-1))) return null

    const isKnown = origin.culprits.length > 0
    if (!isKnown && origin.first.at + DEATH_LAG_MS >= stoppedAt) return null
    if (followsHang(origin, launch, input)) return null
    const noticedAt = this.#noticedAt.get(id) ?? now
    this.#noticedAt.set(id, noticedAt)
    const isOver = processes.length >= worldSize && processes.every(({ alive }) => !alive)
    const isSure = isKnown && origin.first.blame === 'own' && !processes.some(({ silent }) => silent)
    if (!final && !isOver && now - noticedAt < (isSure ? SETTLE_MS : ORIGIN_WAIT_MS)) return null

    // A restarted aggregator no longer sees the processes that died before it started.
    if (!this.#raised.has(id) && findings.some((one) => one.id === id && one.ranks.length > 0)) return null
    this.#raised.add(id)
    return draftOf(id, origin, launch)
  }
}

/** A process that fails a run and resumes it is in two launches, but each of its failures is one crash. */
function withoutRepeats(
  drafts: readonly FindingDraft[],
  stored: readonly FindingDraft[],
  failures: readonly Failure[],
): FindingDraft[] {
  const known = new Map(stored.map((one) => [one.id, one]))
  return drafts.filter((draft) => {
    const { id, failure } = draft
    const isSame = (other: Failure | undefined): boolean =>
      failure?.attempt !== undefined && other !== undefined && keyOf(other) === keyOf(failure)
    const told = [...known.values()].filter((one) => isSame(one.failure)).length
    const isRepeat = !known.has(id) && told > 0 && told >= failures.filter(isSame).length
    if (!isRepeat) known.set(id, draft)
    return !isRepeat
  })
}

function caseOfLaunch(launch: Launch, listed: ReadonlyMap<string, Failure>): Case {
  const suspects = launch.processes.flatMap((process) => {
    const failure = listed.get(keyOf(process))
    // A restarted container repeats host names and PIDs.
    const isOwn = failure !== undefined && failure.at >= process.startedAt
    return suspectOfProcess(process, isOwn ? failure : undefined) ?? []
  })
  return { id: LAUNCH_PREFIX + launch.id, launch, suspects }
}

/**
 * Groups the failures of processes without a probe into attempts. One that belongs to a probed launch,
 * such as a rank that died during start-up, is added to that case instead.
 */
function casesWithoutProbes(
  failures: readonly Failure[],
  probed: readonly Case[],
  { findings, launches }: DetectorInput,
  { since }: RunEnding,
): Case[] {
  const seen = new Set(launches.flatMap(({ processes }) => processes.map(keyOf)))
  const cases: Case[] = []
  const open = new Map<string, { one: Case; ranks: Set<number>; at: number }>()
  for (const failure of failures) {
    const { role = DEFAULT_ROLE, rank, at, tolerated } = failure
    if (seen.has(keyOf(failure)) || at < since || rank < 0 || tolerated === true) continue
    const home = probed.findLast(({ launch }) => launch!.role === role && wasRunningAt(launch!, at))
    if (home !== undefined) {
      // With a probe of that rank, this is the wrapper script around it.
      if (!home.launch!.processes.some((one) => one.rank === rank))
        home.suspects.push(suspectOfFailure(failure))
      continue
    }
    const isExplained = findings.some(
      (one) =>
        one.id.startsWith(LAUNCH_PREFIX) &&
        one.role === failure.role &&
        Math.abs(one.at - at) <= ATTEMPT_GAP_MS,
    )
    if (isExplained) continue
    let last = open.get(role)
    if (last === undefined || last.ranks.has(rank) || at - last.at > ATTEMPT_GAP_MS) {
      const earlier = cases.filter(({ suspects }) => suspects[0]!.failure.role === failure.role).length
      const id = `crash:${role}:${Math.max(0, since)}:${earlier}`
      last = { one: { id, suspects: [] }, ranks: new Set(), at }
      open.set(role, last)
      cases.push(last.one)
    }
    last.one.suspects.push(suspectOfFailure(failure))
    last.ranks.add(rank)
    last.at = at
  }
  return cases
}

const wasRunningAt = ({ processes }: Launch, at: number): boolean =>
  processes.some(({ startedAt }) => startedAt <= at + ATTEMPT_GAP_MS) &&
  processes.some(({ diedAt }) => (diedAt ?? Infinity) + DEATH_LAG_MS >= at)

/** A process without peers has started ranks, and fails because one of them has. */
function followsChild({ launch, suspects: [own] }: Case, probed: readonly Case[]): boolean {
  const parent = launch?.worldSize === 1 ? launch.processes[0] : undefined
  if (parent === undefined || own === undefined) return false
  const steppedAt = (parent.counters['stepAt'] ?? -Infinity) + parent.clockOffsetMs
  const isCause = ({ at, diedAt, blame, isCertain }: Suspect): boolean =>
    isCertain &&
    blame !== 'stopped' &&
    at > steppedAt &&
    at <= own.at + DEATH_LAG_MS &&
    own.at - (diedAt ?? own.at) <= ORIGIN_WAIT_MS
  return probed.some(
    ({ launch: other, suspects }) =>
      other!.processes.some(({ latest }) => latest.get('parent')?.record['id'] === parent.id) &&
      suspects.some((one) => isCause(one) && (other!.worldSize > 1 || one.step !== null)),
  )
}

/** The timeouts of a hang, and the kills of an abort, are consequences of a fault that is reported. */
function followsHang({ culprits, first }: Origin, launch: Launch | undefined, input: DetectorInput): boolean {
  const starts = launch?.processes.map(({ startedAt, clockOffsetMs }) => startedAt + clockOffsetMs)
  const begun = starts?.reduce((a, b) => Math.min(a, b)) ?? first.at - ATTEMPT_GAP_MS
  return input.findings.some(
    ({ kind, role, at, aborted, abortedAt = first.at, resolvedAt = Infinity }) =>
      (aborted === true || (kind === 'hang' && culprits.length === 0)) &&
      role === first.failure.role &&
      Math.abs(first.at - abortedAt) <= ORIGIN_WAIT_MS &&
      at >= begun &&
      at <= first.at + DEATH_LAG_MS &&
      resolvedAt >= first.at - DEATH_LAG_MS,
  )
}

function stepOfCrash({ failure, step, at }: Suspect, launch: Launch | undefined): FindingStep {
  if (launch === undefined) return loggedStep(failure.lastStep)
  const found = stepInProgress(launch, step ?? 0, failure.lastStep)
  const retrains = ({ counters, clockOffsetMs }: Launch['processes'][number]): boolean =>
    counters['resumed'] === 1 && (counters['stepAt'] ?? -Infinity) + clockOffsetMs > at
  // Elastic workers roll back after a crash, and their counters then no longer describe that moment.
  const isOutdated = (found.step ?? Infinity) < (failure.lastStep ?? -1) && launch.processes.some(retrains)
  return isOutdated ? loggedStep(failure.lastStep) : found
}

function draftOf(id: string, origin: Origin, launch: Launch | undefined): FindingDraft {
  const { failure: raw, traceback } = origin.first
  // Before the message is cut, which could leave half of a secret.
  const failure = { ...raw, recovered: false, ...(raw.error && { error: withoutSecrets(raw.error) }) }
  const ranks = origin.culprits.map((one) => one.failure.rank).sort((a, b) => a - b)
  const at = stepOfCrash(origin.first, launch)
  return {
    id,
    kind: 'crash',
    level: 'error',
    ranks,
    ...(failure.role !== undefined && { role: failure.role }),
    ...at,
    message: crashMessage({ ...origin, first: { ...origin.first, failure } }, ranks, at),
    ...(traceback !== undefined && { traceback }),
    ...(ranks.length > 0 && { failure }),
  }
}
