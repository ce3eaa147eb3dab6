/** The options of `rankzero/launch`, and the JSON lines that it exchanges with `rankzero session`. */
import type { ErrorCode } from '../base/errors.ts'
import type { Rate } from '../config/kinds.ts'
import type { SettingName, Settings } from '../config/settings.ts'
import type { KeyRef } from '../config/values.ts'

/** A launcher starts and signals its workers itself, and `keep` belongs to `artifacts gc`. */
export const NOT_OF_SESSIONS = [
  'nproc',
  'console',
  'onFailure',
  'forwardSignals',
  'keep',
  'nodes',
  'nodeRank',
] as const

type OptionName<Name extends SettingName> = Name extends (typeof NOT_OF_SESSIONS)[number]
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
}

/**
 * Options of `openSession()`: those of `World`, those below, and the settings in docs/reference/settings.md,
 * except for secrets, `nproc`, `console`, `onFailure`, `forwardSignals` and `keep`.
 */
export interface SessionOptions extends SettingOptions, World {
  /** How many nodes open a session for this job. Several need the same `head`, `project` and `key`. */
  nodes?: number | undefined
  /** The number of this node. Node 0 is the head. */
  nodeRank?: number | undefined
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
  /** The run ID. */
  id: string
  /** One of docs/reference/endings.md. Null on other nodes than the head, and if the run has not ended. */
  status: string | null
}

export interface OpenRequest {
  options: SessionOptions
  /** Of the launcher. */
  command: string[]
  pid: number
}

/** Each but `exited` gets one reply, as does the `OpenRequest` before them. */
export type Request =
  | ({ type: 'exited'; rank: number } & ProcessExit)
  | ({ type: 'restart' } & World)
  | ({ type: 'end' } & ProcessExit)

/** `env` is that of rank 0. */
export interface Attempt {
  id: string
  dir: string
  env: NodeJS.ProcessEnv
}

export interface Refusal {
  error: { code: ErrorCode; message: string; remedy: string; detail: Record<string, unknown> }
}
