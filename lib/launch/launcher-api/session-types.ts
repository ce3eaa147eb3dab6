/** The options of `rankzero/launch`, and the JSON lines that it exchanges with `rankzero session`. */
import type { ErrorCode } from '../../base/errors.ts'
import type { Rate } from '../../config/kinds.ts'
import type { SettingName, Settings } from '../../config/settings.ts'
import type { KeyRef } from '../../config/values.ts'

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
export interface SessionOptions extends SettingOptions, World {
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

/** The result of `end()`, for the session's first run. */
export interface SessionResult {
  /** The run ID. If the script has resumed a run by its own key, the ID of that one. */
  id: string
  /** One of docs/reference/endings.md. Null on other nodes than the head, and if the run has not ended. */
  status: 'finished' | 'failed' | 'killed' | 'preempted' | 'partial' | 'lost' | (string & {}) | null
}

export interface OpenRequest {
  options: SessionOptions
  /** Of the launcher. */
  command: string[]
  pid: number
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
}

export interface Refusal {
  error: { code: ErrorCode; message: string; remedy: string; detail: Record<string, unknown> }
}
