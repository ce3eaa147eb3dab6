/** What a supervisor is asked to do, and what it knows of its place in the job. */
import { bootId, procStart } from '../journal/index.ts'
import type { Failure } from '../record/run-status.ts'
import type { ConsoleMode } from './console/console.ts'
import type { Exit } from './core-outcome.ts'
import type { DaemonPlace } from './daemons.ts'
import type { Sizes } from './events.ts'
import type { AwaitedRun } from './launcher-api/core-result.ts'
import type { Run } from './open.ts'
import type { Declared, Part } from './selection/core-part.ts'
import type { StopRequest } from './signals/stop-request.ts'
import type { Workers } from './workers.ts'

/** What the flags, variables and files of `rankzero run` say of the run to continue. */
export interface Wanted {
  resume: string | null
  /** Null: the script may name one. */
  project: string | null
  name: string | null
  'on-collision': string
  /** The job's backends, joined by commas. */
  backends: string
}

export interface SuperviseOptions {
  command: readonly string[]
  /** Null: COMMAND once. */
  nproc: number | null
  /** From `--nodes`, `--node-rank` and `--head`. */
  declared?: Declared | null
  /** Parent of the run directories, absolute. */
  dir: string
  /** As in DaemonPlace. */
  lockDirs: readonly string[]
  /** A run id to go on with. */
  resume: string | null
  /** The run may be one that exists: `resume` is a mode, or its directory. */
  attach?: Wanted
  role?: string | null
  /** Options of the session for the aggregator: `--key=K` … */
  sessionArgs: readonly string[]
  /** … of them what holds for the later runs of the job, too, as variables. */
  sessionEnv: NodeJS.ProcessEnv
  /** The key that was asked for, if any. */
  key: string | null
  /** The same, also where the supervisor leaves it to `init()` to take the key. */
  givenKey?: string | null
  onFailure: 'stop' | 'continue'
  /** How the output of the workers of --nproc is shown. */
  console: ConsoleMode | 'raw'
  forwardSignals: 'auto' | 'always' | 'never'
  stopSignal?: 'TERM' | 'USR1' | null
  exitTimeoutMs: number
  overflowCap: number
  passKeys: boolean
  pythonPath: boolean
  diagnosis: boolean
  /** Trackers that our Python client takes over in COMMAND. */
  take: readonly string[]
  /** Names of variables that hold keys of trackers. */
  secrets: readonly string[]
  /** argv that starts this program. */
  cli: readonly string[]
  env: NodeJS.ProcessEnv
  /** For `rankzero/launch`: COMMAND is running already, and starts the workers itself. */
  launcher?: { part: Part; world: Sizes; serve: (job: Supervision) => Promise<Exit[]> }
}

/** What a job offers to such a launcher. */
export interface Supervision {
  /** For its workers, without their ranks. */
  env: NodeJS.ProcessEnv
  cli: readonly string[]
  runDir: string | null
  runId(): string | null
  /** Waits for the IDs of runs of this job, and omits those that stay unknown. */
  idsOf(meetings: readonly string[]): Promise<string[]>
  /** Calls the listener with the directory of each later run. */
  onRun(listener: (dir: string) => void): void
  /** Once the job has finished: its runs, without one that the script has left for another. */
  runs(): readonly AwaitedRun[]
  consoleDir(): Promise<string | null>
  /** Those that the first and the newest run list. */
  failures(): Promise<Failure[]>
  /** A second signal then kills these workers. */
  adopt(workers: Workers): void
  stopRequest: Pick<StopRequest, 'request' | 'close'>
  /** How many signals have told the job to end. */
  signals(): number
  /** The job's exit status as the launcher gives it, in place of the workers'. Null: it is unknown. */
  report(exit: number | null): void
  /** No worker was started, so a resumed run keeps its status. */
  withdraw(): void
  exited(exit: Exit): void
  restarted(): void
  stopped(signal: NodeJS.Signals): void
}

export interface RunBefore {
  /** How many processes the job's role has had. */
  processes: number
  /** The size of each file of the role's console output, by name. */
  console: Record<string, number>
}

/** What a job knows of its place among others. */
export interface JobPlace {
  /** On the head node of a multi-node torchrun: the host at which the other nodes look for it. */
  rendezvous?: string | undefined
  /** The rank that COMMAND is, when a launcher above us started it as one of several. */
  task: number | null
  /** Supervisors of this job, as far as known. */
  supervisors: number
  /** What the run had before is no other job's: its meeting is its own, or it is gone on with. */
  again: boolean
  isResumed?: boolean
  /** What the resumed run had before this job. */
  earlier?: RunBefore | undefined
  /** Earlier jobs of that run have started further runs. */
  hasStages?: boolean
  /** COMMAND may start a launch whose other nodes have supervisors too. Null: it cannot. */
  undeclared?: { needsDeclaration: boolean } | null
  sizes: Sizes
}

/** What is known before COMMAND starts. */
export interface JobSetup {
  readonly options: SuperviseOptions
  /** The job's first run, which the supervisor has opened or joined. */
  readonly run: Run
  readonly place: DaemonPlace
  readonly among: JobPlace
  /** Instances whose data an earlier job has left on this node. */
  readonly before: ReadonlySet<string>
}

/** `<pid>:<start time>:<boot id>`: RANKZERO_SUPERVISOR, and the launch of all below it. */
export const supervisorMark = (): string => `${process.pid}:${procStart(process.pid)}:${bootId()}`
