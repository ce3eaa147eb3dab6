/** Which run this process begins: its claim, and the job's log. rank/placement.ts has the rule. */
import { randomBytes } from 'node:crypto'
import { isMainThread, threadId } from 'node:worker_threads'
import {
  addToJobLog, jobRunsPath, readJobLog, type JobLine, type LoggedClaim,
} from '../../journal/job-runs.ts'
import { isRunning } from '../../journal/process.ts'
import {
  ARGUMENT, commandDigests, describeProgram, identify, isAlone, isSeparateFrom, laterMeeting, launchedBy,
  meetingId, meetingOfRole, namedOf, nodeClaimOf, partOf, peerMeeting, place, programBase, SINGLE, startOf,
  stepOf, trialBase, type Env, type Facts, type Identity, type Meeting, type Owner, type Placement,
  type RunClaim,
} from '../../rank/index.ts'
import { present } from '../../base/assert.ts'
import { hostName } from '../../base/platform.ts'
import { isSupervised } from '../facts.ts'
import { awaitDecision, hasMissedLaunch, needsDecision, UNANSWERED, UNDECIDED } from './decision.ts'

const LABELS = {
  project: ['RANKZERO_PROJECT', 'COMET_PROJECT_NAME', 'MLFLOW_EXPERIMENT_NAME'],
  name: ['RANKZERO_NAME', 'COMET_START_EXPERIMENT_NAME'],
  key: ['RANKZERO_KEY', 'COMET_EXPERIMENT_KEY'],
}

/** Sources of a meeting whose job has further runs. After any other, a trial is a job of its own. */
const OF_A_LAUNCH: readonly Meeting['from'][] = ['meeting', 'run', 'owner']
/** Sources of a meeting that an unrelated job may have had before. */
const REUSED: readonly Meeting['from'][] = ['master', 'parent', 'key']

/** The next run of this process, by `home`. Only its first one needs a decision. */
const next = new Map<string, Where>()

export interface Where extends Omit<Placement, 'followsTraining' | 'labels'> {
  job: string
  /** As in `RunClaim`. */
  home: string
  claim: string
  meeting: string
  /** Instance of the logger above us, whose rank we may share. */
  parent: string | null
  /** What started us, where it tells jobs apart that meet by the same id. */
  launch: string | null
  /** The same for the job's log, where a supervisor on another node counts too. */
  scope: string
  /** The job's log on this node; null: there are no other processes. */
  path: string | null
  /** Nothing says which run this rank of several belongs to. */
  alone: boolean
  /** What decided the meeting. */
  source: Meeting['from']
  /** See `configDigest`. */
  config: string
  /** No other node takes part in this later run. */
  isLocal: boolean
  /** The process has left the runs of its parent or launcher. */
  isSide: boolean
  /** As in `Placement`; null: all variables that name a run are inherited. */
  labels: string | null
  /** On a peer, the head's `job` once that is known, and this node's until then; otherwise empty. */
  root: string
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
  /** The config is plain JSON. */
  given: { config: unknown; key: unknown; resume: unknown }
  say: (line: string) => void
}

/** The job's first run: flags and variables name it. */
export const isFirst = ({ meeting, job }: Where): boolean => meeting === job

/** `owner`: the logger above us, if we have a rank of our own. `key`: see `meetingOfRole`. */
export function whereTo(me: Caller, owner: Owner | null, key: string | null = null): Where {
  const { facts, identity } = me
  const meeting = meetingOf(me, owner, key)
  const job = owner !== null && meeting.from === 'owner' ? owner.job : meeting.meeting
  const where: Where = {
    ...inJob(me, job, meeting.meeting), source: meeting.from, parent: owner?.instance ?? null,
    // The threads of a process meet by it.
    alone: isAlone(meeting, identity) && isMainThread,
    ...meeting.from === 'alone' && { path: null },
  }
  where.launch ??= launchedBy(meeting, facts)
  where.scope = where.launch ?? where.scope
  const isThread = where.path === null && identity.worldSize === 1 && !identity.role && !isMainThread
  if (identity.pool || (taskOf(identity) === 0 && !isThread)) return placed(me, where)
  const home = trialBase(job, isThread ? nameOf(facts) : `task ${taskOf(identity)}`)
  return placed(me, { ...apart(me, where, home), home, isSide: true })
}

/** A program that a logger's process started, and that names an experiment of its own. */
export function programOf(me: Caller, owner: Owner): Where {
  const { job } = owner
  return placed(me, { ...inJob(me, job, programBase(job, me.named)), isSide: true })
}

/** A child or thread of a logger that runs a trial. */
export function trialOf(me: Caller, owner: Owner): Where {
  const { job } = owner
  const home = trialBase(job, nameOf(me.facts))
  return { ...next.get(home) ?? inJob(me, job, home), config: me.config, isSide: true, isLocal: true }
}

/** The launcher's rank of a process that has left its job with `init({ rank: 0, worldSize: 1 })`; else 0. */
const taskOf = ({ source, worldSize, role, conflicts, launcher }: Identity): number =>
  source === ARGUMENT && worldSize === 1 && !role
    ? conflicts.find((claim) => claim.source === launcher)?.rank ?? 0 : 0

const nameOf = ({ bootId, pidns = 0, pid, procStart: start }: Facts): string =>
  `${bootId} ${pidns} ${pid} ${start} ${threadId}`

/** A rank that a logger started is one of its present run. */
function meetingOf({ env, facts, identity }: Caller, owner: Owner | null, key: string | null): Meeting {
  const isOfOwner = owner !== null
    && (owner.worldSize === 1 || owner.worldSize === identity.worldSize || isSeparateFrom(owner, identity))
  if (isOfOwner) {
    return { meeting: owner.meeting === peerMeeting(owner.job) ? owner.job : owner.meeting, from: 'owner' }
  }
  const meeting = meetingId(env, facts, identity.pool ? identify(env, facts) : identity)
  return identity.pool || identity.role ? meetingOfRole(meeting, facts, identity, key) : meeting
}

const inJob = ({ env, config }: Caller, job: string, home: string): Where => ({
  job, home, base: home, nth: 0, meeting: home, parent: null, alone: false, claim: '', verdict: 'joins',
  launch: isSupervised(env) ? env.RANKZERO_SUPERVISOR ?? null : null, scope: env.RANKZERO_SUPERVISOR ?? '',
  path: jobRunsPath(env, job), source: 'owner', config, isLocal: false, isSide: false, labels: null,
  isRestart: false, launchId: '', earlier: '', root: env.RANKZERO_PEER_OF ?? '',
})

const withMeeting = (where: Where): Where => {
  const { base, nth, job, root } = where
  return { ...where, meeting: laterMeeting(base === job && nth > 0 ? root || job : base, nth) }
}

function apart({ env, identity }: Caller, where: Where, base: string): Where {
  const own = { ...where, base, meeting: base, parent: null }
  if (OF_A_LAUNCH.includes(where.source) || identity.worldSize > 1) return own
  return { ...own, job: base, path: jobRunsPath(env, base) }
}

function placed(me: Caller, first: Where): Where {
  const known = me.identity.pool ? undefined : next.get(first.home)
  if (known !== undefined) return withMeeting({ ...known, config: me.config, root: first.root })
  if (first.path === null) return first
  const claim = claimOf(me, first)
  const { base, nth, verdict, labels, isRestart, launchId, earlier } = decide(me, first.path, claim)
  const isPool = me.identity.pool === true || verdict === 'key'
  const where = withMeeting({
    ...base === first.home ? first : { ...apart(me, first, base), labels },
    nth, claim: claim.claim, verdict, isRestart, launchId, earlier,
    isLocal: claim.nodes === 1 && !isPool && (first.isSide || base !== first.home),
  })
  if (!isPool) next.set(where.home, where)
  return where
}

/** The script and its arguments, or the code of `node -e`. */
export function commandWords(): string[] {
  const isInline = process.execArgv.some((word) => /^(-[ep]|--eval|--print)/.test(word))
  return [...isInline ? process.execArgv : [], ...process.argv[1] === '-' ? [] : process.argv.slice(1)]
}

function claimOf({ env, facts, identity, named, config, given }: Caller, where: Where): LoggedClaim {
  const { rank, worldSize: world, role = '' } = identity
  const start = startOf(env, facts, identity, isSupervised(env))
  const isUnsure = REUSED.includes(where.source) || (start.nodes !== 1 && !OF_A_LAUNCH.includes(where.source))
  return {
    ...start, claim: randomBytes(8).toString('hex'), home: where.home, under: where.parent ?? '', role, rank,
    world, kind: identity.pool ? 'pool' : where.isSide ? 'side' : 'script',
    plain: identity.source === SINGLE && !where.isSide, pinned: world > 1 && isUnsure,
    spawner: isMainThread ? 0 : facts.pid, command: commandDigests(commandWords()), named,
    labels: labelsOf(env), config, launch: where.scope, pid: facts.pid, start: facts.procStart,
    thread: threadId, exited: [], program: describeProgram(commandWords(), given.config),
    resumes: resumesOf(env, given, where), root: isFirst(where) ? where.root : '',
    undeclared: Boolean(nodeClaimOf(env, facts, identity, () => false)?.host),
    step: role || identity.pool || where.isSide || where.parent ? '' : stepOf(env, identity, start),
  }
}

function resumesOf(env: Env, { key, resume }: Caller['given'], where: Where): RunClaim['resumes'] {
  const isResuming = (mode: unknown): boolean => mode === 'allow' || mode === 'must'
  if (isResuming(resume) && key != null) {
    return key === env.RANKZERO_RUN && isFirst(where) ? 'first' : 'key'
  }
  return [resume, env.RANKZERO_RESUME].some(isResuming) || env.RANKZERO_RESUMES === where.job ? 'job' : ''
}

function decide({ env, say }: Caller, path: string, claim: LoggedClaim): Placement {
  let events = readJobLog(path, claim.launch)
  const mine = { ...claim, exited: newlyExited(events) }
  // A pool may have thousands of members, and none decides anything.
  if (claim.kind !== 'pool') {
    addToJobLog(path, mine)
    events = readJobLog(path, claim.launch)
  }
  const isLogged = events.some((event) => 'home' in event && event.claim === claim.claim)
  const alone = present(place(isLogged ? events : [...events, mine]).get(claim.claim), 'each claim is placed')
  if (!isLogged || alone.verdict === 'key') return alone
  if (!needsDecision(env, claim, alone.launchId, events) && !hasMissedLaunch(path, claim, events)) {
    return alone
  }
  if (!awaitDecision(env, path, claim, alone.launchId) && claim.step !== '0') {
    say(claim.step ? UNDECIDED : UNANSWERED)
  }
  return place(readJobLog<JobLine>(path, claim.launch)).get(claim.claim) ?? alone
}

function newlyExited(events: readonly JobLine[]): string[] {
  const claims = events.filter((event) => 'home' in event)
  const known = new Set(claims.flatMap(({ exited }) => exited))
  for (const { claim } of next.values()) known.add(claim)
  // Any other claim of this thread is of a program that exec has replaced.
  const isGone = ({ pid, start, thread }: LoggedClaim): boolean =>
    (pid === process.pid && thread === threadId) || !isRunning(pid, start)
  return claims.filter((one) => !known.has(one.claim) && isGone(one)).map(({ claim }) => claim)
}

const labelsOf = (env: Env): string => namedOf(Object.fromEntries(
  Object.entries(LABELS).map(([part, names]) => [part, names.map((name) => env[name]).find(Boolean)])))

/** `env` without what holds only for the job's first run. */
export function environmentOf(where: Where, env: Env, { rank, localRank }: Identity): NodeJS.ProcessEnv {
  const [own, labels] = [{ ...env }, labelsOf(env)]
  for (const part of isFirst(where) ? [] : ['name', 'key'] as const) {
    if (![null, partOf(where.labels ?? labels, part)].includes(partOf(labels, part))) continue
    for (const name of LABELS[part]) delete own[name]
    if (part === 'key') delete own.RANKZERO_RESUME
  }
  if (where.isLocal) delete own.RANKZERO_HEAD
  // The supervisor's node may have no rank, and would then never hear of this run.
  const isHeadNode = where.base !== where.home && where.launch === null && rank === localRank
  return isHeadNode && own.RANKZERO_HEAD ? { ...own, RANKZERO_HEAD: hostName() } : own
}

/** The run is open: the next one of this process is another. `exit`: it is over. */
export function tellRun(
  where: Where, identity: Identity, named: string, runId: string | null, exit: number | null,
): void {
  const { home, claim, base, nth, meeting, path, scope: launch, isLocal: local } = where
  const { rank, worldSize: world, pool } = identity
  const following = { nth: nth + 1, meeting: laterMeeting(base, nth + 1), earlier: '' }
  if (exit === null && !pool) next.set(home, { ...where, ...following, verdict: 'joins', labels: null })
  if (path === null || (pool && isFirst(where))) return
  const [guest, { pid }] = [!local && !['', where.job].includes(where.root), process]
  addToJobLog(path, { claim, base, nth, meeting, runId, rank, world, pid, launch, named, exit, local, guest })
}
