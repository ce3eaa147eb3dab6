/**
 * Finds hangs: pauses in which no rank makes progress while some wait in a collective, and long pauses in
 * which all ranks of a job without a process group are idle.
 */
import { least } from '../../base/extremes.ts'
import type { Finding } from '../../record/diagnosis.ts'
import { DEFAULT_ROLE } from '../../record/index.ts'
import { ranksText } from '../../record/rank-text.ts'
import { groupStacks, STOPPED, type RankStack } from '../../record/stacks.ts'
import { stepInProgress } from '../steps.ts'
import type { Detector, DetectorInput, FindingDraft, Launch, Verdict } from '../types.ts'
import { blame, describe, describeIdle, markRanksAhead, markUnmatched, type Blame } from './blame.ts'
import * as limits from './limits.ts'
import { RankWatch } from './rank-watch.ts'

type Actions = { [Name in 'findings' | 'resolve' | 'stacks' | 'abort']: NonNullable<Verdict[Name]>[number][] }

const idPrefix = (launch: Launch): string => `hang:${launch.id}:`
/** One per launch, so that a job that is idle now and then is reported once. */
const idleId = (launch: Launch): string => `${idPrefix(launch)}idle`

export class HangDetector implements Detector {
  readonly name = 'hang'
  #watches = new Map<string, LaunchWatch>()

  check(input: DetectorInput): Verdict {
    const actions: Actions = { findings: [], resolve: [], stacks: [], abort: [] }
    const open = input.findings.filter(({ kind, resolvedAt }) => kind === 'hang' && resolvedAt === undefined)
    const watches = new Map<string, LaunchWatch>()
    for (const launch of input.launches) {
      if (launch.worldSize < 2 || !launch.processes.some(({ alive }) => alive)) continue
      const watch = this.#watches.get(launch.id) ?? new LaunchWatch()
      watches.set(launch.id, watch)
      watch.check(
        launch,
        open.find(({ id }) => id.startsWith(idPrefix(launch))),
        input,
        actions,
      )
    }
    this.#watches = watches
    for (const finding of open) if (wasRestarted(finding, input.launches)) actions.resolve.push(finding.id)
    return actions
  }
}

/** The hung launch is gone, and a later one trains. */
function wasRestarted({ id, at, role = DEFAULT_ROLE }: Finding, launches: readonly Launch[]): boolean {
  const hung = launches.find((launch) => id.startsWith(idPrefix(launch)))
  if (hung?.processes.some(({ alive, silent }) => alive && !silent) === true) return false
  const trains = ({ startedAt, clockOffsetMs, counters }: Launch['processes'][number]): boolean =>
    startedAt + clockOffsetMs > at && (counters['steps'] ?? 0) > 0
  return launches.some((launch) => launch !== hung && launch.role === role && launch.processes.some(trains))
}

class LaunchWatch {
  readonly #ranks = new Map<string, RankWatch>()
  /** When the present pause began. */
  #since = 0
  #checkedAt = -Infinity
  #longestPause = 0
  /** The work of each rank when the open finding was first seen. */
  #hungAt: Map<RankWatch, number> | null = null

  check(launch: Launch, open: Finding | undefined, input: DetectorInput, actions: Actions): void {
    const { now, final } = input
    const ranks = launch.processes.map((process) => {
      if (!this.#ranks.has(process.id)) this.#ranks.set(process.id, new RankWatch(process))
      return this.#ranks.get(process.id)!
    })
    const stuck = open === undefined ? [] : ranks.filter((rank) => isStuckCulprit(rank, open))
    const changes = new Map(ranks.map((rank) => [rank, rank.update(now)]))
    const isGrouped = ranks.some(hasGroup)
    const isStill =
      [...changes.values()].every((change) => change === 'still') &&
      (isGrouped || (ranks.every(({ isIdle }) => isIdle) && (input.loggedAt?.() ?? 0) <= this.#since))
    const hasWorked =
      open?.id === idleId(launch) ? !isStill : stuck.some((rank) => changes.get(rank) === 'worked')
    const hasCulpritWorked = this.#hungAt !== null && hasWorked
    const wasAway = now - this.#checkedAt > limits.CHECK_GAP_MS
    this.#checkedAt = now
    if (open?.aborted === true) {
      // Repeated until it has worked, since a request is lost with its connection.
      for (const id of livingIds(launch)) actions.abort.push(id)
    } else if (open !== undefined && this.#hasRecovered(ranks, hasCulpritWorked)) {
      actions.resolve.push(open.id)
      this.#longestPause = Math.max(this.#longestPause, now - (open.since ?? open.at))
    }
    if (open === undefined) this.#hungAt = null
    if (!isStill || wasAway || !canHang(ranks)) {
      this.#since = now
      for (const rank of ranks) rank.reset(now)
    } else if (open === undefined && !final && now - this.#since >= limits.SUSPECT_MS) {
      if (isGrouped) this.#investigate(launch, ranks, input, actions)
      else this.#investigateIdle(launch, ranks, input, actions)
    }
  }

  /** A collective that times out advances the counters by one, so one is not enough. */
  #hasRecovered(ranks: readonly RankWatch[], hasCulpritWorked: boolean): boolean {
    const hungAt = (this.#hungAt ??= new Map(ranks.map((rank) => [rank, rank.work])))
    if (ranks.some((rank) => rank.work - (hungAt.get(rank) ?? rank.work) > 1)) return true
    return hasCulpritWorked && ranks.every(({ process }) => process.alive)
  }

  #investigate(launch: Launch, ranks: readonly RankWatch[], input: DetectorInput, actions: Actions): void {
    const { now, onHang } = input
    const pause = now - this.#since
    const interval = Math.min(limits.SAMPLE_MS_MAX, Math.max(limits.SAMPLE_MS, limits.SAMPLE_SHARE * pause))
    const hasStacks = requestStacks(ranks, now, interval, actions)
    // From the first stack on: otherwise, the spinning proxy thread of such a rank would end the pause.
    markRanksAhead(ranks)
    if (pause < limits.HANG_MS || !hasStacks || hasCrashed(launch, this.#since, input)) return
    markUnmatched(ranks)
    const found = blameOf(launch, ranks)
    if (found === null) return
    const isUnseen = (rank: RankWatch): boolean => mayWorkUnseen(found, rank)
    const working = ranks.filter((rank) => rank.longCall !== null || isUnseen(rank))
    const isPatient =
      found.waiting.length === 0 || working.some((rank) => rank.longCall === 'other' || isUnseen(rank))
    if (pause < this.#patience(found, ranks, isPatient)) return
    const finding = findingOf(launch, ranks, found, this.#since)
    this.#hungAt = new Map(ranks.map((rank) => [rank, rank.work]))
    if (onHang === 'abort' && working.length > 0) {
      const who = ranksText(working.map(({ process }) => process.rank))
      finding.message += `. The job is not aborted, because ${who} may still be working`
    } else if (onHang === 'abort') {
      finding.message += '. Aborting the job (--on-hang abort)'
      finding.aborted = true
      for (const id of livingIds(launch)) actions.abort.push(id)
    }
    actions.findings.push(finding)
  }

  /** Nothing shows who waits for whom, so it names no culprit and aborts nothing. Pool workers may idle. */
  #investigateIdle(
    launch: Launch,
    ranks: readonly RankWatch[],
    input: DetectorInput,
    actions: Actions,
  ): void {
    const pause = input.now - this.#since
    const living = ranks.filter(({ process }) => process.alive && process.pool !== true)
    if (pause < limits.SAMPLE_MS_MAX || living.length < 2 || ranks.length < launch.worldSize) return
    // Without /proc, a rank that computes looks idle.
    if (living.some(({ process }) => process.os.mainCpuMs === undefined)) return
    const hasStacks = requestStacks(ranks, input.now, limits.SAMPLE_MS_MAX, actions)
    if (pause < limits.IDLE_MS || !hasStacks || hasCrashed(launch, this.#since, input)) return
    const finding = findingOf(launch, ranks, { cause: 'unknown', culprits: [], waiting: living }, this.#since)
    const message = describeIdle(living, finding, limits.IDLE_MS / 60_000)
    const note = input.onHang === 'abort' ? '. A job without a process group is never aborted' : ''
    actions.findings.push({ ...finding, id: idleId(launch), level: 'warning', message: message + note })
  }

  /** How long a pause must last to be a hang. */
  #patience({ cause }: Blame, ranks: readonly RankWatch[], mayBeWorking: boolean): number {
    const { steps = 0, wallMs = 0, compileMs = 0 } = ranks[0]!.process.counters
    const meanStepMs = steps > 1 ? (wallMs - compileMs) / (steps - 1) : 0
    return Math.max(
      cause === 'unknown' ? limits.UNKNOWN_ORIGIN_MS : limits.HANG_MS,
      mayBeWorking ? limits.PATIENT_MS : 0,
      limits.HANG_STEPS * meanStepMs,
      Math.min(limits.PATIENT_MS, limits.HANG_PAUSES * this.#longestPause),
    )
  }
}

/** Returns whether every running rank has given enough of them. */
function requestStacks(
  ranks: readonly RankWatch[],
  now: number,
  interval: number,
  actions: Actions,
): boolean {
  const running = ranks.filter(({ process, isStopped }) => process.alive && !isStopped)
  for (const rank of running.filter(({ askedAt }) => now - askedAt >= interval)) {
    rank.askedAt = now
    actions.stacks.push(rank.process.id)
  }
  return running.every(({ samples }) => samples >= limits.SAMPLES_MIN)
}

const hasGroup = ({ process }: RankWatch): boolean => (process.counters['group'] ?? 0) > 0

/** Without a culprit, the other ranks may be waiting for any GPU that is not known to have arrived. */
const mayWorkUnseen = ({ cause }: Blame, rank: RankWatch): boolean =>
  rank.mayBeWorking || (cause === 'unknown' && rank.isDeviceBusy && rank.device?.state !== 'waiting')

const livingIds = ({ processes }: Launch): string[] =>
  processes.filter(({ alive }) => alive).map(({ id }) => id)

const isStuckCulprit = (rank: RankWatch, { ranks }: Finding): boolean =>
  rank.collective === undefined && ranks.includes(rank.process.rank)

/** False while a rank is unknown, held by a person or in its next run, or the whole job is suspended. */
function canHang(ranks: readonly RankWatch[]): boolean {
  if (ranks.some((rank) => rank.process.silent || rank.isAttended)) return false
  if (ranks.some(({ process }) => process.counters['left'] === 1)) return false
  const deciding = ranks.some(hasGroup) ? ranks.filter(hasGroup) : ranks
  return deciding.some(({ process, isStopped }) => process.alive && !isStopped)
}

/** Ranks that wait for a crashed one are a consequence of the crash. */
function hasCrashed(launch: Launch, since: number, { findings }: DetectorInput): boolean {
  if (launch.processes.some(({ alive, counters }) => !alive && counters['exited'] !== 1)) return true
  const starts = launch.processes.map((one) => one.startedAt + one.clockOffsetMs)
  const started = least(starts, since)
  const hasDeaths = launch.processes.some(({ alive }) => !alive)
  const from = hasDeaths ? started : since - limits.SUSPECT_MS
  return findings.some(
    ({ kind, at, role = DEFAULT_ROLE }) => kind === 'crash' && role === launch.role && at >= from,
  )
}

/** Ranks without a probe may be working, unless the job has not even connected. */
function blameOf(launch: Launch, ranks: readonly RankWatch[]): Blame | null {
  const found = blame(ranks)
  if (found === null || ranks.length >= launch.worldSize) return found
  const isConnecting =
    found.waiting.length > 0 && found.waiting.every(({ process }) => process.counters['group'] === 1)
  return isConnecting ? { ...found, cause: 'unknown', culprits: [] } : null
}

function findingOf(launch: Launch, ranks: readonly RankWatch[], found: Blame, since: number): FindingDraft {
  const { steps = 0 } = (found.culprits[0] ?? found.waiting[0]!).process.counters
  const at = stepInProgress(launch, steps)
  const seen = new Set(launch.processes.map(({ rank }) => rank))
  const unseen = Array.from({ length: launch.worldSize }, (_, rank) => rank).filter((rank) => !seen.has(rank))
  const culprits = found.culprits.map(({ process }) => process.rank)
  const stacks = groupStacks([...ranks.map(stackOf), ...ranks.flatMap(longCallOf)])
  const hasCulprit = (stack: (typeof stacks)[number]): number => Number(culprits.includes(stack.ranks[0]!))
  return {
    id: `${idPrefix(launch)}${ranks.reduce((sum, { work }) => sum + work, 0)}`,
    kind: 'hang',
    level: 'error',
    ranks: culprits,
    ...(launch.role !== DEFAULT_ROLE && { role: launch.role }),
    ...at,
    message: describe(found, at, unseen),
    stacks: stacks.sort((a, b) => hasCulprit(b) - hasCulprit(a)).slice(0, limits.STACK_GROUPS_MAX),
    since,
  }
}

const longCallOf = ({ process: { rank, role }, sample }: RankWatch): RankStack[] =>
  sample?.longCall === undefined ? [] : [{ rank, role, frames: sample.longCall }]

function stackOf({ process, sample, collective, isStopped }: RankWatch): RankStack {
  const { rank, role, alive } = process
  if (!alive || isStopped)
    return { rank, role, frames: [], error: alive ? STOPPED : 'the process has exited' }
  return { rank, role, frames: sample?.frames ?? [], collective, error: sample?.error }
}
