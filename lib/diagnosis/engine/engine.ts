/** Runs the detectors over the observed processes, and collects what follows from their verdicts. Pure. */
import { messageOf } from '../../base/errors.ts'
import type { Finding, ProbeRequest } from '../../record/diagnosis.ts'
import type { Detector, DetectorInput } from '../types.ts'
import { CHECKS_OFF, ChecksOff } from './checks-off.ts'
import { FindingLog } from './finding-log.ts'
import { FINDINGS_PER_KIND_MAX } from './limits.ts'
import { Processes, type StoredLaunch } from './processes.ts'

/** The name under which launches are stored among the totals of the detectors. */
const LAUNCHES = 'launches'

/** What the ledger holds. */
export interface Stored {
  list(): Finding[]
  totals: ReadonlyMap<string, unknown>
}

export interface EngineOptions extends Pick<
  DetectorInput,
  'failures' | 'ending' | 'loggedAt' | 'loggedNonfinite' | 'hasMetrics' | 'onHang' | 'paces' | 'stages'
> {
  detectors: readonly Detector[]
  stored: Stored
  /** When this aggregator started. */
  openedAt: number
}

/** What one check asks of the aggregator. */
export interface Outcome {
  findings: Finding[]
  totals: { detector: string; totals: unknown }[]
  requests: ProbeRequest[]
  /** For the aggregator's log. Each is reported once. */
  problems: string[]
}

export class Engine {
  readonly processes: Processes
  readonly #options: EngineOptions
  readonly #detectors: Set<Detector>
  readonly #log = new FindingLog()
  readonly #off: ChecksOff
  /** As JSON, so that a detector may change the object that it returned. */
  readonly #totals = new Map<string, string>()
  readonly #overflowed = new Set<string>()

  constructor(options: EngineOptions) {
    const { detectors, stored, openedAt } = options
    this.#options = options
    this.#detectors = new Set(detectors)
    this.#off = new ChecksOff(stored.totals.get(CHECKS_OFF))
    for (const [name, totals] of stored.totals) this.#totals.set(name, JSON.stringify(totals))
    this.processes = new Processes((stored.totals.get(LAUNCHES) ?? []) as StoredLaunch[], openedAt)
  }

  /** @param final The run is ending. */
  check(now: number, final = false): Outcome {
    const { stored, failures, ending, loggedAt, loggedNonfinite, hasMetrics, onHang, paces, stages } =
      this.#options
    const sources = { failures, ending, loggedAt, loggedNonfinite, hasMetrics, onHang, paces, stages }
    const outcome: Outcome = { findings: [], totals: [], requests: [], problems: [] }
    const launches = this.processes.launches(now)
    this.#log.adopt(stored.list())
    const storedLaunches = this.processes.storedLaunches()
    if (storedLaunches.length > 0) this.#store(LAUNCHES, storedLaunches, outcome)
    const since = (): number => ending?.().since ?? -Infinity
    this.#off.observe(launches, now, since)
    for (const detector of this.#detectors) {
      const totals: unknown = JSON.parse(this.#totals.get(detector.name) ?? 'null') ?? undefined
      const findings = this.#log.list()
      const input = { now, final, launches, findings, totals, ...sources }
      try {
        this.#run(detector, input, outcome)
      } catch (error) {
        this.#detectors.delete(detector)
        const why = (error instanceof Error ? error.stack : undefined) ?? messageOf(error)
        outcome.problems.push(`the ${detector.name} detector failed and is turned off; please report: ${why}`)
        this.#off.add({ check: detector.name, reason: `a bug: ${messageOf(error)}`, at: now }, since())
      }
    }
    const off = this.#off.list()
    if (off.length > 0 || this.#totals.has(CHECKS_OFF)) this.#store(CHECKS_OFF, off, outcome)
    this.processes.checked()
    outcome.findings = this.#log.due(now, final || outcome.requests.some(({ action }) => action === 'abort'))
    return outcome
  }

  #run(detector: Detector, input: DetectorInput, outcome: Outcome): void {
    const { findings = [], resolve = [], stacks = [], abort = [], off = {}, totals } = detector.check(input)
    for (const draft of findings) {
      if (this.#log.raise(draft, input.now) || this.#overflowed.has(draft.kind)) continue
      this.#overflowed.add(draft.kind)
      outcome.problems.push(
        `the run has ${FINDINGS_PER_KIND_MAX} ${draft.kind} findings; dropping later ones`,
      )
    }
    for (const id of resolve) this.#log.resolve(id, input.now)
    for (const process of stacks) outcome.requests.push({ action: 'stack', process })
    for (const process of abort) outcome.requests.push({ action: 'abort', process })
    for (const [check, reason] of Object.entries(off)) {
      if (reason === null) this.#off.remove(check)
      else this.#off.add({ check, reason, at: input.now }, input.ending?.().since ?? -Infinity)
    }
    if (totals !== undefined) this.#store(detector.name, totals, outcome)
  }

  #store(detector: string, totals: unknown, outcome: Outcome): void {
    const json = JSON.stringify(totals)
    if (json === this.#totals.get(detector)) return
    this.#totals.set(detector, json)
    outcome.totals.push({ detector, totals: JSON.parse(json) })
  }
}
