/** Whether a new launch logs to the job's first run (guarantee 8). Pure. */
import type { RunClaim } from './claim.ts'
import { namesAnother, namesAnotherKey, partOf } from './job.ts'
import { hasFailed, hasSameStart, repeats, seatOf, type Launch, type Member } from './launch.ts'

/**
 * `restart`: it is the next attempt. `follows`: it is another program, whose steps may replace earlier ones.
 * `nodes`: it should have its own run, but its nodes cannot agree on that.
 */
const STAYING = ['first', 'restart', 'follows', 'nodes'] as const
type Leaving = 'several' | 'running' | 'trial' | 'name' | 'config' | 'training' | 'drop-in'
export type Verdict = (typeof STAYING)[number] | Leaving

export const stays = (verdict: Verdict): boolean => STAYING.some((one) => one === verdict)

/** The earlier launches of the claim's role, oldest first. */
export interface History {
  all: readonly Launch[]
  /** Those in the run that the claim might continue. */
  before: readonly Launch[]
  /** A framework integration has trained in that run. */
  isTrained: boolean
}

export function judge(history: History, mine: RunClaim): Verdict {
  // Each node decides alone, so it may use only launches that the other nodes have seen too.
  const shared = history.before.filter(({ members }) => mine.nodes === 1 || members[0].claim.nodes !== 1)
  const before = shared.length > 0 ? shared : history.before
  const last = before.at(-1)
  if (last === undefined) return 'first'
  // Nothing shows whether a script of several runs will repeat them or skip them.
  if (before.some(({ members }) => members.some(({ run }) => (run?.nth ?? 0) > 0))) return 'several'
  const verdict = judgeAfter(last, { ...history, before }, mine)
  if (stays(verdict)) return verdict
  if (mine.pinned) return seatOf(last, mine.rank)?.run?.exit === 0 ? 'follows' : 'restart'
  return isKnownToAll(last, mine) ? verdict : 'nodes'
}

function isKnownToAll(last: Launch, mine: RunClaim): boolean {
  const { nodes, world } = last.members[0].claim
  const isAllHere = nodes !== 1 && world === mine.world && last.members.length === world
  const wasRankZeroOnly = mine.rank > 0 && last.members.every(({ claim }) => claim.rank === 0)
  return mine.nodes === 1 || isAllHere || (mine.nodes > 0 && nodes >= mine.nodes && !wasRankZeroOnly)
}

function judgeAfter(last: Launch, history: History, mine: RunClaim): Verdict {
  const restarted = findRestarted(history.all, mine)
  if (restarted !== undefined) return restarted.base === last.base ? 'restart' : 'several'
  const peer = seatOf(last, mine.rank) ?? seatOf(last, 0) ?? last.members[0]
  // Ranks of one launcher reach their next program at different times.
  const isRunning = history.before.some((launch) => {
    const isSame = hasSameStart(launch, mine)
    return launch.members.some(({ claim, hasExited }) => !hasExited && (!isSame || claim.rank === mine.rank))
  })
  if (isRunning && mine.role !== '' && mine.world > 1) return 'first'
  const isSpawned = mine.spawner !== 0 && (mine.world === 1 || mine.spawner === peer.claim.spawner)
  const isEvaluation = mine.kind === 'evaluation' && mine.world > 1
  if (mine.kind === 'side' || (isSpawned && mine.role + mine.under === '' && !isEvaluation)) return 'trial'
  if (isRunning) return 'running'
  if (!isSpawned && last.members.some(hasFailed) && isRetryOf(peer.claim, mine)) return 'restart'
  return differenceFrom(last, peer, history, mine) ?? (hasFailed(peer) ? 'restart' : 'follows')
}

/** The launch that torchrun has replaced. Its count stays the same when nodes join or leave. */
function findRestarted(all: readonly Launch[], mine: RunClaim): Launch | undefined {
  const last = all.findLast(({ members }) =>
    members.some(({ claim }) => claim.id === mine.id && claim.launcher === mine.launcher),
  )
  if (last === undefined || mine.restarts === null) return undefined
  const { restarts, world } = last.members[0].claim
  return mine.restarts > (restarts ?? 0) || (mine.launcher !== '' && world !== mine.world) ? last : undefined
}

/** A name or config may have a timestamp, but a retry keeps its project and key. */
const isRetryOf = (failed: RunClaim, mine: RunClaim): boolean =>
  repeats(failed, mine) &&
  (['named', 'labels'] as const).every(
    (by) =>
      !namesAnotherKey(mine[by], failed[by]) && partOf(mine[by], 'project') === partOf(failed[by], 'project'),
  )

function differenceFrom(last: Launch, peer: Member, history: History, mine: RunClaim): Leaving | null {
  const theirs = peer.claim
  if (namesAnother(mine.named, theirs.named) || namesAnother(mine.labels, theirs.labels)) return 'name'
  if (mine.role !== '') return null
  if (mine.kind === 'drop-in') return 'drop-in'
  // Integrations pass no config. A test belongs to the training before it.
  const isLaterTest = mine.kind === 'evaluation' && history.all.at(-1) !== last
  if (history.isTrained && (mine.kind === 'training' || isLaterTest)) return 'training'
  if (mine.config !== theirs.config && (mine.config !== '' || mine.under === '')) return 'config'
  // If only other ranks describe the run, this one cannot tell what they will pass.
  return last.members.some(({ claim }) => givenBy(claim) > givenBy(theirs)) ? 'config' : null
}

const givenBy = ({ named, config }: RunClaim): number => named.length + config.length
