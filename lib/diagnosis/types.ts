/** The contract between the aggregator and the detectors. */
import type { Finding, LoggedPace, ProbeIdentity, ProbeRecord, ProcessFacts } from '../record/diagnosis.ts'
import type { LoggedNonfinite } from '../record/nonfinite.ts'
import type { Failure, StopStatus } from '../record/run-status.ts'
import type { LoggedStage } from './logged-ranks.ts'

/** The current view of one probed process. The same object is updated between checks. */
export interface ObservedProcess extends ProbeIdentity {
  /** Identifies the start of the job that it belongs to. It survives a restart of the aggregator. */
  launch: string
  /** Its pipeline stage, 0 without a pipeline. */
  stage: number
  alive: boolean
  /** Its agent sends no heartbeats, so the fields below are stale: the process is unknown, not stuck. */
  silent: boolean
  /** When `counters` and `os` arrived, by the aggregator's clock. */
  observedAt: number
  /** When it was first reported dead, by the aggregator's clock. */
  diedAt: number | null
  /** Add this to a time of its host to get the aggregator's time (ms). */
  clockOffsetMs: number
  /** Like `os`, it may be updated in place, so a detector copies the values that it keeps. */
  counters: Readonly<Record<string, number>>
  os: Readonly<ProcessFacts>
  /** The records that arrived since the previous check, in order. A detector keeps what it needs of them. */
  records: readonly ProbeRecord[]
  /** The newest record of each type, and when it arrived. */
  latest: ReadonlyMap<string, { record: ProbeRecord; at: number }>
}

/** The processes of one role that were started together, so at most one per rank. */
export interface Launch {
  id: string
  role: string
  worldSize: number
  /** In order of rank, dead ones included. Ranks that have no probe, or not yet, are missing. */
  processes: readonly ObservedProcess[]
  /** `processes` by pipeline stage. Only processes of one stage do comparable work. */
  stages: readonly (readonly ObservedProcess[])[]
}

/** What supervisors and loggers know about the run as a whole. */
export interface RunEnding {
  /** The signal that stopped the job from outside. */
  stopped: StopStatus | null
  /** Its status would be `failed` if it ended now. */
  hasFailed: boolean
  /** Of the main role's loggers. */
  worldSize: number
  /** When the run was last resumed after it had ended, or -Infinity. */
  since: number
}

export interface DetectorInput {
  /** The aggregator's clock, in ms since the epoch. */
  now: number
  /** This is the last check: the run is ending, and no answer to a request will arrive. */
  final: boolean
  /** Oldest first. */
  launches: readonly Launch[]
  /** All findings of the run, including those that earlier detectors raised in this check. */
  findings: readonly Finding[]
  /** What this detector last stored as `totals`, also before a restart of the aggregator. */
  totals: unknown
  /** `failed` of the status: what supervisors and loggers know about failed processes. */
  failures: () => readonly Failure[]
  /** Absent where nothing is known. */
  ending?: () => RunEnding
  /** The metrics that were first to have a NaN or infinity. */
  loggedNonfinite?: () => readonly LoggedNonfinite[]
  /** How fast each rank logs, also one without a probe. */
  paces?: (() => readonly LoggedPace[]) | undefined
  /** By role, the ranks that have logged enough to be judged. */
  stages?: (() => ReadonlyMap<string, readonly LoggedStage[]>) | undefined
  /** When any rank last wrote a record, by the aggregator's clock. */
  loggedAt?: (() => number) | undefined
  /** Whether any rank has logged a value. */
  hasMetrics?: (() => boolean) | undefined
  onHang: 'report' | 'abort'
}

/** The setting `onNan`. */
export type OnNan = 'report' | 'abort'

/** `at` is set when the ID is first seen. */
export type FindingDraft = Omit<Finding, 'at' | 'resolvedAt'>

export interface Verdict {
  /** New or changed findings. Repeating one costs nothing; repeating a resolved one reopens it. */
  findings?: readonly FindingDraft[]
  /** IDs of findings whose problem has gone away. They stay listed, with `resolvedAt`. */
  resolve?: readonly string[]
  /** IDs of processes that should answer with a `stack` record. Every mention is a new request. */
  stacks?: readonly string[]
  /** IDs of processes to end, once the findings of this check are durable. */
  abort?: readonly string[]
  /** Checks that cannot run, each with its reason, or with null if it runs after all. */
  off?: Readonly<Record<string, string | null>>
  /** Small JSON to store in the ledger under the detector's name. Every change costs a ledger entry. */
  totals?: unknown
}

/** One instance serves one aggregator process. It may keep state, but reads no clock and does no I/O. */
export interface Detector {
  readonly name: string
  /** Called about once a second while the run has probes, and once at its end. */
  check(input: DetectorInput): Verdict
}
