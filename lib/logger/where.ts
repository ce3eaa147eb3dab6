/** Which run this process begins, and what it tells the others of its node (rank/job.ts has the rules). */
import { isMainThread, threadId } from 'node:worker_threads'
import { procStart } from '../journal/index.ts'
import { addJobRun, jobRunsPath, readJobRuns } from '../journal/job-runs.ts'
import { isRunning } from '../journal/process.ts'
import {
  ARGUMENT, cameBefore, firstOf, holdersOf, holdersOfKey, identify, isAlone, isNextTrial, isOwnProgram,
  isSeparateFrom, laterMeeting, launchedBy, meetingId, meetingOfRole, newestOf, programBase, programRun,
  SINGLE, trialBase, type Env, type Facts, type Identity, type JobRun, type Meeting, type Owner,
} from '../rank/index.ts'
import { DEFAULT_ROLE } from '../record/index.ts'
import { isSupervised } from './facts.ts'

/** They name the first run of a job; later ones are named by code. */
export const OF_FIRST_RUN = [
  'RANKZERO_NAME', 'COMET_START_EXPERIMENT_NAME', 'RANKZERO_KEY', 'COMET_EXPERIMENT_KEY', 'RANKZERO_RESUME',
] as const

/** Sources of a meeting whose job has further runs. After any other, a trial is a job of its own. */
const OF_A_LAUNCH: readonly Meeting['from'][] = ['meeting', 'run', 'owner']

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
  /** See `configDigest`. */
  config: string
  /** The run is of this process or thread alone, although it belongs to a job. */
  isTrial: boolean
}

/** This process, and what its init() was given. */
export interface Caller {
  env: Env
  facts: Facts
  identity: Identity
  /** See `namedOf`. */
  named: string
  /** See `configDigest`. */
  config: string
}

/** The job's first run: flags and variables name it. */
export const isFirst = ({ meeting, job }: Where): boolean => meeting === job

/** `owner`: the logger above us, if we have a rank of our own. `key`: see `meetingOfRole`. */
export function whereTo(me: Caller, owner: Owner | null, key: string | null = null): Where {
  const { env, facts, identity, named } = me
  const meeting = meetingOf(env, facts, identity, owner, key)
  const job = owner !== null && meeting.from === 'owner' ? owner.job || owner.meeting : meeting.meeting
  let where: Where = {
    ...inJob(me, job), base: meeting.meeting, meeting: meeting.meeting, source: meeting.from,
    parent: owner?.instance || null,
    // The threads of a process meet by it.
    alone: isAlone(meeting, identity) && isMainThread,
    ...!isSupervised(env) && { launch: launchedBy(meeting, facts) },
    ...meeting.from === 'alone' && { path: null },
  }
  if (identity.pool) return at(where, newestOf(linesOf(where), where.base))
  if (taskOf(identity) > 0) where = apart(env, where, `task ${taskOf(identity)}`)
  if (where.path === null && identity.worldSize === 1 && !identity.role && !isMainThread) {
    return nextOf(apart(env, where, nameOf(facts)))
  }
  claim(me, where)
  if (identity.source === SINGLE && where.path !== null) {
    // The first line decides whose name the run has, also when several begin at once.
    const begun = ofRole(linesOf(where), identity)
    const isTaken = holdersOfKey(begun, named, facts.pid).some((pid) => procStart(pid))
    if (isTaken) return { ...where, isTaken }
    if (isOwnProgram(begun, where.base, named)) return asProgram(me, where)
  }
  return numbered(me, where, false)
}

/** The launcher's rank of a process that has left its job with `init({ rank: 0, worldSize: 1 })`; else 0. */
const taskOf = ({ source, worldSize, role, conflicts, launcher }: Identity): number =>
  source === ARGUMENT && worldSize === 1 && !role
    ? conflicts.find((claim) => claim.source === launcher)?.rank ?? 0 : 0

function asProgram(me: Caller, ofJob: Where): Where {
  const where = { ...ofJob, base: programBase(ofJob.job, me.named) }
  claim(me, where)
  return numbered(me, where, true)
}

function numbered(me: Caller, where: Where, isProgram: boolean): Where {
  const { env, facts, identity } = me
  const mine = lineOf(where, identity, me.named)
  const restarted = (env.TORCHELASTIC_RESTART_COUNT ?? '0') !== '0'
  const begun = ofRole(linesOf(where), identity)
  if (isSolo(identity) && isHeld(holdersOf(begun, mine), mine, restarted || isProgram)) {
    return nextOf(apart(env, where, nameOf(facts)))
  }
  const known = counts.get(where.base) ?? (isProgram ? programRun(begun, where.base, mine) : undefined)
  const { nth, again } = known === undefined ? firstOf(begun, where.base, { ...mine, restarted })
    : { nth: known, again: false }
  const own = at(where, nth)
  return { ...own, again, cameBefore: cameBefore(begun, own.meeting, { ...mine, restarted }) }
}

/** Whether this process must leave the base to others. `mayFollow`: one that has exited is no reason. */
function isHeld(holders: readonly JobRun[], mine: JobRun, mayFollow: boolean): boolean {
  const last = holders.at(-1)
  if (last === undefined || counts.has(mine.base)) return false
  if (holders.some(({ pid }) => isRunning(pid))) return true
  return !mayFollow && mine.role === undefined && (counts.size > 0 || isNextTrial(last, mine))
}

const isSolo = ({ worldSize, pool }: Identity): boolean => worldSize === 1 && !pool

/** Call it once per base: after a second claim, two processes could each find the other one ahead. */
function claim({ identity, named }: Caller, where: Where): void {
  if (where.path === null || !isSolo(identity)) return
  addJobRun(where.path, { ...lineOf(where, identity, named), meeting: '' })
}

const linesOf = ({ path, launch }: Where): JobRun[] => path === null ? [] : readJobRuns(path, launch ?? '')

const ofRole = (lines: readonly JobRun[], { role = DEFAULT_ROLE }: Identity): JobRun[] =>
  lines.filter((one) => (one.role ?? DEFAULT_ROLE) === role)

function apart(env: Env, where: Where, who: string): Where {
  const base = trialBase(where.job, who)
  const own = { ...where, base, meeting: base, parent: null, isTrial: true }
  return OF_A_LAUNCH.includes(where.source) ? own : { ...own, job: base, path: jobRunsPath(env, base) }
}

const nameOf = ({ bootId, pidns = 0, pid, procStart: start }: Facts): string =>
  `${bootId} ${pidns} ${pid} ${start} ${threadId}`

const at = (where: Where, nth: number): Where => ({ ...where, nth, meeting: laterMeeting(where.base, nth) })

const nextOf = (where: Where): Where => at(where, counts.get(where.base) ?? 0)

const inJob = ({ env, config }: Caller, job: string): Where => ({
  job, base: job, nth: 0, meeting: job, parent: null, alone: false, again: false, cameBefore: false,
  launch: isSupervised(env) ? env.RANKZERO_SUPERVISOR ?? null : null, path: jobRunsPath(env, job),
  source: 'owner', isTaken: false, config, isTrial: false,
})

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
export const programOf = (me: Caller, owner: Owner): Where =>
  asProgram(me, inJob(me, owner.job || owner.meeting))

/** A child or thread of a logger that runs a trial. */
export const trialOf = (me: Caller, owner: Owner): Where =>
  nextOf(apart(me.env, inJob(me, owner.job || owner.meeting), nameOf(me.facts)))

/** The run is open: the next one of this process is another. `exit`: it is over. */
export function tellRun(where: Where, identity: Identity, named: string, exit: number | null): void {
  if (exit === null) counts.set(where.base, where.nth + 1)
  if (where.path === null || (identity.pool && isFirst(where))) return
  addJobRun(where.path, { ...lineOf(where, identity, named), exit })
}

const lineOf = (
  { base, nth, meeting, launch, again, config }: Where, { rank, worldSize, role }: Identity, named: string,
): JobRun => ({
  base, nth, meeting, rank, world: worldSize, pid: process.pid, launch: launch ?? '', named, again, role,
  config, thread: threadId,
})
