/**
 * Connects the detectors (lib/diagnosis) to heartbeats, the ledger and `rankzero stacks`.
 * Nothing here throws: a failure of diagnosis must not harm the run.
 */
import { existsSync, rmSync } from 'node:fs'
import { restsOf, slackOf } from '../../base/cadence.ts'
import { writeJson } from '../../ledger/json-file.ts'
import { readersOf } from '../../ledger/run-directory.ts'
import { ledgerPath } from '../../ledger/run-paths.ts'
import { atMost } from '../../base/clock.ts'
import { messageOf } from '../../base/errors.ts'
import { printable } from '../../base/printable.ts'
import type { CrashEvidence } from '../../delivery/core-run-events.ts'
import { Activity } from '../../diagnosis/activity.ts'
import { CHECKS_OFF, checksOffField } from '../../diagnosis/engine/checks-off.ts'
import { Engine } from '../../diagnosis/engine/engine.ts'
import { createDetectors } from '../../diagnosis/index.ts'
import type { DetectorInput, ObservedProcess, OnNan } from '../../diagnosis/types.ts'
import type { Notice } from '../../journal/notices.ts'
import { answerPath, requestPath } from '../../lock/requests.ts'
import { checkOffText, NAN_ABORT } from '../../record/check-text.ts'
import type { CheckOff, ProbeReply, ProbeRequest, StacksAnswer } from '../../record/diagnosis.ts'
import type { HealthStatus } from '../../record/run-status.ts'
import type { State } from '../../state/index.ts'
import type { Details } from '../../state/model.ts'
import { outcomeOf } from '../../state/outcome.ts'
import { lastLoggedAt, loggedPacesOf, stagesOf } from '../../state/membership/runners.ts'
import { ObservationDecoder, type WireObservation } from '../../wire/observations.ts'
import type { Committer } from '../commit.ts'
import { DIAGNOSIS_INTERVAL_MS, DIAGNOSIS_PART_MAX, REQUESTS_POLL_MS, STACKS_WAIT_MS } from '../limits.ts'
import type { Part } from '../part.ts'

type RunOutcome = ReturnType<typeof outcomeOf>

export interface DiagnosisOptions {
  /** Run directory. */
  dir: string
  state: State
  committer: Committer
  clock: () => number
  report: (line: string) => void
  onHang: DetectorInput['onHang']
  onNan?: OnNan
}

const noticeOf = (off: CheckOff): Notice => ({
  id: `off:${off.check}`,
  line: printable(`diagnosis: ${checkOffText(off)}`),
})

/** Takes the place of `Diagnosis` under `--no-diagnosis`. */
export const withoutDiagnosis = (onNan: OnNan, onHang: DetectorInput['onHang']): Part => ({
  notices: [
    ...(onNan === 'abort' ? [NAN_ABORT] : []),
    ...(onHang === 'abort' ? ['--on-hang abort'] : []),
  ].map((check) => noticeOf({ check, reason: '--no-diagnosis is set', at: 0 })),
})

export class Diagnosis implements Part {
  readonly #options: DiagnosisOptions
  readonly #engine: Engine
  readonly #openedAt: number
  /** By process, until the next heartbeat of its agent. */
  readonly #requests = new WeakMap<ObservedProcess, Set<ProbeRequest['action']>>()
  readonly #decoders = new WeakMap<ObservedProcess, ObservationDecoder>()
  readonly #reported = new Set<string>()
  readonly #checkIfDue = atMost(DIAGNOSIS_INTERVAL_MS, DIAGNOSIS_PART_MAX, () => this.#check(false))
  readonly #lookIfDue = atMost(REQUESTS_POLL_MS, 1, () => this.#lookForStacksRequest())
  readonly #activity = new Activity()
  /** At the last status, a rank was behind or silent, or had a finding for it. It may have no probe. */
  #hasSlowRank = false
  /** Computed once per check, because that visits every rank. */
  #outcome: RunOutcome | null = null
  /** The `rankzero stacks` that is being served. */
  #asked: { at: number; processes: ObservedProcess[] } | null = null

  constructor(options: DiagnosisOptions) {
    const { state, clock, onHang } = options
    this.#options = options
    this.#openedAt = clock()
    const outcome = (): RunOutcome => (this.#outcome ??= outcomeOf(state))
    this.#engine = new Engine({
      detectors: createDetectors(options.onNan),
      stored: state.findings,
      openedAt: this.#openedAt,
      failures: () => outcome().failed,
      ending: () => {
        const { stopped, status } = outcome()
        const since = state.eventLog.began
        return { stopped, hasFailed: status === 'failed', worldSize: state.worldSize(), since }
      },
      paces: () => loggedPacesOf(state.roster),
      stages: () => new Map([...state.roster.roles].map(([name, role]) => [name, stagesOf(role)])),
      loggedAt: () => lastLoggedAt(state.roster),
      loggedNonfinite: () => state.loggedNonfinite(),
      hasMetrics: () => state.roster.recent.some((member) => member.unpack().lastStep !== null),
      onHang,
    })
  }

  /**
   * Takes the observations of one heartbeat.
   *
   * @param clockOffsetMs The aggregator's clock minus the agent's.
   */
  observe(observations: readonly WireObservation[], now: number, clockOffsetMs: number): ProbeReply[] {
    const replies: ProbeReply[] = []
    // An exception would refuse the heartbeat, and with it the connection that carries the metrics.
    this.#guarded(() => {
      for (const observation of observations) replies.push(this.#observeOne(observation, now, clockOffsetMs))
    })
    return replies
  }

  #observeOne(sent: WireObservation, now: number, clockOffsetMs: number): ProbeReply {
    const { processes } = this.#engine
    const isCompact = Array.isArray(sent)
    const id = isCompact ? sent[0] : sent.identity.id
    const known = processes.get(id)
    const decoder = isCompact
      ? known && this.#decoders.get(known)
      : new ObservationDecoder(sent.revision, sent)
    const observation = isCompact ? (decoder?.decode(sent) ?? null) : sent
    // Without a revision in the reply, the agent sends the identity and the records again.
    if (observation === null) return { id, checked: 0 }
    const { pool, journal = '' } = observation.identity
    const { rank = null, launch = null } = this.#options.state.roster.get(journal) ?? {}
    if (rank !== null && (pool === true || launch?.isElastic)) {
      const size = launch?.isElastic && { worldSize: launch.worldSize }
      observation.identity = { ...observation.identity, rank: rank.rank, ...size }
    }
    const reply: ProbeReply = { id, checked: processes.observe(observation, now, clockOffsetMs) }
    const process = processes.get(id)
    if (process !== undefined && decoder !== undefined) {
      this.#decoders.set(process, decoder)
      reply.revision = decoder.revision
    }
    const actions = known && this.#requests.get(known)
    if (actions === undefined) return reply
    this.#requests.delete(known!)
    return { ...reply, actions: [...actions] }
  }

  /** `health` of the status, with what the probes add to it. */
  health(now: number): HealthStatus {
    const activity = this.#activity.update(this.#engine.processes.launches(now))
    const health = this.#options.state.health(now, activity)
    const isNamed = health.stragglers.length > 0 || health.hang !== null
    this.#hasSlowRank = isNamed || (!this.#hasInput && this.#isRankBehind)
    return health
  }

  get isBusy(): boolean {
    return this.#asked !== null
  }

  tick(isEnding: boolean): void {
    if (isEnding) return
    this.#guarded(() => {
      const { reportMs } = restsOf(this.#options.state.worldSize())
      if (this.#hasInput || this.#hasSlowRank) this.#checkIfDue(reportMs)
      if (this.#asked === null) this.#lookIfDue()
      this.#answerStacksRequest()
    })
  }

  /** The last check, after every process has ended. */
  async finish(): Promise<void> {
    if (!this.#hasInput && !this.#isRankBehind && outcomeOf(this.#options.state).failed.length === 0) return
    this.#guarded(() => this.#check(true))
    await this.#options.committer.settled()
  }

  /** For the job's stderr: the checks that were turned off since this aggregator started. */
  get notices(): Notice[] {
    const { checksOff = [] } = checksOffField(this.#options.state.findings.totals.get(CHECKS_OFF))
    return checksOff.filter(({ at }) => at >= this.#openedAt).map(noticeOf)
  }

  get evidence(): CrashEvidence {
    return this.#engine.processes.isEmpty ? 'failures' : 'probes'
  }

  /** A run without probes is checked too once a rank has failed or logged a NaN. */
  get #hasInput(): boolean {
    const isFailed = ({ ended, origin }: Details): boolean =>
      ended !== null && origin.role === 'worker' && ended.departure.exit !== 0
    const { state, onNan } = this.#options
    // The detector has to say that the option has no effect.
    if (onNan === 'abort') return true
    if (!this.#engine.processes.isEmpty || state.hasNonfinite) return true
    return state.roster.recent.some((member) => isFailed(member.unpack()))
  }

  get #isRankBehind(): boolean {
    return loggedPacesOf(this.#options.state.roster).some(({ isBehind }) => isBehind)
  }

  #check(final: boolean): void {
    const { committer, clock, report } = this.#options
    const at = clock()
    const { findings, totals, requests, problems } = this.#engine.check(at, final)
    this.#outcome = null
    problems.forEach(report)
    for (const body of totals) committer.push({ type: 'note', kind: 'totals', body, at })
    for (const body of findings) committer.push({ type: 'note', kind: 'finding', body, at })
    // A job is aborted only when the finding that explains it is durable.
    if (requests.length > 0) committer.barrier(() => requests.forEach((request) => this.#request(request)))
  }

  #request({ process: id, action }: ProbeRequest): void {
    const process = this.#engine.processes.get(id)
    if (process?.alive !== true) return
    this.#requests.set(process, (this.#requests.get(process) ?? new Set<typeof action>()).add(action))
  }

  #lookForStacksRequest(): void {
    const path = requestPath(this.#options.dir, 'stacks')
    if (!existsSync(path)) return
    rmSync(path, { force: true })
    const at = this.#options.clock()
    const launches = this.#engine.processes.launches(at)
    // A launch whose processes are all dead or unknown has been replaced, or has no stacks to give.
    const live = launches.filter(({ processes }) => processes.some(({ alive, silent }) => alive && !silent))
    this.#asked = { at, processes: live.flatMap(({ processes }) => processes) }
    for (const { id } of this.#asked.processes) this.#request({ process: id, action: 'stack' })
  }

  #answerStacksRequest(): void {
    if (this.#asked === null) return
    const { dir, clock, state } = this.#options
    const { at, processes } = this.#asked
    const stackOf = ({ latest }: ObservedProcess): StacksAnswer['processes'][number]['stack'] => {
      const stack = latest.get('stack')
      return stack !== undefined && stack.at > at ? stack.record : null
    }
    const isAwaited = (one: ObservedProcess): boolean =>
      one.alive && !one.silent && one.os.state !== 'T' && stackOf(one) === null
    if (processes.some(isAwaited) && clock() - at < STACKS_WAIT_MS * slackOf(state.worldSize())) return
    this.#asked = null
    const answer: StacksAnswer = {
      at,
      processes: processes.map((one) => {
        const { role, rank, host, pid, alive, silent, counters, os } = one
        return { role, rank, host, pid, alive, silent, counters, os, stack: stackOf(one) }
      }),
    }
    writeJson(answerPath(dir, 'stacks'), answer, { mode: readersOf(ledgerPath(dir)) })
  }

  #guarded(act: () => void): void {
    try {
      act()
    } catch (error) {
      const line = `diagnosis failed, so findings may be missing: ${messageOf(error)}`
      if (!this.#reported.has(line)) this.#options.report(line)
      this.#reported.add(line)
    }
  }
}
