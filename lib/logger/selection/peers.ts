/** The client's part in a launch whose nodes each have their own `rankzero run` (rank/peers.ts). */
import { networkInterfaces } from 'node:os'
import { sleepSync, wallMs } from '../../base/clock.ts'
import { hostName } from '../../base/platform.ts'
import { addToJobLog, jobRunsPath, nodesScope, readJobLog, type NodeLine } from '../../journal/job-runs.ts'
import { identify, meetingOfRun, nodeClaimOf, parseOwner, peerMeeting } from '../../rank/index.ts'
import { HEAD_WAIT_MS, JOB_LOG_POLL_MS } from '../limits.ts'
import type { Caller } from './where.ts'

/**
 * Reports the launch to the supervisor. On a peer, returns the environment with the head's run in place of
 * its own. RANKZERO_PEER_OF is then the head's rendezvous ID, or this node's while the head is unknown.
 */
export function withHead({ env, facts, identity, given }: Caller): NodeJS.ProcessEnv {
  if (env.RANKZERO_UNDECLARED === undefined) return env
  const { RANKZERO_MEETING: job = '', RANKZERO_SUPERVISOR: mark = '', RANKZERO_RUN: own = '' } = env
  const [path, scope, owner] = [jobRunsPath(env, job), nodesScope(mark), parseOwner(env, facts)]
  // A pool may have thousands of members.
  const identities = owner !== null && identity.pool ? [] : [identify(env, facts), identity]
  const [claim] = identities.flatMap((one) => nodeClaimOf(env, facts, one, isOwnHost) ?? [])
  if (claim !== undefined) addToJobLog(path, { ...claim, launch: scope, at: wallMs() })
  else if (owner?.meeting !== peerMeeting(job)) return env
  // The IDs of resumed and later runs derive from the head's. The first run needs no answer.
  const isLater = readJobLog(path, mark).some((line) => 'rank' in line && line.rank === identity.rank)
  const run = headRun(path, scope, isLater || given.resume != null, own, identity.rank)
  if (run === own) return env
  return {
    ...env,
    ...(env.RANKZERO_HEAD === hostName() && { RANKZERO_HEAD: undefined }),
    RANKZERO_RUN: run ?? '',
    RANKZERO_PEER_OF: run === null ? job : meetingOfRun(run, facts.uid),
  }
}

/** Null if the head is on another node, and the agent has to find out which of its runs this launch has. */
function headRun(path: string, scope: string, waits: boolean, own: string, rank: number): string | null {
  for (; ; sleepSync(JOB_LOG_POLL_MS)) {
    const lines = readJobLog<NodeLine>(path, scope)
    const [joined, claims] = [lines.find((one) => 'run' in one), lines.filter((one) => 'at' in one)]
    const isFirstLaunch = claims.every((one) => one.rank !== rank || one.pid === process.pid)
    if (joined?.laterRun !== undefined && isFirstLaunch && !waits) return null
    if (joined || claims[0] === undefined || claims.some(({ isHead }) => isHead)) return joined?.run ?? own
    if (!waits || Math.abs(wallMs() - claims[0].at) >= HEAD_WAIT_MS) return null
  }
}

/** Without DNS, which may hang. If an alias hides the head node, the supervisor notices its rank 0. */
const isOwnHost = (host: string): boolean =>
  host.split('.')[0] === hostName().split('.')[0] ||
  Object.values(networkInterfaces()).some((all) => all?.some(({ address }) => address === host))
