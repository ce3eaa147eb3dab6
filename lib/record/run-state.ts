/**
 * The string in `run.stateDict()`, which names one moment of one process. Pure.
 * lib/python/rankzero/_logger/run_state.py is a port. Checkpoints store it, so a format never changes.
 */

/** The only key of a state. */
export const STATE_KEY = 'rankzero'
/** The hex digits of an instance and of a rendezvous ID that a state keeps. */
export const STATE_INSTANCE_CHARS = 16
export const STATE_JOB_CHARS = 8

export interface RunState {
  /** The beginning of the ID of the process that took it. */
  instance: string
  /** How many states the process had taken before. */
  ordinal: number
  /** By the clock of that process, in ms since the epoch. */
  time: number
  /** Where calls without a step continue. Null if the process had logged nothing. */
  step: number | null
  /** Where the automatic metrics continue. Null if it had none. */
  optimizerSteps: number | null
  /** The beginning of its job's rendezvous ID. */
  job: string
  /** Null if it was not assigned yet. */
  run: string | null
  role: string
  /**
   * Only in format 2: the rank, above 0, that has counted `step` in calls without a step. The aggregator may
   * have stored those calls at other steps.
   */
  rank?: number
}

const FIELDS = /([0-9a-f]{16}):(\d{1,16}):(\d{1,16}):(\d{0,16}):(\d{0,16}):([0-9a-f]{8}):([\w.-]{0,128})/
const STATE = new RegExp(`^(?:1|2:(\\d{1,10})):${FIELDS.source}:(.{1,128})$`)

export function formatState(state: RunState): string {
  const { instance, ordinal, time, step, optimizerSteps, job, run, role, rank } = state
  const format = rank === undefined ? [1] : [2, rank]
  return [...format, instance, ordinal, time, step, optimizerSteps, job, run, role].join(':')
}

/** Tells it from every other state. */
export const stateId = ({ instance, ordinal }: RunState): string => `${instance}:${ordinal}`

/** Null if it is not a state of these formats. */
export function parseState(text: unknown): RunState | null {
  const match = typeof text === 'string' ? STATE.exec(text) : null
  if (match === null) return null
  const [, rank, instance = '', ordinal, time, step, optimizerSteps, job = '', run, role = ''] = match
  const optional = (digits = ''): number | null =>
    digits === '' ? null : Math.min(Number(digits), Number.MAX_SAFE_INTEGER)
  return {
    instance,
    ordinal: Number(ordinal),
    time: Number(time),
    step: optional(step),
    optimizerSteps: optional(optimizerSteps),
    job,
    run: run || null,
    role,
    ...(rank !== undefined && { rank: Number(rank) }),
  }
}

/** The step from which a `resume` record continues; null if it has none. */
export const stepOfResume = ({ step, state }: Record<string, unknown>): number | null =>
  typeof step === 'number' ? step : (parseState(state)?.step ?? null)

/** The string in what a caller passes as a state. */
export const stateTextOf = (state: unknown): unknown =>
  (state as Record<string, unknown> | null | undefined)?.[STATE_KEY]

/** What a job of a role came after, as `rankzero attach` found it. Unlike clocks, this always orders jobs. */
export interface Follows {
  /** How many jobs the role had before, stored or not. */
  jobs: number
  /** How many of their processes the run had stored. */
  processes: number
}

/** What the processes of a role need to know to continue a run. */
export interface Continuation {
  /** When each job of the role first started a process, by `RunState.job`. Shows whose a state is. */
  jobs: Record<string, number>
  /** Where the automatic metrics continue, if they do not count the script's steps. */
  optimizerSteps?: number
  /** Of the newest job. */
  follows?: Follows
}
