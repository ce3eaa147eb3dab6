/** Whether a new launch continues the job's first or newest run (guarantee 8). Pure. */
import type { RunClaim } from './claim.ts'
import { compare, isDeclared, isRetry, repeatsFailure, type Difference, type History } from './continuing.ts'
import { hasFailed, hasSameStart, peerOf, memberOfRank, type Launch } from './launch.ts'

/**
 * `restart` (by a launcher), `retry` and `resume`: it is the next attempt. `follows`: it is another program,
 * whose steps may replace earlier ones. `nodes`: it should have its own run, but its nodes cannot agree.
 */
const STAYING = ['first', 'restart', 'retry', 'resume', 'follows', 'nodes'] as const
export type Verdict =
  | (typeof STAYING)[number]
  | Difference
  | 'several'
  | 'running'
  | 'ended'
  | 'trial'
  | 'failed'

export const stays = (verdict: string): boolean => STAYING.some((one) => one === verdict)

/** A trial is never retried, and only its own node would know of the failure of a rank. */
export const isRetriable = ({ kind, nodes, spawner, world }: RunClaim): boolean =>
  kind !== 'side' && nodes === 1 && (spawner === 0 || world > 1)

/** For a run after the first, which stays open only after a failure. Null: it is not continued. */
export function judgeLater(history: History, mine: RunClaim): Verdict | null {
  const last = history.before.at(-1)
  if (last?.members.some(hasFailed) !== true || !isRetriable(mine) || hasSeveralRuns(history.before))
    return null
  const verdict = judgeAfter(last, history, mine)
  return verdict === 'restart' || verdict === 'retry' ? verdict : null
}

/** Nothing shows whether a script of several runs will repeat them or skip them. */
const hasSeveralRuns = (launches: readonly Launch[]): boolean =>
  launches.some(({ members }) => members.some(({ run }) => (run?.nth ?? 0) > 0))

/** For the job's first run. */
export function judge(history: History, mine: RunClaim): Verdict {
  // Each node decides alone, so it may use only launches that the other nodes have seen too.
  const shared = history.before.filter(({ members }) => mine.nodes === 1 || members[0].claim.nodes !== 1)
  const before = shared.length > 0 ? shared : history.before
  const last = before.at(-1)
  // A peer's first launch with others goes to whichever run the head has chosen.
  if (last === undefined || (mine.root && shared.length === 0)) return 'first'
  if (hasSeveralRuns(before)) return 'several'
  const verdict = judgeAfter(last, { ...history, before }, mine)
  if (stays(verdict)) return verdict
  if (mine.pinned) return memberOfRank(last, mine.rank)?.run?.exit === 0 ? 'follows' : 'restart'
  return mine.undeclared || isKnownToAll(last, mine) ? verdict : 'nodes'
}

function isKnownToAll(last: Launch, mine: RunClaim): boolean {
  const { nodes, world } = last.members[0].claim
  const isAllHere = nodes !== 1 && world === mine.world && last.members.length === world
  const wasRankZeroOnly = mine.rank > 0 && last.members.every(({ claim }) => claim.rank === 0)
  return mine.nodes === 1 || isAllHere || (mine.nodes > 0 && nodes >= mine.nodes && !wasRankZeroOnly)
}

function judgeAfter(last: Launch, history: History, mine: RunClaim): Verdict {
  const restarted = findRestarted(history.all, mine)
  if (restarted.length > 0) return restarted.every(({ base }) => base === last.base) ? 'restart' : 'several'
  const peer = peerOf(last, mine)
  // Ranks of one launcher reach their next program at different times.
  const isRunning = history.before.some((launch) => {
    const isSame = hasSameStart(launch, mine)
    return launch.members.some(({ claim, hasExited }) => !hasExited && (!isSame || claim.rank === mine.rank))
  })
  if (isRunning && mine.role !== '' && mine.world > 1) return 'first'
  const isSpawned = mine.spawner !== 0 && (mine.world === 1 || mine.spawner === peer.claim.spawner)
  const isOfTrainer = (mine.kind === 'evaluation' || mine.kind === 'continuation') && mine.world > 1
  if (mine.kind === 'side' || (isSpawned && mine.role + mine.under === '' && !isOfTrainer)) return 'trial'
  if (isRunning) return 'running'
  if (!isSpawned && isRetry(history, mine)) return mine.managed ? 'restart' : 'retry'
  const verdict = isDeclared(history, mine) ? 'resume' : compare(history, last, mine)
  return !stays(verdict) && repeatsFailure(history, mine) ? 'failed' : verdict
}

/**
 * The launches of a torchrun that has restarted. Its count stays the same when nodes join or leave, and
 * when only another node has failed.
 */
function findRestarted(all: readonly Launch[], mine: RunClaim): Launch[] {
  const own = all.filter(({ members }) =>
    members.some(({ claim }) => claim.id === mine.id && claim.launcher === mine.launcher),
  )
  const last = own.at(-1)?.members
  if (last === undefined || mine.restarts === null) return []
  const { restarts, world } = last[0].claim
  const isResized = mine.launcher !== '' && world !== mine.world
  const isReplaced = last.some(({ claim }) => replaces(mine.worker, claim.worker))
  return mine.restarts > (restarts ?? 0) || isResized || isReplaced ? own : []
}

const replaces = (worker: string, earlier: string): boolean =>
  worker !== earlier && worker.split(' ')[0] === earlier.split(' ')[0]
