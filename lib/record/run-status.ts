/** What a run shows of itself: the shape of `status --json` and of the files that carry it. */

import type { Omission } from './omissions.ts'
import type { ArtifactProblem, ReferenceRead } from './artifact.ts'
import type { CheckOff, Finding, Goodput, PhaseTimes } from './diagnosis.ts'
import type { Failure } from './failure.ts'
import type { Asset, CountsOf, Reduce } from './index.ts'
import type { LaunchRecord } from './launch-history.ts'
import type { Provenance } from './provenance.ts'
import type { Continuation } from './run-state.ts'
import type { RequestedStop } from './stop.ts'

export type { Failure }

/** Points of JSON: NaN and infinities are strings. */
export type JsonNumber = number | string | null

/** A launch that logged metrics again from their first step, although it did not resume or restart. */
export interface Replacement {
  role: string
  /** Its number within the role, from 1. */
  launch: number
  /** The first of those metrics. */
  metric: string
  metricCount: number
  /** The first `WARNED_METRICS_MAX` of them. Earlier versions omit it. */
  metrics?: string[]
}

/** Replaced by the aggregator in the run directory, read by everybody else. Times are ms since the epoch. */
export interface RunStatus {
  run: string
  key: string
  /** Other IDs that its drop-ins have accepted, by which a resume finds it. */
  aliases?: string[]
  /** Present if its newest ranks log through the wandb drop-in. `resumeFrom`: the step of `resume_from`. */
  dropIn?: { name: 'wandb'; resumeFrom?: number }
  /** Its experiment key at Comet. Absent if that derives from `key`. */
  cometKey?: string
  project: string
  name: string
  /** Who started its first launch that has recorded a user. */
  user?: string
  /** Run directory. */
  dir: string
  /** Host of the aggregator. */
  host: string
  term: number
  state: string
  status: string | null
  /** Why the session was refused. */
  reason: string | null
  /** Why the ledger takes nothing now. */
  fault: string | null
  /** What of its ledger is damaged, or was set aside; absent when nothing is. */
  damages?: string[]
  /** How many entries the ledger had, and which file it was. Absent in files of earlier versions. */
  ledger?: { entries: number; inode: string; stamp?: string }
  /**
   * Set if the run is read from a bucket, which has so many ledger entries. `heardAt`: when its aggregator
   * last committed there; absent if it has stopped.
   */
  bucket?: { url: string; entries: number; heardAt?: number }
  /** Where the run was continued although a part of its history was missing; absent if nowhere. */
  gaps?: string[]
  /** How many of the admitted points the rewinds in force have superseded; absent if none. */
  rewound?: number
  /** The newest launches that replaced a metric from its first step without resuming; absent if none. */
  replacements?: Replacement[]
  /** Absent if nothing. */
  overwritten?: Overwritten
  /** Rows that may mix batches, or that hide values; absent if none. */
  rowWarnings?: RowWarning[]
  /** World size of the main role. */
  ranks: number
  /** Main roles first; absent when the run has only fixed ranks of the default role. */
  roles?: RoleStatus[]
  /** The run that its job was to resume, if that job failed before any rank had joined. */
  inPlaceOf?: string
  /** Absent unless the run is a fork. */
  fork?: ForkStatus
  startedAt: number
  endedAt: number | null
  /** The time between the run's jobs, in which none of its processes ran; absent if there is none. */
  queuedMs?: number
  /**
   * In a job with several runs, set once the run has ended, or a later run has begun and its main role has no
   * live process. `endedAt`: when the last one ended. `finished`: none is live, and they have succeeded.
   */
  trial?: { endedAt: number; finished?: true }
  updatedAt: number
  /** In time order, without workers that we stopped. */
  failed: Failure[]
  /** What ended the job from outside; absent when nothing did. */
  stopped?: StopStatus
  /** Why and where `should_stop()` returned true; absent if it did not. */
  requestedStop?: RequestedStop
  processes: ProcessStatus[]
  members: MemberStatus[]
  /** What `members` and `failed` omit of launches that ended long ago; absent if nothing. */
  omitted?: OmittedStatus
  /** Rendezvous IDs of the jobs that are running; absent if none is, or if the run has only one job. */
  liveJobs?: string[]
  /** Instances that have not ended but send no heartbeats, as when their node died; absent if none. */
  unheard?: string[]
  params: ParamStatus[]
  /** What `init` was given, or the settings say; absent when nothing was. */
  group?: string
  notes?: string
  /** Why files were refused: the first 20 reasons. */
  unlogged?: string[]
  /** Of `run.tags`, `run.other` and `run.asset`; absent when there are none. */
  tags?: string[]
  others?: ParamStatus[]
  /** Values of `run.summary` and of `define_metric(summary=)`; absent when there are none. */
  summary?: ParamStatus[]
  /** All are counted, the newest are listed. */
  assets?: { count: number; newest: AssetStatus[] }
  /** Assets whose files had not reached the head node when the run ended. */
  unreceived?: { count: number; newest: Pick<AssetStatus, 'name' | 'host' | 'sha256'>[] }
  /** Versions that were made of `run.artifact`, and what is still to come; absent when there are none. */
  artifacts?: ArtifactsStatus
  /** Versions and aliases that are not stored, or not yet; absent when there are none. */
  artifactProblems?: ArtifactProblem[]
  /**
   * Histograms and confusion matrices by name, with the highest step logged, even if a rewind has superseded
   * it; absent when there are none.
   */
  counts?: CountsOf[]
  /** Histograms and confusion matrices of unmatched calls, which are not merged. Absent if none. */
  unmatchedCounts?: number
  /** What made it; absent where nobody has found out, or was not to. */
  provenance?: Provenance
  /** The newest starts of each role's ranks; absent while no role was started twice. */
  launches?: LaunchStatus[]
  /** The newest calls of `resume()` and `load_state_dict()`, once for all ranks. */
  rewinds?: RewindStatus[]
  /** The highest step of each role's own metrics, after rewinds. Absent in files of earlier versions. */
  lastSteps?: { role: string; step: number }[]
  /** For `init()` in a job that continues the run. Absent in files of earlier versions. */
  continuations?: ({ role: string } & Continuation)[]
  /**
   * The job's first run, and the labels of the latest ranks; see `Bodies['open']`. `outlived`: these ranks
   * have finished, and their job went on without completing. `leavesProject`: only some of them named the
   * project.
   */
  stage?: { of: string; labels: string[]; outlived?: true; leavesProject?: true }
  metricCount: number
  /** The newest row of each metric, as many as are shown. */
  metrics: MetricStatus[]
  books: BooksStatus
  health: HealthStatus
  /** Oldest first. Absent only in files of earlier versions; readers show an empty array then. */
  findings?: Finding[]
  /** Absent where it cannot be known, as in a run without PyTorch optimizer steps. */
  goodput?: Goodput
  /** One entry per role. Absent in a run without PyTorch optimizer steps. */
  phases?: PhaseTimes[]
  /** Diagnosis checks and automatic metrics that are off, with the reason. Absent if none. */
  checksOff?: CheckOff[]
  /** Calls of `alert()` that were rate-limited, and old alerts that are no longer listed. Absent if none. */
  alertsDropped?: number
  /** In the last status of a run without a supervisor: IDs of findings and notices to print at exit. */
  findingsAtExit?: string[]
  /** What the job's stderr got about backends, rewinds, the fork and checks that are off. Absent if none. */
  notices?: { id: string; line: string }[]
  /** Newest system metrics of each node, by lowest rank; absent when there are none. */
  nodes?: NodeStatus[]
  backends: BackendStatus[]
  /** One per node that has an agent; absent in pictures of older versions. */
  clocks?: ClockStatus[]
  /** Connections that were closed since they did not prove the run secret. */
  denied?: number
}

export interface OmittedStatus {
  launches: number
  /** By role. `books` includes their points. */
  members: Record<string, number>
  failed: number
}

export interface RoleStatus {
  role: string
  /** It decides the status of the run. */
  main: boolean
  /** World size; 0 for a role that is only a pool. */
  ranks: number
  /** Fixed ranks, and pool processes, that have joined so far. */
  joined: number
  pool: number
  live: number
  /** How it ended; null while one of its processes is live. */
  status: string | null
}

export interface StopStatus {
  /** As it came to the supervisor on `host`. */
  signal: string
  host: string
  at: number
  /** What the batch system says of it: `preemption`, `time limit` … */
  by?: string
}

export interface BackendStatus {
  name: string
  state: string
  /** Points that it has not taken yet; of one that gets no rows, events. */
  pending: number
  /** Why it takes nothing now, or what it refused last. */
  fault?: string
  /** Points that it refused for good, that were left out by rule, and that it may have got twice. */
  rejected?: number
  thinned?: number
  resent?: number
  /** Rows of which it got the value only, not how ranks differ. */
  shortened?: number
  /** What it rejected or was not sent, with names and reasons. Absent if nothing. */
  omissions?: Omission[]
  /**
   * What the run has and this backend cannot take. Histograms and matrices are counted by name. Of a file
   * over 2 GiB, a backend gets at most the path. Absent if nothing.
   */
  unsupported?: {
    versions?: number; assets?: number; largeFiles?: number; histograms?: number; confusionMatrices?: number
  }
  /** How long (ms) the oldest row waits to be sent. */
  ageMs?: number
  /** What it took and does not show, as `sync` has looked. */
  missing?: string
  /** Assets that it has not taken yet, that it refused for good, and bytes sent of those on their way. */
  assets?: { pending: number; rejected?: number; bytes: number }
  /** The same for complete versions of artifacts; `refusal` says why the last one was rejected. */
  versions?: { pending: number; rejected?: number; refusal?: string; bytes: number }
  /** File with what it has not taken, for its tracker's own tools. */
  archive?: string
  /** Calls of the last window, and how many the budget allows. */
  use?: { used: number; max: number; windowMs: number }
  /** Calls since the process that serves the run began. */
  calls?: CallsStatus
  /** What is not as it should be, though it works. */
  warning?: string
  /** Where people see the run there. */
  link?: string
  /** The Comet workspace or W&B entity; absent for the default of the API key. */
  owner?: string
}

export interface CallsStatus {
  made: number
  /** Answered 429. */
  throttled: number
  /** The key was refused (401, 403). */
  denied: number
  /** Answered 5xx, or not at all. */
  failed: number
  /** The slowest first, a few. */
  slowest: SlowCall[]
}

export interface SlowCall {
  /** When it began, ms since the epoch, and how long it took, ms. */
  at: number
  ms: number
  /** Method and path. */
  call: string
  /** Of HTTP; a text: the error that came in place of an answer. */
  status: number | string
}

/** One asset, by who logged it first; its content is `<dir>/.assets/<sha256>` on that host. */
export interface AssetStatus extends Omit<Asset, 'metadata'> {
  host: string
  rank: number
}

/** All are counted, the newest are listed. */
export interface ArtifactsStatus {
  count: number
  newest: VersionStatus[]
  /** Parts that are in no version yet; absent when there are none. */
  pending?: PendingPart[]
  /** Versions and URIs that the run has read; absent: none. */
  used?: string[]
  /** What was behind the URIs of `used`. */
  references?: ReferenceRead[]
  /** Versions that are stored locally, and have waited too long for a number from their bucket. */
  unnumbered?: (Pick<VersionStatus, 'name' | 'step' | 'call' | 'repeat' | 'at'> & { reference: string })[]
  /** Versions, as `name:3`, whose upload to the run's bucket was given up. */
  lost?: string[]
  /** The bucket that has assigned all of these numbers. */
  numberedBy?: string
  /** Grows while the head itself has files read that an agent has left. */
  signs?: number
}

export interface VersionStatus {
  name: string
  version: number
  step: number | null
  files: number
  bytes: number
  /** When it was last said, ms since the epoch. */
  at: number
  /** Without a step: how often its name had been said before. */
  call?: number
  /** How often its name had been logged at its step before; absent: 0. */
  repeat?: number
  /** Ranks whose part never came; absent: it is complete. */
  missing?: string
}

export interface PendingPart {
  name: string
  step: number | null
  /** As of a version. */
  call?: number
  repeat?: number
  rank: number
  host: string
  /** What is wrong with its files. */
  error?: string
}

export interface ClockStatus {
  host: string
  /** Clock of the head less clock of this node (ms); null on the head's own node. */
  offsetMs: number | null
  agentPid: number
}

export interface ProcessStatus {
  role: string
  host: string
  pid: number
  /** Clock ticks since boot, so that a reused pid is not taken for it; 0 unknown. */
  procStart: number
}

/** One worker instance. Counts are points, `refused` values. */
export interface MemberStatus {
  /** Absent for the default role. */
  role?: string
  /** Its rank was assigned (`rank="auto"`). */
  pool?: true
  rank: number
  instance: string
  attempt: number
  host: string
  pid: number
  procStart: number
  state: string
  lastStep: number | null
  logged: number
  admitted: number
  lost: number
  pending: number
  refused: number
  /** Journal bytes that its agent still holds, null before the first beat. */
  backlogBytes: number | null
  /** Age of its newest record, null when it is not live. */
  lagMs: number | null
  /** Its coordinate in each dimension of `init(mesh=...)`. */
  mesh?: Record<string, number>
  /** Its first records are in another ledger: that of a head that was lost. */
  before?: { ledger: string; records: number }
}

export interface NodeStatus {
  host: string
  /** Lowest rank there. */
  rank: number
  /** Whole seconds since the start of the run. */
  step: number
  /** `sys/cpu` as `cpu`, …; those of single ranks are in the export. */
  values: Record<string, number>
}

export interface MetricStatus {
  metric: string
  /** Absent in files of earlier versions: the default role. */
  role?: string
  step: number
  value: JsonNumber
  min: JsonNumber
  max: JsonNumber
  minRank: number | null
  maxRank: number | null
  count: number
  expected: number
  sealed: boolean
  /** The newest sealed row, while the row above still lacks ranks. */
  lastSealed?: Omit<
    MetricStatus,
    'metric' | 'role' | 'sealed' | 'lastSealed' | 'best' | 'overall' | 'goal' | 'stepMetric'
  >
  /** The best closed row, where `define` said what is best; absent while it is being recomputed. */
  best?: { step: number; value: number }
  /** Of a rate: the run's own count per second of its own training. It stands for the run in lists. */
  overall?: number
  /** Whether the lowest or the highest value is best, if `define` declared it. */
  goal?: 'min' | 'max'
  /** The metric that is its x axis, if `define` declared one. */
  stepMetric?: string
  /** Its highest step, if a rewind has abandoned that and it was not logged again. Not of `torch/*`. */
  abandonedUpTo?: number
}

/** A status of 0.1.0 has only the first four fields. */
export interface LaunchStatus extends Partial<Pick<LaunchRecord, 'firstStep' | 'ending' | 'changes'>> {
  role: string
  /** From 1 within the role, in order of start. */
  launch: number
  /** Its world size. */
  ranks: number
  startedAt: number
}

export interface RewindStatus {
  role: string
  /** Null: pool processes called it. */
  launch: number | null
  step: number
  time: number
  /** The globs that it was limited to. */
  metrics?: string[]
  /** The script did not ask for it, but trained earlier steps again. */
  inferred?: true
}

export interface ParamStatus {
  key: string
  /** The value of most ranks (of the lowest rank on a tie), unless `reduce` is present. */
  value: unknown
  /** In a summary: how the ranks' numbers were combined. Absent if `value` is that of every rank. */
  reduce?: Reduce
  /** Present when ranks disagree: every value with its ranks. */
  divergence?: { value: unknown; ranks: string }[]
  /** The role that `value` and `divergence` describe; absent for the default role. */
  role?: string
  /** Further roles that have another value, or whose ranks disagree. */
  otherRoles?: ({ role: string } & Pick<ParamStatus, 'value' | 'reduce' | 'divergence'>)[]
}

/** What the stream itself tells. Ranks are ranges as in `0-3,7`; null and empty: nothing wrong. */
// Ranks are compared within their role only. `role` is absent for the default role.
export interface ForkStatus {
  /** The ID of the parent run. */
  run: string
  /** The first step that was not copied. */
  step: number
  state: 'copying' | 'complete' | 'failed'
  /** Why the copy failed. */
  error?: string
}

export interface HealthStatus {
  /** The live rank whose last record is the oldest. */
  lag: { role?: string; rank: number; ms: number } | null
  /** The ranks of the open straggler findings, worst first. */
  stragglers: Straggler[]
  hang: {
    role?: string
    ranks: string
    /** The lowest of their last steps. */
    sinceStep: number
    forMs: number
    /** Highest step of the other ranks; null: all ranks have stopped. */
    others: number | null
    /** The ID of the finding that this repeats. */
    finding?: string
  } | null
  /** Per metric the first value that is not finite, by step, then rank. */
  firstNaN: OddValue[]
  /** Ranks of the main role that never came, or are live and not heard of. */
  missing: string | null
  /** The same for each role that misses ranks; absent unless one of them is not the default role. */
  missingByRole?: { role: string; ranks: string }[]
}

export interface Straggler {
  role?: string
  rank: number
  /** Its own part of a step to that of the usual rank. */
  ratio: number
  /** If it was found by log times: its time of a step, ms. */
  stepMs?: number
  /** Only in runs of earlier releases: how much later than the others it logged a step, ms. */
  lateMs?: number
  /** The ID of the finding that this repeats. */
  finding?: string
}

export interface OddValue {
  role?: string
  metric: string
  rank: number
  step: number
  kind: 'NaN' | 'Infinity' | '-Infinity'
  /** `rank` logged the value, but may have received it from another rank through averaging. */
  originUnknown?: true
}

export const GOOD_HEALTH: Readonly<HealthStatus> = {
  lag: null, stragglers: [], hang: null, firstNaN: [], missing: null,
}

/** Sums over all workers, in points. */
export interface BooksStatus {
  logged: number
  admitted: number
  /** In sealed rows. */
  merged: number
  lost: number
  pending: number
  /** Admitted, in rows that are not sealed yet. */
  open: number
  /** Admitted and replaced by a later value of the same rank and step. */
  superseded: number
  /** Admitted and out of the rows, since another life held the rank or the call is unmatched. */
  rejected: number
  /** Of those rejected: of calls without a step that match no call of a lower rank. Absent if none. */
  unmatched?: number
  /** Values that are no points. */
  refused: number
}

export const NO_BOOKS: Readonly<BooksStatus> = {
  logged: 0, admitted: 0, merged: 0, lost: 0, pending: 0, open: 0, superseded: 0, rejected: 0, refused: 0,
}

/** Where the aggregator of a run is, or was. */
export interface Endpoint {
  run: string
  /** Run directory. */
  dir: string
  meeting: string
  /** Address, and the name of the host behind it. */
  host: string
  hostname: string
  port: number
  pid: number
  procStart: number
  /** The aggregator's user; absent in files of earlier versions. */
  uid?: number
  term: number
  ledger: string
  key: string
  state: string
  /** For other nodes, once the aggregator listens for them: port and addresses, CURVE with this secret. */
  wide?: { port: number; addresses: string[]; secretFile: string }
  /** It began to listen for other nodes because a job joined from one. */
  widened?: true
  /** It has taken over from the aggregator of a lost node. */
  adopted?: true
  /** Of one pod that found no other. */
  apart?: true
}

/** The values that processes replaced by going back without a rewind. `metric` has the most. */
export interface Overwritten {
  points: number; role: string; metric: string; metricCount: number
  /** As in `Replacement`. */
  metrics?: string[]
}

/** Where two ranks that log a metric without a step first disagree. Only earlier releases stored it. */
export interface StepDifference {
  step: number
  /** The first has a value at `step`, and the second has skipped it. */
  ranks: [number, number]
}

export type RowProblem =
  | ({ kind: 'step-drift' } & StepDifference)
  /** Two ranks without a common clock have made these numbers of calls without a step. */
  | { kind: 'unequal-calls'; ranks: [number, number]; calls: [number, number] }
  | { kind: 'repeated-step' | 'concurrent-children' }

export type RowWarning = RowProblem & {
  role: string
  /** The first `WARNED_METRICS_MAX` of them. */
  metrics: string[]
  metricCount: number
}
