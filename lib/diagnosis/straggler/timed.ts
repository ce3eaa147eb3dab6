/**
 * Finds stragglers from the probes' timing records. Pure.
 *
 * Synchronous ranks all take equally long for a step, so this compares own time, which excludes waiting. Each
 * check screens all ranks by their means, then compares the slowest step by step with a few typical ones.
 */
import type { Finding } from '../../record/diagnosis.ts'
import { DEFAULT_ROLE } from '../../record/index.ts'
import type { FindingStep } from '../../record/finding-text.ts'
import { stepOfUpdate } from '../steps.ts'
import type { Detector, DetectorInput, FindingDraft, Launch, ObservedProcess, Verdict } from '../types.ts'
import { excessOf, lowerMedian, slowdownOf, type Slowdown } from './compare.ts'
import { isUpToDate, ratioOf, stragglerFinding } from './finding.ts'
import { GPU_NOTE, gpuNote } from './gpu.ts'
import {
  ENDED_TIER,
  PAUSE_SAMPLES,
  PEERS_MAX,
  RECENT_SAMPLES,
  RECOVERED_AFTER_MS,
  SLOW_SAMPLES_MIN,
  STARVED_SHARE,
  STARVED_TIER,
  SUSPECTS_MAX,
  TIERS,
} from './limits.ts'
import { isTimed } from './logged.ts'
import { Series } from './series.ts'

/** A slowdown that is being watched, or has been reported. Times are in `Series.trainedMs`. */
interface Episode {
  /** In the probe's numbering. Null if it began before the kept samples. */
  step: number | null
  beganAt: number
  seenAt: number
  /** The loss in the steps below this one is counted. Null until there is a finding. */
  countedTo: number | null
}

interface Watched {
  process: ObservedProcess
  series: Series
  episode: Episode | null
}

interface Slow extends Slowdown {
  watched: Watched
  /** The part of `excessMs` that the rank spent in the run queue, beyond what its peers did. */
  delayMs: number
}

const idOf = ({ launch, rank }: ObservedProcess): string => `straggler:${launch}:${rank}`

export class TimedStragglers implements Detector {
  readonly name = 'straggler'
  readonly #watched = new WeakMap<ObservedProcess, Watched>()
  /** Launches that have ended and had their last check. */
  readonly #judged = new WeakSet<Launch>()

  check({ launches, findings, final }: DetectorInput): Verdict {
    const known = new Map(findings.map((finding) => [finding.id, finding]))
    const verdict = { findings: [] as FindingDraft[], resolve: [] as string[] }
    for (const launch of launches) {
      if (wasRestarted(launch, launches)) {
        for (const process of launch.processes) {
          // Its samples are most of what a process takes in memory.
          this.#watched.delete(process)
          if (isOpen(known.get(idOf(process)))) verdict.resolve.push(idOf(process))
        }
        continue
      }
      const stages = launch.stages.map((stage) => this.#update(stage))
      // A hang explains more than a slowdown does, and its step is no measure of speed.
      if (findings.some((finding) => isOpenHang(finding, launch))) continue
      if (!final && launch.processes.every(({ alive, records }) => !alive && records.length === 0)) {
        if (this.#judged.has(launch)) continue
        this.#judged.add(launch)
      }
      const slow = stages.flatMap(slowOf).sort((a, b) => b.excessMs - a.excessMs)
      for (const one of slow) {
        const finding = report(one, launch, known.get(idOf(one.watched.process)), final, one === slow[0])
        if (finding !== null) verdict.findings.push(finding)
      }
      for (const watched of stages.flat()) {
        const id = idOf(watched.process)
        if (hasRecovered(watched) && isOpen(known.get(id))) verdict.resolve.push(id)
      }
    }
    return verdict
  }

  /** Returns the processes that have enough samples to be compared. */
  #update(stage: readonly ObservedProcess[]): Watched[] {
    const comparable: Watched[] = []
    for (const process of stage) {
      let watched = this.#watched.get(process)
      if (watched === undefined) {
        // Pool processes work at their own pace.
        if (!process.latest.has('timing') || process.pool === true) continue
        this.#watched.set(process, (watched = { process, series: new Series(), episode: null }))
      }
      watched.series.update(process)
      if (!process.silent && watched.series.length >= SLOW_SAMPLES_MIN) comparable.push(watched)
    }
    return comparable
  }
}

const isOpen = (finding: Finding | undefined): finding is Finding =>
  finding !== undefined && finding.resolvedAt === undefined

/** It has ended, and a later launch of its role trains, maybe on other nodes. */
const wasRestarted = (launch: Launch, launches: readonly Launch[]): boolean =>
  launch.processes.every(({ alive }) => !alive) &&
  isTimed(launches.slice(launches.indexOf(launch) + 1), launch.role)

/** A hang of an earlier launch may have stayed open. */
const isOpenHang = (finding: Finding, { role, processes }: Launch): boolean =>
  finding.kind === 'hang' &&
  isOpen(finding) &&
  (finding.role ?? DEFAULT_ROLE) === role &&
  processes.some(({ startedAt, clockOffsetMs }) => startedAt + clockOffsetMs <= finding.at)

/** The ranks of one stage that are slow now. Starts or continues their episodes. */
function slowOf(stage: readonly Watched[]): Slow[] {
  if (stage.length < 2) return []
  const ratiosOver = (count: number): number[] => {
    const owns = stage.map(({ series }) => series.usualOwnMs(count))
    const usualMs = lowerMedian(owns)
    return owns.map((own) => ratioOf({ usualMs, excessMs: own - usualMs }))
  }
  const [recent, long] = [ratiosOver(RECENT_SAMPLES), ratiosOver(PAUSE_SAMPLES)]
  const ranked = stage
    .map((watched, index) => ({ watched, ratio: Math.max(recent[index]!, long[index]!) }))
    .sort((a, b) => a.ratio - b.ratio)
  // Those that are already being watched go first, so that many equally slow ranks do not take turns.
  const suspects = ranked
    .filter(({ ratio, watched }) => ratio >= TIERS.at(-1)!.ratio || watched.episode !== null)
    .sort((a, b) => Number(a.watched.episode !== null) - Number(b.watched.episode !== null))
    .slice(-SUSPECTS_MAX)
  if (suspects.length === 0) return []
  const others = ranked.filter((one) => !suspects.includes(one))
  const first = Math.max(0, Math.min((ranked.length - PEERS_MAX) >> 1, others.length - PEERS_MAX))
  const typical = (others.length > 0 ? others : ranked)
    .slice(first, first + PEERS_MAX)
    .map(({ watched: { series } }) => ({ series, samples: series.samples() }))
  return suspects.flatMap(({ watched }) => {
    const { series, process } = watched
    const peers = typical.filter((peer) => peer.series !== series && peer.series.clock === series.clock)
    if (peers.length === 0) return []
    const excess = excessOf(
      series.samples(),
      peers.map(({ samples }) => samples),
    )
    const peerMean = (count: number): number =>
      lowerMedian(peers.map((peer) => peer.series.usualOwnMs(count)))
    const slowdown = slowdownOf(excess, process.rank, peerMean)
    if (slowdown === null) return []
    const step = slowdown.from > 0 ? excess[slowdown.from]!.step : series.isComplete ? 0 : null
    follow(watched, slowdown, step)
    const delayShare = series.delayShare - lowerMedian(peers.map((peer) => peer.series.delayShare))
    return { ...slowdown, watched, delayMs: Math.max(0, delayShare) * slowdown.wallMs }
  })
}

function follow(watched: Watched, { forMs }: Slowdown, step: number | null): void {
  const seenAt = watched.series.trainedMs
  const episode = (watched.episode ??= { step, beganAt: seenAt - forMs, seenAt, countedTo: null })
  episode.seenAt = seenAt
  // While the start is among the samples, more of them place it better. A reported step never changes.
  if (step !== null && episode.countedTo === null) Object.assign(episode, { step, beganAt: seenAt - forMs })
}

/** Ends an episode that is over. True if the rank has trained at normal speed for long enough. */
function hasRecovered(watched: Watched): boolean {
  const { episode, series } = watched
  const normalMs = series.trainedMs - (episode?.seenAt ?? 0)
  if (normalMs >= RECOVERED_AFTER_MS || (normalMs > 0 && episode?.countedTo === null)) watched.episode = null
  return normalMs >= RECOVERED_AFTER_MS && watched.episode === null
}

function isConfirmed({ watched, usualMs, excessMs, delayMs, steps }: Slow, final: boolean): boolean {
  const forMs = watched.series.trainedMs - watched.episode!.beganAt
  const ratio = ratioOf({ usualMs, excessMs })
  if (delayMs >= STARVED_SHARE * excessMs) return ratio >= STARVED_TIER.ratio && forMs >= STARVED_TIER.forMs
  const netRatio = ratioOf({ usualMs, excessMs: excessMs - delayMs })
  const hasEnded = final || !watched.process.alive
  if (hasEnded && netRatio >= ENDED_TIER.ratio && excessMs * steps >= ENDED_TIER.lostMs) return true
  // CPU-bound extra work also waits for a CPU, so a large ratio is taken as it is.
  return TIERS.some((tier, index) => (index === 0 ? ratio : netRatio) >= tier.ratio && forMs >= tier.forMs)
}

/**
 * @param known The rank's stored finding, which may be from before a restart of the aggregator.
 * @param isSlowest The job waits for its slowest rank only, so the others add nothing to `lostMs`.
 */
function report(
  slow: Slow,
  launch: Launch,
  known: Finding | undefined,
  final: boolean,
  isSlowest: boolean,
): FindingDraft | null {
  const { watched, excessMs, usualMs, wallMs } = slow
  const { process, series } = watched
  const episode = watched.episode!
  if (!isOpen(known) && !isConfirmed(slow, final)) return null
  const steps =
    episode.countedTo === null
      ? (series.trainedMs - episode.beganAt) / wallMs
      : series.nextStep - episode.countedTo
  episode.countedTo = series.nextStep
  const lostMs = Math.round((known?.lostMs ?? 0) + (isSlowest ? steps * excessMs : 0))
  const note = gpuNote(process, launch.stages.find((stage) => stage.includes(process)) ?? [])
  if (isOpen(known) && isUpToDate(known, excessMs) && (note === '' || known.message.includes(GPU_NOTE))) {
    return { ...known, lostMs }
  }
  const { role, rank, host } = process
  const begun = episode.step === null ? { step: null } : stepOfUpdate(launch, episode.step)
  const { step, stepCounter }: FindingStep = isOpen(known) ? known : begun
  const isStarved = slow.delayMs >= STARVED_SHARE * excessMs
  const figures = { usualMs, excessMs, wallMs, isStarved, phase: slow.phase }
  const finding = stragglerFinding({
    id: idOf(process),
    role,
    rank,
    host,
    step,
    ...(stepCounter !== undefined && { stepCounter }),
    measure: 'own work',
    ...figures,
  })
  return { ...finding, message: finding.message + note, lostMs }
}
