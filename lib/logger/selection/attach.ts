/**
 * Asks which stored run this process continues, and after which step.
 *
 * The `rankzero attach` command decides, once for all ranks of a launch. Jobs that resume nothing never call
 * it.
 */
import { spawnSync } from 'node:child_process'
import { isBucketDir } from '../../base/bucket-dir.ts'
import { RankzeroError } from '../../base/errors.ts'
import { cliOf } from '../../daemon/spawn.ts'
import { elasticLaunchOf, type Identity } from '../../rank/index.ts'
import { DEFAULT_ROLE } from '../../record/index.ts'
import type { NamedSettings } from '../settings.ts'
import { isFirst, type Where } from './where.ts'
import type { Continuation } from '../../record/run-state.ts'

/** The errors that init() throws. After any other, training goes on. */
const REFUSALS: readonly string[] = [
  'USAGE',
  'NO_SUCH_RUN',
  'COLLISION',
  'NOT_READABLE',
  'NOT_WRITABLE',
  'UNAVAILABLE',
]

export interface Attached {
  meeting: string
  run: string | null
  resumed: boolean
  lastStep: number | null
  continuation?: Continuation | undefined
  /** The key and name that `rankzero run` was given, if it did not open this run under them. */
  labels?: { key: string; name?: string } | undefined
  /** See `Attached` in launch/selection/attach.ts. */
  stagesSince?: number | undefined
  storedKey?: string | null | undefined
}

export interface Request {
  env: NodeJS.ProcessEnv
  identity: Identity
  where: Where
  settings: NamedSettings
  /** The resume mode, from init() or the environment. */
  mode: string | undefined
}

interface Answer extends Partial<Attached> {
  dir?: string
  step?: number
  why?: string
  role?: string | null
  key?: string | null
  provisional?: { project: string | null; leavesProject?: true }
  error?: Pick<RankzeroError, 'code' | 'message' | 'remedy'>
}

/** @throws RankzeroError if the resume mode cannot be satisfied. */
export function attach(request: Request, say: (line: string) => void): Attached {
  const { env, where, mode } = request
  const told = fromSupervisor(request)
  // A bucket that rejects the credentials would store nothing. A supervisor has checked that.
  const isUnchecked =
    isBucketDir(request.settings.dir) && request.identity.rank === 0 && !env['RANKZERO_MEETING']
  const mustAsk =
    told === null && (mode !== undefined || (isFirst(where) && (isUnchecked || mayContinue(env))))
  return mustAsk ? askForRun(request, say) : attachedOf(told, request)
}

/** @param flags Further options of the command. @throws RankzeroError as `attach` does. */
export function askForRun(request: Request, say: (line: string) => void, flags: object = {}): Attached {
  try {
    return attachedOf(ask(request.env, argumentsOf(request, flags)), request)
  } catch (error) {
    if (!(error instanceof RankzeroError) || REFUSALS.includes(error.code) || request.mode === 'must') {
      throw error
    }
    say(
      `cannot look up the run to resume: ${error.message}. ` +
        `Steps start at 0, and the values may go to a new run. ${error.remedy}`,
    )
    return attachedOf(null, request)
  }
}

export const toldBySupervisor = (request: Request): Attached =>
  attachedOf(objectOf(request.env.RANKZERO_ATTACHED), request)

function attachedOf(answer: Answer | null, { where }: Request): Attached {
  return {
    meeting: answer?.meeting ?? where.meeting,
    run: answer?.run ?? null,
    resumed: answer?.resumed === true,
    lastStep: answer?.lastStep ?? null,
    continuation: answer?.continuation,
    labels: answer?.labels,
    stagesSince: answer?.stagesSince,
    storedKey: answer?.storedKey,
  }
}

const wasRestarted = (count: string | undefined): boolean => Boolean(count) && count !== '0'

const hasRestartCount = (env: NodeJS.ProcessEnv): boolean =>
  wasRestarted(env.SLURM_RESTART_COUNT) || wasRestarted(env.TORCHELASTIC_RESTART_COUNT)

/** By a launcher or a requeue. */
export const isRestarted = ({ env, where }: Request): boolean => where.isRestart || hasRestartCount(env)

const mayContinue = (env: NodeJS.ProcessEnv): boolean =>
  Boolean(env.RANKZERO_RESUME || env.RANKZERO_ATTACHED) || hasRestartCount(env)

const projectOf = ({ project }: NamedSettings): string | null =>
  project.origin.from === 'default' ? null : project.value

/** What `rankzero run` found when it started, if that still holds for this process. */
function fromSupervisor({ env, identity, where, settings, mode }: Request): Answer | null {
  if (!isFirst(where) || where.earlier !== '' || wasRestarted(env.TORCHELASTIC_RESTART_COUNT)) return null
  const told = objectOf(env.RANKZERO_ATTACHED)
  if (told === null || (told.role ?? DEFAULT_ROLE) !== (identity.role ?? DEFAULT_ROLE)) return null
  const { provisional } = told
  const project =
    projectOf(settings) ?? (provisional?.leavesProject && identity.rank > 0 ? provisional.project : null)
  if (provisional && (told.run === null || provisional.project !== project)) return null
  const key = settings.key.value
  if (mode !== undefined && key !== null && key !== told.key) return null
  return mode === (told.resumed ? 'never' : 'must') ? null : told
}

function argumentsOf({ env, identity, where, settings, mode }: Request, flags: object): string[] {
  const { key, dir } = settings
  const options = {
    dir,
    meeting: where.meeting,
    source: where.source,
    rank: identity.rank,
    'world-size': identity.worldSize,
    pid: process.pid,
    key: key.value,
    project: projectOf(settings),
    role: identity.role,
    resume: mode ?? (env.RANKZERO_RESUME || null),
    earlier: where.earlier || null,
    elastic: elasticLaunchOf(env, identity),
    ...flags,
  }
  const given = Object.entries(options).flatMap(([name, value]) =>
    value == null ? [] : `--${name}=${value}`,
  )
  return ['attach', ...given, ...(identity.pool ? ['--pool'] : []), ...(isFirst(where) ? [] : ['--later'])]
}

/** Runs a hidden command that answers with one line of JSON. @throws RankzeroError. */
export function ask(given: NodeJS.ProcessEnv, words: readonly string[]): Answer {
  const failed = (why: string): RankzeroError =>
    new RankzeroError('INTERNAL', why, 'Run rankzero doctor to check the installation.')
  const [command, ...args] = cliOf(given) ?? []
  if (command === undefined) throw failed('the rankzero command was not found')
  const env = {
    ...given,
    NODE_OPTIONS: undefined,
    NODE_CHANNEL_FD: undefined,
    RANKZERO_OWNER: undefined,
  }
  const done = spawnSync(command, [...args, ...words], {
    env,
    stdio: ['ignore', 'pipe', 'inherit'],
    encoding: 'utf8',
  })
  if (done.error) throw failed(`the rankzero command did not start: ${done.error.message}`)
  const answer = objectOf(done.stdout)
  if (answer === null) throw failed(`rankzero ${words[0]} exited with status ${done.status ?? done.signal}`)
  if (answer.error) throw new RankzeroError(answer.error.code, answer.error.message, answer.error.remedy)
  return answer
}

function objectOf(text = ''): Answer | null {
  try {
    const value: unknown = JSON.parse(text)
    return typeof value === 'object' && !Array.isArray(value) ? value : null
  } catch {
    return null
  }
}
