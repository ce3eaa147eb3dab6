/** The supervisor's call of `rankzero attach` (cli/attach/index.ts), which finds the run to continue. */
import { randomBytes } from 'node:crypto'
import { RankzeroError, type ErrorCode } from '../../base/errors.ts'
import { hostName } from '../../base/platform.ts'
import { say } from '../../base/terminal.ts'
import { signatureOf } from '../../lock/core-requeue.ts'
import { restartCount } from '../../lock/resume.ts'
import { DEFAULT_ROLE } from '../../record/index.ts'
import { callAttach } from './call-attach.ts'
import type { Part } from './core-part.ts'
import type { DaemonPlace } from '../daemons.ts'
import type { JobPlace, RunBefore, SuperviseOptions, Wanted } from '../options.ts'
import type { Continuation } from '../../record/run-state.ts'

export const RESUME_MODES: readonly string[] = ['allow', 'must', 'never']

/** A key belongs to a project, so a supervisor's choice is provisional if the script may name one. */
export interface Provisional extends Pick<Wanted, 'resume' | 'name' | 'on-collision'> {
  /** The project for which the choice holds; null: that of a script that names none. */
  project: string | null
  /** It also holds for ranks above 0 that name none; see `RunStatus['stage']`. */
  leavesProject?: true | undefined
}

export interface Attached {
  /** Null: the job starts a new run, or learns its run from the head node. */
  run: string | null
  dir: string | null
  meeting: string
  resumed: boolean
  /** The last step of the caller's role before this launch. */
  lastStep: number | null
  continuation?: Continuation | undefined
  key: string | null
  /** The key of a run that was found without one, as by its ID. */
  storedKey?: string | null
  /** An aggregator holds the run already. */
  served: boolean
  /** With `run` null, the choice is left to init(). */
  provisional?: Provisional
  /** From the supervisor's flags, for a run that the supervisor did not open under them. */
  labels?: { key: string; name?: string }
  /** When this job was admitted (ms), if the run's earlier jobs have started further runs. */
  stagesSince?: number
  /** For a supervisor: what the run had before this job. */
  before?: RunBefore
}

/** A line of its own, because scripts parse the one that names the run and its directory. */
export function announceResume({ run, lastStep }: Pick<Attached, 'run' | 'lastStep'>): void {
  say(`resuming run ${run}${lastStep === null ? '' : `, whose last step is ${lastStep}`}`)
}

/** Errors in what the user asked for. Any other failure stops COMMAND only under `--resume must`. */
const STOPPING: readonly ErrorCode[] = [
  'USAGE',
  'NO_SUCH_RUN',
  'COLLISION',
  'LOCK_HELD',
  'NOT_READABLE',
  'NOT_WRITABLE',
  'UNAVAILABLE',
]

/** Identifies COMMAND among the lines of a batch script. */
export const commandSignature = ({ command, role, sessionArgs }: SuperviseOptions): string =>
  signatureOf([
    ...command,
    ...(role ? [role] : []),
    ...sessionArgs.filter((arg) => /^--(project|name)=/.test(arg)),
  ]).join()

/** Null: the job continues no run. @throws RankzeroError USAGE, NO_SUCH_RUN, COLLISION, LOCK_HELD. */
export async function attachJob(
  part: Part,
  among: JobPlace,
  place: DaemonPlace,
  options: SuperviseOptions,
  abort: AbortSignal,
): Promise<Attached | null> {
  const { attach: wanted, key, role, env } = options
  const isOpenedAbove = part.kind === 'join' && Boolean(env['RANKZERO_RUN'] || env['RANKZERO_MEETING'])
  if (wanted === undefined || isOpenedAbove || (wanted.resume === null && restartCount(env) === 0)) {
    return null
  }
  const flags = {
    ...wanted,
    key,
    role,
    dir: place.dir,
    source: 'supervisor',
    pid: process.pid,
    meeting: part.kind === 'join' ? part.meeting : randomBytes(16).toString('hex'),
    rank: among.task ?? (part.kind === 'join' ? hostName() : 0),
    signature: commandSignature(options),
    'world-size': among.task === null ? 1 : among.sizes.worldSize,
  }
  const args = Object.entries(flags).flatMap(([name, value]) => (value == null ? [] : [`--${name}=${value}`]))
  if (part.kind === 'join' && part.head !== 'here') args.push('--guest')
  const answer = await callAttach<Attached>(place, args, abort)
  if (!('error' in answer)) return answer
  const { code, message, remedy, detail } = answer.error
  if (abort.aborted) return null
  if (STOPPING.includes(code) || wanted.resume === 'must')
    throw new RankzeroError(code, message, remedy, { detail })
  if (options.resume === null) say(`cannot look for a run to resume, so a new run starts: ${message}`)
  return null
}

/** Tells init() what the supervisor found, which saves each rank a look-up. */
export const attachedVariable = (attached: Attached, role?: string | null): string => {
  const { run, key, resumed, lastStep, continuation, provisional, stagesSince } = attached
  return JSON.stringify({
    role: role ?? DEFAULT_ROLE,
    key,
    resumed,
    lastStep,
    continuation,
    run,
    provisional,
    stagesSince,
  })
}
