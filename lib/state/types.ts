/**
 * The shapes that the model of a run shares with the aggregator, with lib/query and with the commands.
 */
import type { DamagedBody, Entry } from '../ledger/index.ts'
import type { ArtifactPart, ArtifactProblem, CommittedVersion } from '../record/artifact.ts'
import type { Finding } from '../record/diagnosis.ts'
import type { Departure, InstanceId, LostPoints, Origin } from '../record/index.ts'
import type { Row } from '../record/row.ts'
import type { RunEvent } from '../record/run-event.ts'
import type { ForkStatus, Overwritten, RowProblem } from '../record/run-status.ts'
import type { Batch } from '../wire/index.ts'
import type { StoredAggregate } from './rows/aggregates.ts'
import type { OutboxNote } from './accounting/delivered.ts'
import type { Run } from './steps.ts'

export type { Batch, Entry, Row }

export interface StateOptions {
  sealAfterMs: number
  joinTimeoutMs: number
  openRowsBytesMax: number
  /**
   * `decodeBatch` of room wire; given from outside, so that laws can be tested on batches that never were
   * bytes.
   */
  decode: (blob: Uint8Array) => Batch
  /** Some backend wants rows, so sealed rows that change are decided upon. */
  amends?: boolean
  /** The steps of some backend must ascend, so unordered rows are decided upon. */
  ascends?: boolean
  /** False: values are not looked at, and batches may come without; members and closed rows are the same. */
  values?: boolean
  /** A relay's copy of a run: `launch` notes come from the original, which had the heartbeats. */
  relayed?: boolean
  /** See ARCHIVE_SIZES. Tests use small ones. */
  archiveSizes?: { keptLaunches: number; keptProcesses: number; least: number }
}

/** A note that is ready for `Ledger.append`; `at` is the time that the decision was given. */
export interface NoteDraft<Kind extends keyof Notes = keyof Notes> {
  type: 'note'
  at: number
  kind: Kind
  body: Notes[Kind]
}

/** Bodies of the ledger's notes, by kind. Unknown kinds and fields are ignored. */
export interface Notes {
  /**
   * A new instance. Records below `first` are in ledger `ledgerBefore`, or lost.
   * `offset`: aggregator clock minus the node's, ms, as estimated when it joined, and at most `blur` ms from
   * the truth (absent: 0). Orders the lives of a rank.
   */
  joined: JoinedBody
  /** This instance holds its rank at the same time as `holder`: its points are rejected. */
  conflict: { instance: InstanceId; holder: InstanceId }
  /** This instance follows `after`, which had not ended when it joined: its held points may merge. */
  heir: { instance: InstanceId; after: InstanceId }
  /** This instance belongs to the launch of `peer`, or starts a new one. */
  launch: { instance: InstanceId; peer: InstanceId | null }
  /** Last and best rows, recomputed after closed rows changed. */
  summary: SummaryBody
  /** What a rewind discards. Replaces an earlier note about the same call. */
  cut: CutBody
  /** The metrics that show training after a load, or in a launch that repeats steps. */
  retraining: RetrainingBody
  skip: { instance: InstanceId; from: number; to: number; points: LostPoints; cause: string }
  ended: EndedBody
  /** A frame whose calls without a step cannot be matched yet. */
  waiting: WaitingBody
  seal: SealBody
  /** These held rows go to the backends. */
  release: { groups: RowGroups }
  /** Backends whose steps must ascend get these metrics again, from their lowest unordered row on. */
  repeat: { metrics: [number, number][] }
  /** The sealed rows that late points changed since the last such note go to the backends anew. */
  amend: Record<string, never>
  outbox: OutboxNote
  session: Record<string, unknown>
  /** Somebody is to be told; before anybody is. */
  event: RunEvent
  /** Replaces an earlier finding with the same ID. */
  finding: Finding
  /** What a detector keeps across restarts of the aggregator. Replaces its earlier totals. */
  totals: { detector: string; totals: unknown }
  /** `host`: of the aggregator that holds it; `supervised`: a supervisor started it, and is to join. */
  term: { term: number; host?: string; supervised?: boolean }
  /** Files of a version that the head has had stored itself, since their agent had left. */
  part: ArtifactPart
  /** Committed to the registry. */
  version: CommittedVersion
  /** All versions whose upload to the run's bucket was given up, as `name:3`. */
  'lost-versions': { ids: string[] }
  /** The total so far (query/overwrites.ts). `revision` tells whether it is outdated. */
  overwrites: { revision: string; found?: Overwritten }
  /** What a check of the rows has found (aggregator/status/row-checks.ts). */
  'row-reports': RowReport[]
  /** Whether Comet gets this instance's records that are marked `isCandidate`, also its earlier ones. */
  'comet-writer': { instance: InstanceId; isWriter: boolean }
  /** The run is a fork. The last such note holds. */
  fork: ForkBody
  /** First in a ledger: the one before could not be read, and is now `file`. */
  aside: { file: string; why: string }
  /** The run was continued from a ledger that had fewer entries than its status.json counted, or is gone. */
  gap: { found: number; expected: number; deleted?: { hasValues: boolean } }
  /** Never appended: what the ledger gives in the place of what it cannot. */
  damaged: DamagedBody
}

/** One sighting of a problem. `member`: the index of a process that took part. */
export type RowReport = RowProblem & { role: string; metrics: string[]; member: number }

export interface JoinedBody {
  origin: Origin
  first: number
  ledgerBefore: string | null
  offset: number
  blur?: number
  /** Assigned to a pool process. */
  rank?: number
  /** Absent in ledgers of versions that knew no launches: there, values replace each other by rank only. */
  launches?: true
  /** From this note on, backends get the counts of a step again when it is retrained. */
  recounts?: true
  /** Defined below `first`. */
  layouts?: { id: number; names: string[] }[]
}

/** `dir`, `ledger`, `pos`: the parent's directory, the ID of its ledger, and the last entry that is read. */
export interface ForkBody extends ForkStatus {
  dir: string
  ledger: string
  pos: number
  /** The state that it is forked at, in place of `step`. */
  at?: string
  /** The records are copied in the order of the parent. Absent in notes of earlier versions. */
  ordered?: true
  /** For the job's stderr. */
  warnings?: string[]
}

/** `instance` and `seq`: one call of the rewind. `pos`: the last entry that was taken into account. */
export interface CutBody { instance: InstanceId; seq: number; pos: number; cut: Cut }

/** `instance` and `seq`: a load, or with seq 0 a process of the launch. `metrics`: ranges of IDs. */
export interface RetrainingBody extends Omit<CutBody, 'cut'> {
  metrics: [number, number][]
}

/** Metrics are ranges of IDs, as in a seal note, and processes are member indexes. */
export interface Cut {
  /** The last step that survives of the metrics that are not timed. Null: all of them survive. */
  step: number | null
  /** The metrics that are cut at a moment in time, with the last step that survives of each pass. */
  timed: { metrics: [number, number][]; passes: (readonly [member: number, pass: number, limit: number])[] }[]
  /** One process of each launch that came wholly after the moment. */
  launches: number[]
  /** The seqs of the histograms and media that are discarded, besides those of `launches`. */
  records: [member: number, seqs: Run[]][]
  /**
   * Who took the state and when, by the aggregator's clock. `isMissing`: its record is not in the ledger.
   * `isDoubtful`: the cut may keep steps of the next checkpoint. `until`: its weights lasted until this time.
   */
  saved?: { member: number; time: number; until?: number; isMissing?: true; isDoubtful?: true }
  /** Values of evaluation jobs that do not rank the run: those after `step`, up to each process's seq. */
  scores?: { step: number; metrics: [number, number][]; members: [member: number, seq: number][] }
  /** The calls of `artifact()` that it abandons. */
  versions?: [member: number, seq: number][]
  /** How many points it discards. Absent in notes of earlier versions. */
  points?: number
  /** For the job's stderr. */
  line?: string
  /** What the ledger lacks, if it ends before the state. */
  gap?: string
  /** `rankzero undo-rewind` has withdrawn the rewind. */
  isUndone?: true
}

export interface EndedBody {
  instance: InstanceId
  /** Last record that was written; `logged`, `lost`, `refused` are the owner's own counters. */
  seq: number
  logged: number
  lost: number
  refused: number
  departure: Departure
  at: number
  /** The counters are the last known, not the final ones. */
  estimated?: boolean
  /** Of those lost: their values were on the way from a device when the owner was killed. */
  underway?: number
}

export interface WaitingBody {
  instance: InstanceId
  lastSeq: number
  points: number
  /** A blob in base64, or the end of the process. */
  frame: string | EndedBody
}

export type SealedBy = 'progress' | 'deadline' | 'memory' | 'drain'

/** Each group is (metric ids as inclusive ranges) × (steps as runs start, stride, count). */
export type RowGroups = { metrics: [number, number][]; steps: [number, number, number][] }[]

/** Rows closed by one decision. */
export interface SealBody {
  by: SealedBy
  groups: RowGroups
  /** Backends get them only at a `release` note: they wait for ranks that have logged no step above this. */
  heldFor?: number
}

export type Verdict = 'take' | 'duplicate' | 'unknown' | { gap: number }

/** What an agent's BEAT says of one instance. Soft state: never in the ledger. */
export interface BeatFacts {
  instance: InstanceId
  alive: boolean
  logged: number
  lost: number
  backlog: number
}

/**
 * `live`: joined, not ended. `suspect`: joined while another life of its rank had not ended, verdict pending.
 * `rank-conflict`: rejected. `ended`: its owner is gone and everything it left was admitted or booked.
 */
export type MemberState = 'live' | 'suspect' | 'rank-conflict' | 'ended'

/** One instance as shown to status and session. A snapshot: later entries don't change it. */
export interface MemberView {
  instance: InstanceId
  origin: Origin
  rank: number
  /** Place among the lives of its rank in order of start, from 1. */
  attempt: number
  state: MemberState
  joinedAt: number
  acked: number
  /** The first record that this ledger can have, and the ledger that has those before. */
  first: number
  ledgerBefore: string | null
  /** Its highest step since it last went back; null before its first values. */
  lastStep: number | null
  /** Time of the last record (ms, the node's clock), null before the first. */
  lastTime: number | null
  /** Bodies of its `open` and `end` records, when they came. */
  open: Record<string, unknown> | null
  end: Record<string, unknown> | null
  ended: EndedBody | null
  /** Holder of the rank, for `rank-conflict`. */
  holder: InstanceId | null
  /** Weights that were ≤ 0 or not finite, and counted as 1. */
  badWeights: number
  textLines: number
  alive: boolean | null
  backlog: number | null
  heardAt: number | null
}

/** The books of one instance, all in points but `refused` (values). */
export interface InstanceBooks {
  instance: InstanceId
  /** Absent for the default role. */
  role?: string
  rank: number
  attempt: number
  state: MemberState
  /** Its points were copied from the parent of this fork. */
  inherited?: true
  /** It is no process, but holds the total and the rate of this metric. */
  derivedFrom?: string | undefined
  /** logged = admitted + lost + pending, unless `missing` says otherwise. */
  logged: number
  admitted: number
  /** Records that the ledger holds twice, in points; 0 unless it was edited. */
  duplicates: number
  lost: number
  /** Of those lost: on the way from a device when the process was killed. */
  underway: number
  pending: number
  refused: number
  /** Of those admitted: of calls that the aggregator found no row for. Absent if there are none. */
  unmatched?: number
  /** Points that the counters of the owner prove and that neither the ledger nor a skip accounts for. */
  missing: number
  /** Ranges of seq that are in no batch and no skip below `acked`. */
  holes: [number, number][]
  estimated: boolean
  /** local: admitted = delivered + superseded + rejected + open. */
  local: { delivered: number; superseded: number; rejected: number; pending: number }
}

export interface EventView {
  instance: InstanceId
  seq: number
  time: number
  event: Record<string, unknown>
}

export interface Point {
  metric: string
  role: string
  step: number
  rank: number
  value: number | string
  weight: number | string | null
  /** ms since the epoch. */
  time: number
  instance: InstanceId
  attempt: number
  superseded?: true
  /** Of `sys/` points. */
  node?: string
  /** Why it is in no row: an earlier process held its rank, or its call matched none of a lower rank. */
  rejected?: 'rank-conflict' | 'unmatched'
}

export interface Audit {
  /** Added by `rankzero audit`: assets whose files are not in the store. */
  missingFiles?: { name: string; step: number | null; rank: number; host: string; sha256: string | null }[]
  run: string
  status: string | null
  ranks: (Omit<InstanceBooks, 'missing' | 'holes' | 'estimated' | 'local' | 'underway'> & {
    missing?: number
    underway?: number
    estimated?: true
  })[]
  backends: {
    name: string
    delivered: number
    thinned: number
    superseded: number
    rejected: number
    pending: number
    resent: number
    /** Where there are any, and it has a place for them. */
    assets?: FileBooks
    versions?: FileBooks
  }[]
  balanced: boolean
  complete: boolean
  /** One sentence per equation that does not hold. */
  problems: string[]
  /** Versions and aliases that are not stored; absent when there are none. */
  artifactProblems?: ArtifactProblem[]
}

/** Assets or versions at one backend: logged = delivered + rejected + pending + lost. */
export interface FileBooks {
  logged: number; delivered: number; rejected: number; pending: number; lost?: number
}

type Stored = number | string

export interface Summary {
  /** `Metric.id`. */
  metric: number
  best: { step: number; value: number } | null
  /** The highest closed row. `member` is `Member.index`. */
  last: { step: number; points: (readonly [member: number, value: Stored, weight: Stored])[] } | null
  /** Absent unless the metric has summary kinds and rows. */
  aggregate?: StoredAggregate
}

/** `pos`: the last ledger entry that the summaries take into account. */
export interface SummaryBody { pos: number; metrics: Summary[] }
