/**
 * Meeting id: what the processes of one job know before they know the run id. It finds a run, it never
 * names one (docs/reference/ranks.md). 32 hex digits of sha256 over kind, launcher, value and uid, so that
 * two users never meet.
 */
import {
  isSlurmStep, JAX_ENV, jaxCoordinator, LAUNCHER_NAMES, LAUNCHERS, LOOPBACK, WRAPPERS,
} from './launchers.ts'
import { parseOwner } from './owner.ts'
import { sha256 } from './sha256.ts'
import type { Env, Facts, Identity, ProcessFact } from './types.ts'

export type MeetingSource =
  | 'meeting' | 'run' | 'owner' | 'slurm' | 'torchelastic' | 'launch' | 'launcher' | 'master' | 'parent'
  | 'key' | 'alone'

export interface Meeting {
  meeting: string
  /** What decided. */
  from: MeetingSource
}

/** Never a launch of ours: they start unrelated jobs side by side. */
const STRANGERS = new Set([
  'init', 'systemd', 'cron', 'crond', 'atd', 'sshd', 'sshd-session', 'login', 'su', 'sudo', 'tmux', 'screen',
  'tini', 'docker-init', 'dumb-init', 'catatonit', 'conmon', 'containerd-shim', 'supervisord', 'make',
  'xargs', 'parallel', 'npm',
])

/** The meeting of everything under one `rankzero run`. */
export function meetingOfRun(run: string, uid: number): string {
  return sha256(`run\0${run}\0${uid}`).slice(0, 32)
}

/** The meeting that a supervisor named for its children; null when the variable is none. */
export function namedMeeting(env: Env): string | null {
  const named = env.RANKZERO_MEETING ?? ''
  return /^[0-9a-f]{32}$/.test(named) ? named : null
}

export function meetingId(env: Env, facts: Facts, identity: Identity): Meeting {
  const named = namedMeeting(env)
  if (named !== null) return { meeting: named, from: 'meeting' }
  if (env.RANKZERO_RUN) return { meeting: meetingOfRun(env.RANKZERO_RUN, facts.uid), from: 'run' }
  const owner = parseOwner(env, facts)
  if (owner?.worldSize === identity.worldSize) return { meeting: owner.meeting, from: 'owner' }
  const [from, value] = meetingValue(env, facts, identity)
  return { meeting: meetingAt(from, identity.launcher, value, facts.uid), from }
}

/** For roles and pools that no launcher ties together: the run key does, or else their parent. */
export function meetingOfRole(
  meeting: Meeting, facts: Facts, identity: Identity, key: string | null,
): Meeting {
  if (meeting.from !== 'alone' && meeting.from !== 'parent') return meeting
  if (key !== null) return { meeting: meetingAt('key', '', key, facts.uid), from: 'key' }
  const parent = facts.ancestors[0]
  if (!parent || !isProgram(parent)) return meeting
  const value = spelled(parent, facts)
  return { meeting: meetingAt('parent', identity.launcher, value, facts.uid), from: 'parent' }
}

/** The meeting id of one kind of value; a supervisor asks for that of workers that are not there yet. */
export function meetingAt(from: MeetingSource, launcher: string, value: string, uid: number): string {
  return sha256(`${from}\0${launcher}\0${value}\0${uid}`).slice(0, 32)
}

/**
 * Ranks of a larger world that nothing ties together: worth a warning, since each will be a run of its own.
 */
export function isAlone(meeting: Meeting, identity: Identity): boolean {
  return meeting.from === 'alone' && identity.worldSize > 1
}

function meetingValue(env: Env, facts: Facts, identity: Identity): [MeetingSource, string] {
  const alone = spelled({ pid: facts.pid, start: facts.procStart }, facts)
  if (identity.launcher === 'single' && identity.worldSize === 1) return ['alone', alone]
  // Before Slurm: of mpirun in an allocation, only the daemons on the other nodes run in a step.
  const launch = launchOf(identity.launcher, env)
  if (launch !== null) return ['launch', launch]
  if (env.SLURM_JOB_ID && isSlurmStep(env)) {
    const inner = standaloneLauncher(env, facts, identity)
    return ['slurm', `${env.SLURM_JOB_ID}.${env.SLURM_STEP_ID}${inner ? ` ${spelled(inner, facts)}` : ''}`]
  }
  if (identity.launcher === 'torchelastic' && env.TORCHELASTIC_RUN_ID !== 'none') {
    return ['torchelastic', elasticId(env, facts, identity)]
  }
  if (identity.worldSize === 1) return ['alone', alone]

  const [host, port] = identity.launcher === JAX_ENV ? jaxCoordinator(env)
    : [env.MASTER_ADDR, env.MASTER_PORT]
  const master = host && port ? masterAddress(host, port, facts) : null
  const oneNode = identity.localWorldSize === identity.worldSize
    || (identity.localWorldSize === null && master === null)
  const launcher = oneNode ? launcherAbove(facts) : null
  if (launcher !== null) return ['launcher', spelled(launcher, facts)]
  if (master !== null) return ['master', master]
  // Ranks that a program of the user's started, with nothing in the environment: their parent ties them
  // together.
  const parent = facts.ancestors[0]
  return parent && isProgram(parent) ? ['parent', spelled(parent, facts)] : ['alone', alone]
}

/** What torchrun uses without `--rdzv-id`, and with `--standalone`. */
const UNNAMED_RENDEZVOUS = /^(none|[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12})$/

const hasAllRanks = (identity: Identity): boolean =>
  identity.localWorldSize === identity.worldSize && identity.source !== 'argument'

/**
 * Scripts often hard-code `--rdzv-id`. So if `--max-restarts` is 0, the launcher's process is added if it has
 * all ranks, and otherwise the master's port. With restarts, the port of the rendezvous is added. The nodes
 * of one job may spell its host differently.
 *
 * An elastic job can still gain nodes, because torchrun does not count that as a restart. It then gets a
 * second run, unless it has a wrapper or a key.
 */
function elasticId(env: Env, facts: Facts, identity: Identity): string {
  const [name, launcher] = [env.TORCHELASTIC_RUN_ID ?? '', launcherAbove(facts)]
  if (UNNAMED_RENDEZVOUS.test(name)) return name
  // No other node can find the port 0, which stands for any free one.
  const mayGrow = env.TORCHELASTIC_MAX_RESTARTS !== '0' && facts.rendezvousPort !== '0'
  if (mayGrow) return [name, facts.rendezvousPort ?? []].flat().join(' ')
  if (launcher === null || !hasAllRanks(identity)) return `${name} ${env.MASTER_PORT ?? ''}`
  return `${name} ${spelled(launcher, facts)}`
}

/** A launcher within a Slurm step that has all ranks of its job. A named rendezvous may gain nodes. */
function standaloneLauncher(env: Env, facts: Facts, identity: Identity): ProcessFact | null {
  const launcher = launcherAbove(facts)
  const isUnnamed = UNNAMED_RENDEZVOUS.test(env.TORCHELASTIC_RUN_ID ?? 'none')
  return hasAllRanks(identity) && isUnnamed && launcher?.name !== 'slurmstepd' ? launcher : null
}

/**
 * The launcher process of a meeting whose id a next job may use again (a job name, a port): with it, an
 * aggregator tells the two jobs apart. `<pid>:<start time>:<boot id>`, null where nothing is to be told.
 */
export function launchedBy({ from }: Meeting, facts: Facts): string | null {
  const launcher = from === 'torchelastic' || from === 'master' ? launcherAbove(facts) : null
  return launcher === null ? null : `${launcher.pid}:${launcher.start}:${facts.bootId}`
}

export function launchOf(source: string, env: Env): string | null {
  const names = LAUNCHERS.find((launcher) => launcher.source === source)?.launch
  const values = (names ?? []).map((name) => env[name]).filter((value) => value !== undefined && value !== '')
  return values.length > 0 ? values.join(' ') : null
}

/** The ID of an elastic Horovod launch, if the process is one of its workers. */
export function elasticLaunchOf(env: Env, { launcher, source, worldSize, pool }: Identity): string | null {
  const isWorker = launcher === 'horovod' && !pool && (source === launcher || worldSize > 1)
  return isWorker && env.HOROVOD_ELASTIC === '1' ? launchOf(launcher, env) : null
}

/** The nearest launcher above, looking through shells and other wrappers only. */
export function launcherAbove(facts: Facts): ProcessFact | null {
  for (const process of facts.ancestors) {
    if (LAUNCHER_NAMES.has(process.name)) return process
    if (!WRAPPERS.has(process.name)) return null
  }
  return null
}

/** PID 1 also adopts unrelated orphans, so it counts only under the name of a training script. */
const INTERPRETER = /^(python[0-9.]*t?|pt_main_thread|node|(node-)?MainThread)$|\.py$/

/** Whether a process may be one that starts ranks; names such as `tmux: server` count by their first word. */
function isProgram({ pid, name }: ProcessFact): boolean {
  if (pid <= 1) return INTERPRETER.test(name)
  return !WRAPPERS.has(name) && !STRANGERS.has(name.split(/[ :]/)[0] ?? '')
}

const spelled = ({ pid, start }: Omit<ProcessFact, 'name'>, { bootId, pidns }: Facts): string =>
  `${bootId} ${pid} ${start}${pidns ? ` ${pidns}` : ''}`

/** `localhost:29500` is a different job on each host and container, even if they share a lock directory. */
export function masterAddress(host: string, port: string, { bootId, netns }: Facts): string {
  return netns && LOOPBACK.test(host) ? `${host}:${port} ${bootId} ${netns}` : `${host}:${port}`
}
