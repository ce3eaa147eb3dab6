/** A launch: the ranks of one program, as far as they have called `init()` on this node. Pure. */
import type { RunClaim } from './claim.ts'

export interface Member {
  claim: RunClaim
  /** Its latest run; null until `init()` has succeeded. `exit` is null until it ends that run. */
  run: {
    base: string
    nth: number
    meeting: string
    named: string
    exit: number | null
    failed: boolean
  } | null
  hasExited: boolean
}

export interface Launch {
  /** The first one has decided for all. */
  members: [Member, ...Member[]]
  /** The rendezvous ID of its first run. */
  base: string
  /** The launch whose failed ranks it replaces. The others may never come. */
  retries: Launch | null
  /** It continues a run in which an earlier program has finished a training. */
  followsTraining: boolean
  /** A launcher has started it in place of the previous one. */
  isRestart: boolean
}

export const hasFailed = ({ hasExited, run }: Member): boolean =>
  hasExited && run !== null && (run.exit !== 0 || run.failed)

export const isLive = ({ members }: Launch): boolean => members.some(({ hasExited }) => !hasExited)

export const memberOfRank = ({ members }: Launch, rank: number): Member | undefined =>
  members.find(({ claim }) => claim.rank === rank)

/** The member to compare a claim with. */
export const peerOf = (launch: Launch, { rank }: RunClaim): Member =>
  memberOfRank(launch, rank) ?? memberOfRank(launch, 0) ?? launch.members[0]

export const hasSameCommand = (a: RunClaim, b: RunClaim): boolean => a.command.join() === b.command.join()

/** The same command, perhaps with added arguments. */
export function repeats(earlier: RunClaim, { command }: RunClaim): boolean {
  let found = 0
  for (const word of command) if (word === earlier.command[found]) found++
  return found > 0 && found === earlier.command.length && command[0] === earlier.command[0]
}

const agree = (a: string, b: string): boolean => a === b || a === '' || b === ''

/** Nothing shows that another launcher has started the claim's process. */
export const hasSameStart = ({ members }: Launch, mine: RunClaim): boolean =>
  members.every(({ claim }) => {
    const isSameNode = claim.node !== null && claim.node === mine.node
    if (isSameNode && !(agree(claim.launcher, mine.launcher) && claim.restarts === mine.restarts))
      return false
    if (!agree(claim.step, mine.step)) return false
    return claim.world === mine.world && claim.id === mine.id && agree(claim.master, mine.master)
  })

const isRetry = (member: Member | undefined, mine: RunClaim): boolean =>
  member !== undefined && (repeats(member.claim, mine) || member.claim.config === mine.config)

const describesSameRun = (a: RunClaim, b: RunClaim): boolean => a.config === b.config && a.named === b.named

function similarity({ members }: Launch, mine: RunClaim): number {
  const isSameCommand = members.some(({ claim }) => hasSameCommand(claim, mine))
  return Number(isSameCommand) + Number(members.some(({ claim }) => describesSameRun(claim, mine)))
}

/**
 * The launch that a rank belongs to, or undefined if it begins the next one.
 * Names and configs only choose among launches that lack this rank; they never split one.
 */
export function findLaunch(launches: readonly Launch[], mine: RunClaim): Launch | undefined {
  if (mine.elastic) return launches.findLast(({ members: [{ claim }] }) => claim.id === mine.id)
  const started = mine.world === 1 ? [] : launches.filter((launch) => hasSameStart(launch, mine))
  const vacant = started.filter((launch) => {
    const replaced = launch.retries === null ? undefined : memberOfRank(launch.retries, mine.rank)
    const isAwaited = replaced === undefined || isRetry(replaced, mine) || similarity(launch, mine) > 0
    return memberOfRank(launch, mine.rank) === undefined && isAwaited
  })
  // A second copy of a live rank is a rank conflict, which the aggregator reports.
  const isDuplicate = (launch: Launch): boolean => {
    const member = memberOfRank(launch, mine.rank)
    return member?.hasExited === false && member.run?.exit == null && describesSameRun(member.claim, mine)
  }
  return vacant.sort((a, b) => similarity(b, mine) - similarity(a, mine))[0] ?? started.find(isDuplicate)
}

/** See `Launch.retries`. */
export function findRetried(launches: readonly Launch[], mine: RunClaim): Launch | null {
  const last = launches.findLast((launch) => hasSameStart(launch, mine) && memberOfRank(launch, mine.rank))
  const member = last && memberOfRank(last, mine.rank)
  return last && member && hasFailed(member) && isRetry(member, mine) ? last : null
}
