/** The options of `rankzero/launch`, and the JSON lines that it exchanges with `rankzero session`. */
import type { BackendName } from '../../backend/index.ts'
import type { ErrorCode } from '../../base/errors.ts'
import type { Rate } from '../../config/kinds.ts'
import type { SettingName, Settings } from '../../config/settings.ts'
import type { KeyRef } from '../../config/values.ts'
import type { FollowOptions, RunEvent } from '../../query/follow/events.ts'
import type { FinalStatus } from '../../session/core-status.ts'

export type { FinalStatus }

/** Sessions have their own options for workers, and `keep` belongs to `artifacts gc`. */
export const NON_SESSION_SETTINGS = [
  'nproc',
  'console',
  'onFailure',
  'forwardSignals',
  'stopSignal',
  'keep',
  'nodes',
  'nodeRank',
] as const

type OptionName<Name extends SettingName> = Name extends (typeof NON_SESSION_SETTINGS)[number]
  ? never
  : NonNullable<Settings[Name]> extends KeyRef
    ? never
    : Name extends `${infer Plain}Ms`
      ? Plain
      : Name

type Written<Value> = Value extends Rate
  ? string
  : Value extends string[]
    ? string | readonly string[]
    : Value

/** The settings, with the names and units that a configuration file uses. */
type SettingOptions = {
  [Name in SettingName as OptionName<Name>]?:
    | (Name extends 'systemMetrics' ? boolean | number | string : Written<NonNullable<Settings[Name]>>)
    | undefined
}

/** One name, several with commas between them, or a list. */
type Names<Name extends string> = Name | `${Name},${string}` | readonly Name[]

/** The size of an attempt. */
export interface World {
  /** Workers on all nodes. Defaults to that of the last attempt, or 1. */
  worldSize?: number | undefined
  /** Workers on this node. Defaults to `worldSize` divided by `nodes`. */
  localWorldSize?: number | undefined
  /** How many nodes open a session for this job. Several need the same `head`, `project` and `key`. */
  nodes?: number | undefined
}

/**
 * Options of `openSession()`: those of `World`, those below, and the settings in docs/reference/settings.md,
 * except for secrets, `nproc`, `console`, `onFailure`, `forwardSignals`, `stopSignal` and `keep`.
 */
export interface SessionOptions extends Omit<SettingOptions, 'backend' | 'take' | 'resume'>, World {
  /** Where to send the runs, such as `'mlflow'` or `['mlflow', 'wandb']`. */
  backend?: Names<BackendName> | undefined
  /** The trackers whose calls to intercept. With `+`, that tracker gets them too. */
  take?: Names<'wandb' | 'wandb+' | 'tensorboard' | 'tensorboard+' | 'comet'> | undefined
  /** Whether to continue the newest run with `key`. Any other string names the run to continue. */
  resume?: 'allow' | 'must' | 'never' | (string & {}) | undefined
  /** Aborts the opening, such as a wait for the key or the head node. */
  signal?: AbortSignal | undefined
  /** The number of this node. Node 0 is the head. */
  nodeRank?: number | undefined
}

/** Options of `session.env()`. */
export interface WorkerOptions {
  /** The worker's number on this node. Defaults to its rank modulo `localWorldSize`. */
  localRank?: number | undefined
  /** `host:port` of the workers' own rendezvous. Defaults to a free local port, or port 29500 of `head`. */
  rendezvous?: string | undefined
}

/** Options of `session.run()`. */
export interface RunOptions {
  /** The workers' directory. Defaults to the current one. */
  cwd?: string | undefined
  /** Extra variables. Undefined removes one. */
  env?: NodeJS.ProcessEnv | undefined
  /** Stops the workers with SIGTERM, and 10 s later with SIGKILL. The call then rejects with its reason. */
  signal?: AbortSignal | undefined
}

/** A failed worker that rankzero did not stop. */
export interface WorkerFailure {
  /** Its rank among the workers of all nodes. */
  rank: number
  /** Its process ID. */
  pid: number
  /** Its exit status; null after a signal. */
  exitCode: number | null
  /** The signal that ended it, or null. */
  signalCode: string | null
  /** Its uncaught exception, if that is known. */
  exception: { type: string; message: string } | null
}

/** The result of `session.run()`. */
export interface RunResult {
  /** In the order of their exits, without the workers that rankzero stopped. */
  failures: WorkerFailure[]
  /** `should_stop()` has returned true in a worker, or Ctrl-C or `end()` has stopped the workers. */
  stopped: boolean
  /** The IDs of the runs that the workers have logged to, in the order of their first `init()`. */
  runs: string[]
}

/** How a process ended. A `ChildProcess` has these fields. */
export interface ProcessExit {
  /** Its process ID. */
  pid?: number | undefined
  /** Its exit status. */
  exitCode?: number | null | undefined
  /** The signal that ended it, such as `SIGTERM`. */
  signalCode?: string | null | undefined
  /** The launcher stopped it, so this is no failure of its own. */
  killed?: boolean | undefined
}

/** Options of `session.follow()`. */
export interface SessionFollowOptions extends FollowOptions {
  /** Also follow the session's later runs, each from its start. It excludes `cursor`. */
  allRuns?: boolean | undefined
}

/** An event of `session.follow()`. */
export type SessionEvent = RunEvent & {
  /** The ID of its run. */
  run: string
}

/** What one destination of a run still lacks. */
export interface Pending {
  /** The backend, or `local` for the run directory. With no points and files, it lacks the run's end. */
  backend: string
  /** How many points it lacks; null if that is unknown. */
  points: number | null
  /** How many assets and artifact versions it lacks; null if that is unknown. */
  files: number | null
  /** Why it takes nothing, if that is known. */
  fault: string | null
}

/** One run of a session. */
export interface SessionRun {
  /** The run ID. Null if the run could not be created yet, as on a full disk. */
  id: string | null
  /** One of docs/reference/endings.md. Null on other nodes than the head, and if the run has not ended. */
  status: FinalStatus | null
  /** Its page at each tracker that has one, by backend. */
  links: Record<string, string>
  /** What `sync()` would deliver. Empty if everything has arrived. */
  pending: Pending[]
}

/** The result of `end()` and `sync()`. */
export interface SessionResult {
  /** The ID of the first run. If the script has resumed a run by its own key, the ID of that one. */
  id: string
  /**
   * The status of the whole job: the worst of its runs, without failures that a retry has repaired. Null on
   * other nodes than the head, and if it depends on a run that has not ended.
   */
  status: FinalStatus | (string & {}) | null
  /** All runs, in the order in which they began. */
  runs: SessionRun[]
}

/** `job` is for a later `sync()`. A client only passes it back. */
export interface EndReply extends SessionResult {
  job: unknown
}

export interface OpenRequest {
  options: SessionOptions
  /** Of the launcher. */
  command: string[]
  pid: number
  /** How the client spells options, for errors. */
  isSnakeCase?: boolean
  /** The `job` of an ended session. Its pending data is delivered, and no run is opened. */
  sync?: unknown
}

export interface RunRequest {
  type: 'run'
  command: readonly string[]
  cwd: string
  env: Record<string, string | null>
}

/** Each but `exited`, `stop` and `request-stop` gets one reply, as does the `OpenRequest` before them. */
export type Request =
  | RunRequest
  | { type: 'request-stop' }
  | { type: 'stop'; isInterrupt?: boolean }
  | ({ type: 'exited'; rank: number } & ProcessExit)
  | ({ type: 'restart' } & World)
  /** `isUnused`: the launcher has not asked for a worker's environment. */
  | ({ type: 'end'; isUnused?: boolean } & ProcessExit)

/** `env` is that of rank 0. */
export interface Attempt {
  id: string
  dir: string
  env: NodeJS.ProcessEnv
  /** The same without a rank. */
  jobEnv: NodeJS.ProcessEnv
  /** The names of the variables that a worker cannot do without. */
  added: string[]
  /** In the first reply: a file for `followRuns`, which the client opens and removes. */
  runList?: string | undefined
}

export interface Refusal {
  error: { code: ErrorCode; message: string; remedy: string; detail: Record<string, unknown> }
}
