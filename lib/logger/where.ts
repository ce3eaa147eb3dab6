/** Which run this process begins, and what it tells the others of its node (rank/job.ts has the rules). */
import { procStart } from '../journal/index.ts'
import { addJobRun, jobRunsPath, readJobRuns } from '../journal/job-runs.ts'
import {
  cameBefore, firstOf, holdersOfKey, identify, isAlone, isOwnProgram, isSeparateFrom, laterMeeting,
  launchedBy, meetingId, meetingOfRole, newestOf, programBase, programRun, SINGLE,
  type Env, type Facts, type Identity, type JobRun, type Meeting, type Owner,
} from '../rank/index.ts'
import { DEFAULT_ROLE } from '../record/index.ts'
import { isSupervised } from './facts.ts'

/** They name the first run of a job; later ones are named by code. */
export const OF_FIRST_RUN = [
  'RANKZERO_NAME', 'COMET_START_EXPERIMENT_NAME', 'RANKZERO_KEY', 'COMET_EXPERIMENT_KEY', 'RANKZERO_RESUME',
] as const

/** Runs that this process has begun, by base. */
const counts = new Map<string, number>()

export interface Where {
  job: string
  base: string
  nth: number
  meeting: string
  /** Instance of the logger above us, whose rank we may share. */
  parent: string | null
  /** What started us, where it tells jobs apart that meet by the same id. */
  launch: string | null
  /** Where the processes of the job on this node say what they have begun; null: there are no others. */
  path: string | null
  /** Nothing says which run this rank of several belongs to. */
  alone: boolean
  /** See JobRun. */
  again: boolean
  /** See `cameBefore`. */
  cameBefore: boolean
  /** What decided the meeting. */
  source: Meeting['from']
  /** The process has no rank of its own, and a live process of its job already logs to its run key. */
  isTaken: boolean
}

/** The job's first run: flags and variables name it. */
export const isFirst = ({ meeting, job }: Where): boolean => meeting === job

/** `owner`: the logger above us, if we have a rank of our own. `key`: see `meetingOfRole`. */
export function whereTo(
  env: Env, facts: Facts, identity: Identity, named: string, owner: Owner | null, key: string | null = null,
): Where {
  const meeting = meetingOf(env, facts, identity, owner, key)
  const job = owner !== null && meeting.from === 'owner' ? owner.job || owner.meeting : meeting.meeting
  const launch = isSupervised(env) ? env.RANKZERO_SUPERVISOR ?? null : launchedBy(meeting, facts)
  const path = meeting.from === 'alone' ? null : jobRunsPath(env, job)
  let base = meeting.meeting
  let begun: JobRun[] = []
  let isTaken = false
  if (path !== null) {
    const { rank, worldSize: world, source, role = DEFAULT_ROLE, pool } = identity
    const mine = { base, nth: 0, meeting: '', rank, world, pid: facts.pid, launch: launch ?? '', named, role }
    // The first line decides whose name the run has, also when several begin at once.
    if (source === SINGLE) addJobRun(path, mine)
    begun = readJobRuns(path, launch ?? '').filter((one) => pool || (one.role ?? DEFAULT_ROLE) === role)
    isTaken = source === SINGLE && holdersOfKey(begun, named, facts.pid).some((pid) => procStart(pid))
    if (source === SINGLE && !isTaken && isOwnProgram(begun, base, named)) base = programBase(job, named)
  }
  const parent = owner?.instance || null
  const restarted = (env.TORCHELASTIC_RESTART_COUNT ?? '0') !== '0'
  const me = { rank: identity.rank, pid: facts.pid, restarted }
  const known = identity.pool ? newestOf(begun, base)
    : counts.get(base) ?? (base === meeting.meeting ? undefined : programRun(begun, base, me))
  const { nth, again } = known === undefined ? firstOf(begun, base, me) : { nth: known, again: false }
  const own = laterMeeting(base, nth)
  return {
    job, base, nth, meeting: own, parent, launch, path, alone: isAlone(meeting, identity), again,
    cameBefore: !identity.pool && cameBefore(begun, own, me), source: meeting.from, isTaken,
  }
}

/** A rank that a logger started is one of its present run. */
function meetingOf(
  env: Env, facts: Facts, identity: Identity, owner: Owner | null, key: string | null,
): Meeting {
  const isOfOwner = owner !== null && owner.instance !== ''
    && (owner.worldSize === 1 || owner.worldSize === identity.worldSize || isSeparateFrom(owner, identity))
  if (isOfOwner) return { meeting: owner.meeting, from: 'owner' }
  const meeting = meetingId(env, facts, identity.pool ? identify(env, facts) : identity)
  return identity.pool || identity.role ? meetingOfRole(meeting, facts, identity, key) : meeting
}

/** A program that a logger's process started, and that names an experiment of its own. */
export function programOf(env: Env, facts: Facts, owner: Owner, named: string): Where {
  const job = owner.job || owner.meeting
  const base = programBase(job, named)
  const launch = isSupervised(env) ? env.RANKZERO_SUPERVISOR ?? null : null
  const path = jobRunsPath(env, job)
  const me = { rank: owner.rank, pid: facts.pid }
  const nth = counts.get(base) ?? programRun(readJobRuns(path, launch ?? ''), base, me)
  return {
    job, base, nth, meeting: laterMeeting(base, nth), parent: null, alone: false, again: false,
    cameBefore: false, launch, path, source: 'owner', isTaken: false,
  }
}

/** The run is open: the next one of this process is another. `exit`: it is over. */
export function tellRun(where: Where, identity: Identity, named: string, exit: number | null): void {
  const { base, nth, meeting, launch, path, again } = where
  if (exit === null) counts.set(base, nth + 1)
  if (path === null || (identity.pool && isFirst(where))) return
  const { rank, worldSize: world, role } = identity
  addJobRun(path, {
    base, nth, meeting, rank, world, pid: process.pid, launch: launch ?? '', named, again, exit, role,
  })
}
