/** The vocabulary of diagnosis: what probes observe in training processes, and what detectors conclude. */
import type { Failure } from './failure.ts'
import type { Mesh } from './index.ts'

/** What a finding is about. */
export type FindingKind =
  | 'straggler'
  | 'hang'
  | 'nonfinite'
  | 'crash'
  | 'drift'
  | 'duplicate_data'
  | 'memory_leak'
  | 'alert'

/** How urgent a finding is. */
export type FindingLevel = 'info' | 'warning' | 'error'

/** One call in a Python stack. */
export interface StackFrame {
  /** The path of the source file. */
  file: string
  /** The line that is running, from 1. */
  line: number
  /** The name of the function. */
  function: string
}

/** The Python stack of the main thread, shared by all of `ranks`. */
export interface Stack {
  /** Absent for the default role. */
  role?: string
  /** In ascending order. */
  ranks: number[]
  /** Outermost first, as in a traceback. Empty if the stack could not be read. */
  frames: StackFrame[]
  /** The collective that these ranks wait in. */
  collective?: string
  /** Why there are no frames. */
  error?: string
}

/** One diagnosed problem, as listed in `findings` of the status. */
export interface Finding {
  /** Derived from the fault itself, so that a restarted aggregator arrives at the same ID. */
  id: string
  /** What it is about. */
  kind: FindingKind
  /** How urgent it is. */
  level: FindingLevel
  /** The culprits in ascending order, never ranks that only wait for them. Empty: the origin is unknown. */
  ranks: number[]
  /** Absent for the default role. */
  role?: string
  /** Null if unknown. */
  step: number | null
  /**
   * What `step` counts: the steps of the charts, a trainer's where the charts have others, or optimizer steps
   * since the process started. Absent in alerts, findings from logged values, and earlier releases.
   */
  stepCounter?: 'logged' | 'trainer' | 'optimizer'
  /** The finding in words. */
  message: string
  /** When it was first raised, in ms since the epoch. */
  at: number
  /** When the problem went away, in ms since the epoch. */
  resolvedAt?: number
  /** Of a straggler: where it loses the time. */
  phase?: 'data' | 'compute' | 'gc'
  /** Of a straggler: its own time per step, divided by that of the other ranks. */
  ratio?: number
  /** Of a straggler: what it adds to a step, in ms. */
  costMs?: number
  /** Of a straggler: `costMs` as a part of the step, from 0 to 1. */
  share?: number
  /** Of a straggler: the time that the job has lost to it so far. It adds up over findings. */
  lostMs?: number
  /** Of a hang. */
  stacks?: Stack[]
  /** Of a hang: when a rank last made progress, in ms since the epoch. */
  since?: number
  /** Of a hang or a NaN: `--on-hang abort` or `--on-nan abort` has ended the job. */
  aborted?: true
  /** Of a NaN: when the job was aborted, in ms since the epoch. */
  abortedAt?: number
  /** Of a crash. */
  traceback?: string
  /** Of a crash with a known origin: how the first culprit failed. */
  failure?: Failure
  /** Of an alert. */
  title?: string
}

/** A diagnosis check or an automatic metric that is off, as listed in `checksOff` of the status. */
export interface CheckOff {
  /** Its name, such as `timing` or `flight_recorder`. */
  check: string
  /** The exception that it raised, or what it lacks. */
  reason: string
  /** The first rank that reported it. Absent for a check of the aggregator. */
  rank?: number
  /** When it was reported, in ms since the epoch. */
  at: number
}

/** Where the wall time of a run went. `usefulMs` and all of `lostMs` add up to `wallMs`. */
export interface Goodput {
  /** The role whose steps count. Absent for the default role. */
  role?: string
  /** `usefulMs / wallMs`. */
  share: number
  /** From the start of the run to its end, or to its last stored progress. */
  wallMs: number
  /** Time in steps whose result was kept. */
  usefulMs: number
  /** The remaining time, by cause. */
  lostMs: {
    /** From the start of the run to the end of its first step. */
    startup: number
    /** The sum of `lostMs` of the straggler findings. */
    stragglers: number
    /** From the last progress before each hang to its end. */
    hangs: number
    /** From the last step of one launch to the end of the first step of the next. */
    restarts: number
    /** Steps whose result a restart discarded. */
    repeatedSteps: number
    /** Long pauses between steps, such as checkpoints and evaluation, and the time after the last step. */
    other: number
  }
  /** Launches with steps, not counting the first. */
  restarts: number
  /** Null if a launch logged no step numbers. Its repeated steps then count as useful. */
  repeatedSteps: number | null
}

/** The mean time per step in each phase, in ms. The phases add up to the step. */
export interface PhaseMeans {
  /** Waiting for a `DataLoader`. */
  data: number
  /** Everything that belongs to no other phase. */
  compute: number
  /** Python's garbage collector. */
  gc: number
  /** `torch.compile`. */
  compile: number
  /** Collectives, including the wait for slower ranks. On a GPU, also waits for other streams. */
  wait: number
}

/** Where the steps of one role's latest launch spent their time. */
export interface PhaseTimes {
  /** Absent for the default role. */
  role?: string
  /** Of the launch. `ranks` omits those without timed steps, and the fastest of a very large job. */
  worldSize: number
  /** In order of rank. `steps` is the number of steps in the means. */
  ranks: { rank: number; host: string; steps: number; meanMs: PhaseMeans }[]
}

/** How fast a rank logs its steps, compared with the others of its role and pipeline stage. */
export interface LoggedPace {
  /** Of its logger. */
  instance: string
  role: string
  rank: number
  host: string
  isLive: boolean
  /** It is slower than the others, and has fallen behind them or ended after them. */
  isBehind: boolean
  /** Median time of its newest steps, and that of the typical rank. */
  stepMs: number
  usualMs: number
  /** Its first slow step. Null if unknown. */
  slowSince: number | null
  /** Since then, or else over all its steps: its mean step time, and its total excess over `usualMs`. */
  meanMs: number
  lostMs: number
}

/** Who a probe runs in. */
export interface ProbeIdentity {
  /** Unique among all processes of a run. */
  id: string
  host: string
  /** As the process sees it, which may be in another PID namespace than its agent. */
  pid: number
  rank: number
  worldSize: number
  /** `DEFAULT_ROLE` if the process names none. */
  role: string
  /** Equal for all ranks of one start of a job. It differs after a restart, if the launcher tells. */
  start?: string
  /** The instance of its logger, once it has called `init()`. */
  journal?: string
  /** The aggregator assigns its rank. */
  pool?: true
  mesh?: Mesh
  /** Row-major position in `mesh`. Absent if it equals `rank`. */
  meshIndex?: number
  /** In ms since the epoch, by the clock of `host`. */
  startedAt: number
}

/** What /proc says about a process. A field is absent if it cannot be read. */
export interface ProcessFacts {
  /** One letter, such as `R` (running), `D` (waiting for I/O) or `T` (stopped). */
  state?: string
  rssBytes?: number
  /** User and system time of all threads and of reaped children. */
  cpuMs?: number
  /** User and system time of the main thread. */
  mainCpuMs?: number
  /** Time in which the main thread was runnable, but waited for a CPU. */
  runDelayMs?: number
  /** Bytes that the main thread has passed to read and write calls. */
  ioBytes?: number
  /** Of a dead process: its exit status, or the signal that ended it. */
  exit?: number
  signal?: string
}

/** The `gpu` record, which an agent adds to those of a probe that trains on a GPU. */
export interface GpuHealth {
  /** As nvidia-smi numbers it. */
  index: number
  /** Absent while the GPU is idle. */
  smMHz?: number
  /** Any of `power`, `thermal` and `hardware`. */
  throttles: string[]
  /** Since the driver was loaded. */
  eccCorrected?: number
  eccUncorrected?: number
}

/** One JSON record of a probe. The detector that knows `type` must validate the other fields. */
export interface ProbeRecord {
  type: string
  [field: string]: unknown
}

/** One look of an agent at a probed process. */
export interface Observation {
  identity: ProbeIdentity
  alive: boolean
  /** The process turned out to be a launcher or a wrapper script, not a rank. */
  withdrawn?: true
  /** The probe's live counters, by name. */
  counters: Record<string, number>
  os: ProcessFacts
  /** Each `ProbeRecord` as JSON, with a number that grows from record to record. They may be sent again. */
  records: [number: number, json: string][]
}

/** The aggregator's answer to an observation. */
export interface ProbeReply {
  /** `ProbeIdentity.id`. */
  id: string
  /** The detectors have seen the records below this number. */
  checked: number
  /** The revision of the identity that the aggregator holds, if any (wire/observations.ts). */
  revision?: number
  actions?: ProbeRequest['action'][]
}

/** What the aggregator asks an agent to do to a probed process. */
export interface ProbeRequest {
  action: 'stack' | 'abort'
  /** `ProbeIdentity.id`. */
  process: string
}

/** The aggregator's answer to `rankzero stacks`. */
export interface StacksAnswer {
  /** When the aggregator took the request, in ms since the epoch. */
  at: number
  /** Of every launch that is still running, in order of rank. */
  processes: (Pick<ProbeIdentity, 'role' | 'rank' | 'host' | 'pid'> &
    Pick<Observation, 'alive' | 'counters' | 'os'> & {
      /** Its agent sends no heartbeats. */
      silent: boolean
      /** The probe's `stack` record. Null if it did not answer in time. */
      stack: ProbeRecord | null
    })[]
}
