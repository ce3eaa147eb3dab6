/**
 * Room record: the vocabulary of what is logged. Types and small total functions only.
 *
 * In: nothing. Out: the names that journal, wire, ledger and aggregator share.
 * Invariants: seq counts the records of one instance from 1 without gaps; a value is an IEEE double.
 * It does not encode bytes (journal, wire) and does not decide anything (aggregator).
 */
import type { TrackerChoices } from './destination.ts'
import { isUnmatched } from './call-mark.ts'
import type { StopEvent } from './stop.ts'

import type { Follows } from './run-state.ts'
import type { ArtifactBody } from './artifact.ts'
import type { Confusion } from './confusion.ts'
import type { Histogram } from './histogram.ts'
import type { Runtime, Told } from './provenance.ts'

/** One life of one logger: 128 random bits as 32 lower-case hex digits. */
export type InstanceId = string

/** Record kinds; the numbers are in the journal and wire formats. `pad` fills a ring's end and has no seq. */
export const Kind = {
  pad: 0,
  /** Defines a layout: body `{ id, names }`. May be repeated; equal ids always have equal names. */
  layout: 1,
  /** One log() call: step, time, weight, and one double per name of its layout. */
  values: 2,
  params: 3,
  text: 4,
  define: 5,
  resume: 6,
  lost: 7,
  refused: 8,
  event: 9,
  end: 10,
  /** First record of an instance: what init() was told. */
  open: 11,
  asset: 12,
  /** What is said of the experiment beside parameters. */
  facts: 13,
  /** Counts that add up over ranks: a histogram, or a confusion matrix. */
  counts: 14,
  /** Versions: what a rank says of one, what is stored of it, what was read (artifact.ts). */
  artifact: 15,
  /** A call of `stateDict()`. */
  checkpoint: 16,
} as const
export type Kind = (typeof Kind)[keyof typeof Kind]

/** Readers pass on what they do not know, up to this kind: a later version's. */
export const KIND_MAX = 63

/** In one part of a split run: stands for a log() call whose metrics are all in other parts. */
export const KIND_VALUES_ELSEWHERE = (KIND_MAX - 1) as Kind

/**
 * How the values of all ranks at one step are combined. `last` is the value of the highest rank, and `rank0`
 * that of rank 0.
 */
export type Reduce = 'mean' | 'sum' | 'min' | 'max' | 'last' | 'rank0'
export const REDUCES: readonly Reduce[] = ['mean', 'sum', 'min', 'max', 'last', 'rank0']

/** How several values of one process in one step are combined. */
export type MergeMode = 'last' | 'mean' | 'sum' | 'min' | 'max'
export const MERGES: readonly MergeMode[] = ['last', 'mean', 'sum', 'min', 'max']

/** Whether the lowest or the highest value of a metric is the best. */
export type Best = 'min' | 'max'
export const BESTS: readonly Best[] = ['min', 'max']

/** The statistics that wandb's `define_metric(summary=)` can select. */
export const SUMMARY_KINDS = ['min', 'max', 'mean', 'first', 'last'] as const
export type SummaryKind = (typeof SUMMARY_KINDS)[number]

/** JSON bodies of the payload kinds. Unknown fields are kept and ignored. */
export interface Bodies {
  open: {
    project?: string; name?: string; key?: string; source: string; config?: Record<string, unknown>
    runtime?: Runtime
    /** The ID by which a drop-in's script knows the run. */
    alias?: string
    /** Set by the wandb drop-in. `resumeFrom`: the last step that the script's `resume_from` keeps. */
    dropIn?: { name: 'wandb'; resumeFrom?: number }
    /** Of a drop-in's script. */
    choices?: TrackerChoices
    /** Whether a launcher's restart or a Slurm requeue started the process. Earlier clients omit it. */
    restarted?: boolean
    /** Whether to continue the run that has `key`. */
    resume?: 'allow' | 'must' | 'never'
    /** The directory of the run whose history before `forkStep` this one starts with. */
    forkFrom?: string; forkStep?: number
    /** The state to fork at. `forkStep` is then its step. */
    forkState?: string
    /**
     * Lets a resumed job find this run. `of`: the ID of the job's first run. `label`: `namedOf` and digests
     * of the config, the command and the script, joined by colons.
     */
    stage?: { of: string; label: string }
  }
  layout: { id: number; names: string[] }
  params: { params: Record<string, unknown> }
  /** `stream`: captured from there; without it, said by `run.text`. */
  text: { line: string; cut?: boolean; stream?: 'stdout' | 'stderr' }
    // Output that was recorded without `capture`, which only the console shows.
    | { printed: string; cut?: boolean; stream: 'stdout' | 'stderr' }
  /** How rows are shown over ranks, which of them is the best one, or both. */
  define: {
    metric: string; reduce?: Reduce; best?: Best; over?: string[]; merge?: MergeMode; stepMetric?: string
    /** From an integration, for an exact name. Any `reduce` that matches the name takes precedence. */
    defaultReduce?: Reduce
    /** From the wandb drop-in. It replaces the earlier list of this name or pattern. */
    summary?: SummaryKind[]
    rate?: true
  }
  /**
   * `rule` and `awaits` are absent in records of earlier versions, which are read as before. A state applies
   * at the process's next optimizer step (`isTraining`) or, with `value`, once its metrics show training.
   * With `followsLineage`, it also applies once training continues from a state that was taken after it.
   */
  resume:
    | { step: number; metrics?: string[]; rule?: 2 }
    | { state: string; awaits?: 'update' | 'value'; followsLineage?: true }
  /**
   * `pending`: steps and names of calls that precede the moment and are written later. If a state has several
   * records, the last one is its moment.
   */
  checkpoint: {
    state: string
    pending?: [step: number, names: string[]][]
    /** The optimizer steps that the process has made. Absent if they are not counted. */
    updates?: number
    /** The process will report its next optimizer step (`isTraining`). */
    awaits?: 'update'
  }
  /** Points that log() accepted and that no room was left for, since the last such record. */
  lost: { points: Record<string, number>; cause: string }
  /** Values that are no points, since the last such record, by metric and by cause. */
  refused: { values: Record<string, number>; causes: Record<string, number> }
  /** What a supervisor saw; see SupervisorEvent. */
  event: SupervisorEvent
  asset: Asset
  /** `provenance`: of an agent. */
  facts: {
    name?: string; group?: string; notes?: string; tags?: string[]; others?: Record<string, unknown>
    summary?: Record<string, unknown>; provenance?: Told
    /** A key of the summary that the process has logged since. In wandb, that replaces its value. */
    unassigned?: string
    /** Source files that a trainer has loaded since its `open` record. */
    sources?: string[]
    /** Why a file was refused. */
    unlogged?: string
    alert?: { title: string; text: string; level: string; step: number | null }
    /** Calls of `alert()` that the process has dropped since its last such record. */
    alertsDropped?: number
    /** A drop-in got several values of this metric at one step, which its library would all show. */
    repeatedMetric?: string
    /** Trackers that keep several values of a step get all of this process's, as from MLflow's client. */
    keepsRepeats?: true
    /** The process waits to read what it has logged. */
    isReading?: true
    /** The process has made an optimizer step since it loaded or took a state. */
    isTraining?: true
    /** Only in a fork's copy of a process, which has no rewinds: the original went back here. */
    startsPass?: true
    /** The Comet drop-in adds fields that begin with `comet` (docs/contributing/backends.md). */
    [field: `comet${string}`]: unknown
  }
  artifact: ArtifactBody
  counts: { name: string; step: number } & ({ histogram: Histogram } | { confusion: Confusion })
  /** `logged` counts all points that log() accepted, lost ones included. */
  end: {
    exit: number | null; error?: { type: string; message: string }; logged: number; refused: number
    /** The process is about to terminate by this signal; `exit` is null. */
    signal?: string
    /** SIGTERM has stopped the training, in a framework that then exits with 0. */
    interrupted?: true
    /** An exit hook has assumed the status 0: Python shows `raise SystemExit(1)` to none. */
    assumed?: true
  }
}

/** What adds up over ranks beside metrics. */
export type CountsType = 'histogram' | 'confusion'

/** Null: of an unmatched call, or a body that no logger of ours writes. `[type]` is not checked. */
export function countsOf(body: Record<string, unknown>): CountsOf | null {
  if (isUnmatched(body)) return null
  const { name, step } = body
  const type = 'histogram' in body ? 'histogram' : 'confusion' in body ? 'confusion' : null
  return type !== null && typeof name === 'string' && Number.isSafeInteger(step) && (step as number) >= 0
    ? { type, name, step: step as number } : null
}
export interface CountsOf { type: CountsType; name: string; step: number }

/** A file, or other bytes, under a name; its content is in the store (artifact/), or elsewhere (`uri`). */
export interface Asset {
  name: string
  /** `asset`, `image`, `model-element`, `html`, … */
  type: string
  /** Null: of no step. */
  step: number | null
  metadata?: Record<string, unknown>
  /** Null: not known, of a reference. */
  size: number | null
  sha256: string | null
  uri?: string
}

/** Its bytes; null: it is a reference. */
export const contentOfAsset = ({ uri, size, sha256 }: Asset): { size: number; sha256: string } | null =>
  uri === undefined && size !== null && sha256 !== null ? { size, sha256 } : null

/** Types that are the same at every step; pictures, histograms and others are looked at step by step. */
const OF_NO_STEP = ['asset', 'model-element', 'html']
export const isOfStep = ({ type, step }: Asset): boolean => step !== null && !OF_NO_STEP.includes(type)

/** What makes two assets one: name, type, step where it counts, and the digest of the content, or the URI. */
export const identityOf = ({ name, type, step, sha256, uri }: Asset): string =>
  JSON.stringify([name, type, OF_NO_STEP.includes(type) ? null : step, uri ?? sha256])

export type SupervisorEvent =
  | StopEvent
  | { type: 'started'; command: string; nproc: number | null }
  | {
    type: 'worker-exit'; rank: number; pid: number; exit: number | null; signal: string | null
    /** We sent the signal, because another worker had failed or the job was ended. */
    stopped: boolean
  }
  /**
   * Its script logs to another run, so this job has no part in how the run ended. With `unlessJoined`, no
   * rank of this node has logged, and it holds only if none of another node has.
   */
  | { type: 'withdrawn'; unlessJoined?: true }
  /** This run has only the failure of a job that no rank has joined, and that was to resume `run`. */
  | { type: 'in-place-of'; run: string }
  /** A later run of the job has begun. This one may stay open, because a launch can still continue it. */
  | { type: 'followed' }
  /**
   * Undeclared nodes have `missing` ranks of a launch. It is repeated with the JSON of its `decision` once
   * that is known, and with `until` when the launch ends.
   */
  | {
    type: 'offer'; rendezvous: string; since: number; until?: number; missing: number; decision?: string
    /** The rendezvous ID of the run of the job's first launch with other nodes, once that is known. */
    firstRun?: string | undefined
    /** With `decision`: the launch lasts as long as this process. */
    holder?: [pid: number, start: number]
  }
  /** The probe or a `--take` plugin failed to load. A Python logger records this too, with its rank. */
  | { type: 'check-off'; check: string; reason: string; rank?: number }
  /** `by`: what the batch system says of it. */
  | { type: 'signal'; signal: string; by?: string }
  | {
    type: 'command-exit'; exit: number | null; signal: string | null
    /** Of COMMAND itself; absent under --nproc. */
    pid?: number
    /** COMMAND is this launcher, which leaves with 0 only if all its ranks do. */
    launcher?: string
    /** The head's container stops with this supervisor, so other nodes get only this long (ms). */
    patienceMs?: number
    /** The launcher of a session has given `exit`, or nobody has if that is null. */
    reported?: true
  }

/** Who logs: fixed for the life of an instance; in the journal header, in HELLO and in the ledger. */
export interface Origin {
  instance: InstanceId
  /** Finds the run (rank/meeting.ts); 32 hex digits. */
  meeting: string
  /** Meeting id of the job's first run, where this is another one (rank/job.ts): its agent serves all. */
  job?: string
  /** The logger of the process that started this one: both may live with one rank. */
  parent?: InstanceId
  /** A child without a rank of its own: it logs for its parent's, and nothing depends on how it ends. */
  shared?: true
  /** Run id when the logger knew it (RANKZERO_RUN), else null. */
  run: string | null
  /** `agent`: the agent's own instance, with the system metrics of its node. */
  role: 'worker' | 'supervisor' | 'agent'
  rank: number
  worldSize: number
  localRank: number
  /** Ranks of this node, where the launcher says it. */
  localWorldSize?: number | null
  /** Host name. */
  node: string
  bootId: string
  /** Inode of the pid namespace, 0 when unknown. */
  pidns: number
  pid: number
  /** Field 22 of /proc/<pid>/stat, clock ticks since boot; 0 when unknown. */
  procStart: number
  /** Wall clock at open, ms since the epoch. */
  startedAt: number
  /** Parent of the run directories (absolute). */
  dir: string
  /** How to start an agent: argv as a JSON array, or ''. */
  cli: string
  /** RANKZERO_HEAD, `host` or `host:port`: the head is there and nowhere else. */
  head?: string
  /** What started this process, `<pid>:<start time>:<boot id>`, where a next job may meet here too. */
  launch?: string
  /** Where torchelastic has an exception of this process written, beside its output. */
  errorFile?: string
  /** A worker of `multiprocessing.Pool`, whose ordinary end is a SIGTERM from its parent. */
  terminable?: true
  /** It is `shared`, but logs for a rank of its own, in the launch of `parent`, which is rank 0. */
  companion?: true
  /** A standby journal of `parent` (docs/contributing/journal.md), and no process of its own. */
  standby?: true
  /**
   * The rules for its rewinds, which stored cuts depend on. Under 3, it goes back only when a whole set of
   * names does. Absent: state/rewinds/old-rules.ts.
   */
  rewindRules?: 3 | 4
  /** Its NaN and infinities reach a row's value. Absent for earlier clients, whose rows leave them out. */
  propagatesNonfinite?: true
  /**
   * Its summary values are reduced, and a `merge` rule of another rank applies to its first values too.
   * Absent for earlier clients, whose runs keep their results.
   */
  mergeRules?: 2
  /** Absent if the process did not look up a run to continue. */
  follows?: Follows
  /** Its CUDA_VISIBLE_DEVICES. */
  gpus?: string
  /** A supervisor that is not the head's. */
  guest?: true
  /** Of a peer's supervisor: the rendezvous ID of the run that its ranks belong to, if `run` is unknown. */
  leadsTo?: string
  /** Of a supervisor: how many of them this job has, as far as known. */
  supervisors?: number
  /** Hosts that may lead to the head; absent where the job is known to be on one node. */
  candidates?: string[]
  /** No launcher: its rank is told by RANK, WORLD_SIZE and MASTER_ADDR alone, as in pods. */
  pod?: true
  /** Of a run that a pod has to itself: its rank in the job. `rank` counts those of the run. */
  jobRank?: number
  /** The `role` option, such as `rollout`. Absent for the default role. `rank` counts within the role. */
  jobRole?: string
  /** `rank="auto"`: the process reports rank 0 of 1, and the aggregator assigns its rank when it joins. */
  pool?: true
  /** The ID of its launch, if workers may join or leave that. It gets a new rank if its own is taken. */
  elastic?: string
  /** Dimension names and sizes in row-major order; the product of the sizes is `worldSize`. */
  mesh?: Mesh
  /** It is no process of this run: a fork has copied its values from the parent. */
  inherited?: Inheritance
  /** It is no process: the aggregator stores the total and the rate of this metric under it. */
  derivedFrom?: string
  /** Row-major position in `mesh`. Absent if it equals `rank`; a permuted `DeviceMesh` sets it. */
  meshIndex?: number
}

/**
 * The parent run and fork step, and the place and kind of the process's launch in the parent. `ordered`: its
 * records are in their original order.
 */
export interface Inheritance { run: string; step: number; launch: number; legacy?: true; ordered?: true }

/** `from`: the parent's run directory. `at`: a state, in place of the step. */
export interface ForkRequest { from: string; step: number; at?: string }

export type Mesh = [name: string, size: number][]

/** The role of a process that names none. */
export const DEFAULT_ROLE = 'default'

/** How an instance left, as far as known. `cause` names who knew. */
export interface Departure {
  exit: number | null
  signal: string | null
  cause: 'end-record' | 'parent' | 'pidfd' | 'error-file' | 'node-lost' | 'unknown'
  error?: { type: string; message: string }
  /** Where its output, or its exception, is. */
  log?: string
}

/** Takes the records of a journal in seq order. Views passed in are valid only during the call. */
export interface RecordSink {
  /**
   * `values[at .. at+count)` in layout order; `weight` is NaN when none was given. `mark` is that of a call
   * without a step (call-mark.ts).
   */
  values(
    seq: number, layout: number, step: number, weight: number, time: number,
    values: Float64Array, at: number, count: number, mark?: number,
  ): void
  /** `body` is UTF-8 JSON. */
  payload(seq: number, kind: Kind, time: number, body: Uint8Array): void
}

/** Points lost, per metric name; '' stands for a metric that is no longer known. */
export type LostPoints = Record<string, number>

/** JSON cannot carry these; they travel as strings. */
export function jsonNumber(value: number): number | 'NaN' | 'Infinity' | '-Infinity' {
  if (Number.isFinite(value)) return value
  return Number.isNaN(value) ? 'NaN' : value > 0 ? 'Infinity' : '-Infinity'
}

/** Distinct reasons for refused files and media that a process records, and that a run lists. */
export const UNLOGGED_MAX = 20
