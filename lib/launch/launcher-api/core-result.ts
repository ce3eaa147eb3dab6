/** What `end()` returns: each run of a session, and the status of the whole job. Pure. */
import { worstStatus } from '../../session/core-roles.ts'
import type { RunStatus } from '../../record/run-status.ts'
import { isFailure, type Exit } from '../core-outcome.ts'
import type { FinalStatus, Pending, SessionResult, SessionRun } from './session-types.ts'

/** A run of the job, as the supervisor has last seen it. */
export interface AwaitedRun {
  meeting: string
  run: SessionRun
  /** That of the run, unless the job only visits it with another role. */
  status: FinalStatus | null
  /** The processes whose failures it lists as recovered or tolerated. */
  excused: number[]
}

/** One call of `run()`, or the workers that the launcher has started itself in one attempt. */
export interface Launch {
  /** Equal for calls with the same command, directory and variables. */
  call: string | null
  /** It is the first after `restart()`. */
  isRestart: boolean
  /** Of the runs that its workers have logged to. */
  meetings: readonly string[]
  exits: readonly Exit[]
}

/** What the launcher's calls say of the job. */
export interface Conduct {
  /** The runs that a successful retry has replaced. */
  replaced: string[]
  /** The failed workers of launches that no retry has repaired. */
  failures: Exit[]
  /** How the job ended if all its runs have finished. */
  status: 'finished' | 'failed' | 'killed'
}

const failuresOf = ({ exits }: Launch): Exit[] => exits.filter((one) => isFailure(one) && !one.stopped)

/** A retry follows `restart()`, or repeats a call. It may succeed itself, or through its own retry. */
export function conductOf(launches: readonly Launch[], status: Conduct['status']): Conduct {
  const repaired = new Set<Launch>()
  const goodCalls = new Set<string | null>()
  let isRestartGood = false
  for (const launch of launches.toReversed()) {
    const isRetried: boolean = isRestartGood || (launch.call !== null && goodCalls.has(launch.call))
    const hasFailed = launch.exits.some(isFailure)
    if (hasFailed && isRetried) repaired.add(launch)
    if (!hasFailed) goodCalls.add(launch.call)
    isRestartGood = launch.isRestart && (!hasFailed || isRetried)
  }
  const lastLaunchOf = new Map(launches.flatMap((one) => one.meetings.map((meeting) => [meeting, one])))
  return {
    replaced: [...lastLaunchOf].flatMap(([meeting, launch]) => (repaired.has(launch) ? meeting : [])),
    failures: launches.flatMap((launch) => (repaired.has(launch) ? [] : failuresOf(launch))),
    status,
  }
}

export function resultOf(id: string, runs: readonly AwaitedRun[], conduct: Conduct): SessionResult {
  const statuses = runs.flatMap(({ meeting, status }) => (conduct.replaced.includes(meeting) ? [] : [status]))
  const excused = new Set(runs.flatMap((run) => run.excused))
  const own = conduct.failures.every(({ pid }) => excused.has(pid)) ? conduct.status : 'failed'
  const worst = worstStatus(statuses.flatMap((status) => status ?? [])) ?? 'finished'
  const status = worst !== 'finished' ? worst : runs.length === 0 || statuses.includes(null) ? null : own
  return { id, status, runs: runs.map(({ run }) => run) }
}

/**
 * @param status Null on other nodes than the run's head, and if no aggregator has answered.
 * @param role The job's role.
 */
export function awaitedRun(
  { meeting, id }: { meeting: string; id: string | null },
  status: RunStatus | null,
  role: string | null = null,
): AwaitedRun {
  const { backends = [], failed = [], members = [] } = status ?? {}
  const links = Object.fromEntries(backends.flatMap(({ name, link }) => (link ? [[name, link]] : [])))
  // A worker that failed before `init()` may have been meant for another run, so this one cannot tell.
  const joined = new Set(members.map(({ pid }) => pid))
  const excused = failed.filter(
    ({ pid, recovered, tolerated }) => tolerated ?? (recovered && joined.has(pid)),
  )
  return {
    meeting,
    run: { id, status: finalStatusOf(status), links, pending: pendingOf(status) },
    status: statusOfRole(status, role),
    excused: excused.map(({ pid }) => pid),
  }
}

function statusOfRole(run: RunStatus | null, role: string | null): FinalStatus | null {
  const own = run?.roles?.find((one) => one.role === role && !one.main)
  return own === undefined ? finalStatusOf(run) : (own.status as FinalStatus | null)
}

/** Jobs with other roles can keep a run open after its main role has ended. */
const finalStatusOf = (run: RunStatus | null): FinalStatus | null =>
  run?.state === 'ended' || run?.liveJobs !== undefined ? (run.status as FinalStatus | null) : null

function pendingOf(status: RunStatus | null): Pending[] {
  const local = { backend: 'local', points: null, files: null, fault: null }
  if (status === null) return [local]
  const { state, books, fault, backends, artifacts } = status
  const files = artifacts?.pending?.filter(({ error }) => error === undefined).length ?? 0
  const isStored = state === 'ended' && books.pending + files === 0
  const behind = backends.flatMap(({ name, state, pending, assets, versions, fault = null }): Pending[] => {
    const files = (assets?.pending ?? 0) + (versions?.pending ?? 0)
    const isDone = name === 'local' || (state === 'ended' && pending + files === 0)
    return isDone ? [] : [{ backend: name, points: pending, files, fault }]
  })
  return isStored ? behind : [{ ...local, points: books.pending, files, fault }, ...behind]
}
