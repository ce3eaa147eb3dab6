/** Decides which ranks cause a pause in which some ranks wait in a collective, and describes it. */
import type { FindingStep } from '../../record/finding-text.ts'
import { rolePrefix } from '../../record/role-names.ts'
import { type PendingCollective, userFrame } from '../../record/stacks.ts'
import { atStep } from '../steps.ts'
import { MESSAGE_GROUPS_MAX } from './limits.ts'
import type { RankWatch } from './rank-watch.ts'
import { ranksText } from '../../record/rank-text.ts'

export interface Blame {
  /**
   * `absent`: the culprits have not joined. `mismatch`: the ranks called different collectives, and the
   * culprits are the minority, if there is one. `size`: the same, for one collective with different sizes.
   * `unknown`: all ranks wait, for no visible reason. The culprits, if any, are behind the others.
   */
  cause: 'absent' | 'mismatch' | 'size' | 'unknown'
  culprits: RankWatch[]
  waiting: RankWatch[]
}

const isFilled = (ranks: readonly RankWatch[]): boolean => ranks.length > 0

/** Largest group first. */
function groupBy(ranks: readonly RankWatch[], keyOf: (rank: RankWatch) => string): RankWatch[][] {
  const groups = new Map<string, RankWatch[]>()
  for (const rank of ranks) {
    const key = keyOf(rank)
    if (groups.get(key)?.push(rank) === undefined) groups.set(key, [rank])
  }
  return [...groups.values()].sort((a, b) => b.length - a.length)
}

/**
 * A host that has filled its launch queue may hold the GIL, and a recorder may be off. Such a rank waits if
 * its GPU is behind collectives of a step that an idle rank has not reached.
 */
export function markRanksAhead(ranks: readonly RankWatch[]): void {
  const idle = ranks.filter(({ device, collective }) => device?.state === 'idle' && collective === undefined)
  const isPast = (rank: RankWatch, name: string): boolean =>
    idle.length > 0 && (rank.process.counters[name] ?? 0) > (idle[0]!.process.counters[name] ?? 0)
  for (const rank of ranks) {
    const isUnknown = rank.isDeviceBusy && rank.pending === undefined && rank.device?.state !== 'computing'
    rank.isAhead = isUnknown && isPast(rank, 'steps') && isPast(rank, 'collectives')
  }
}

/**
 * On a GPU, a collective returns at once and the host waits in a later call, such as `.cpu()`. Inside a save,
 * only the Flight Recorders of its peers distinguish that from slow storage.
 */
export function markUnmatched(ranks: readonly RankWatch[]): void {
  for (const callers of groupBy(ranks, ({ sample }) => JSON.stringify(sample?.pending ?? null))) {
    const call = callers[0]?.sample?.pending
    const isUnmatched = call ? ranks.some((peer) => hasNotJoined(peer, call)) : false
    for (const rank of callers) rank.isUnmatched = isUnmatched && rank.isDeviceBusy
  }
}

/** False if that is unknown, as for point-to-point calls, which have no common number. */
function hasNotJoined({ pending, process }: RankWatch, call: PendingCollective): boolean {
  if (pending === undefined || call.number === undefined) return false
  if (call.members?.includes(process.rank) === false) return false
  if (pending?.number === undefined || pending.group !== call.group) return true
  if (pending.number !== call.number) return pending.number < call.number
  return pending.name !== call.name || pending.values !== call.values
}

/** Null if no rank waits or is in a long call. Call `markRanksAhead` and `markUnmatched` first. */
export function blame(ranks: readonly RankWatch[]): Blame | null {
  const waiting = ranks.filter(({ collective }) => collective !== undefined)
  if (waiting.length === 0) {
    const culprits = ranks.filter(({ longCall }) => longCall !== null)
    return isFilled(culprits) ? { cause: 'absent', culprits, waiting } : null
  }
  const isAnyAwaited = waiting.some(({ pending }) => pending?.members === undefined)
  const awaited = new Set(isAnyAwaited ? [] : waiting.flatMap(({ pending }) => pending!.members!))
  const absent = ranks.filter(
    ({ collective, process }) => collective === undefined && (isAnyAwaited || awaited.has(process.rank)),
  )
  // A stopped process is certain. Others may wait for it in a way that is not recognized.
  const stopped = absent.filter(({ isStopped }) => isStopped)
  const culprits = [stopped, absent.filter(({ isDeviceBusy }) => !isDeviceBusy), absent].find(isFilled)
  if (culprits !== undefined) return { cause: 'absent', culprits, waiting }
  const computing = waiting.filter(({ device }) => device?.state === 'computing')
  if (isFilled(computing) && waiting.some(({ device }) => device?.state === 'waiting')) {
    return {
      cause: 'absent',
      culprits: computing,
      waiting: waiting.filter((one) => !computing.includes(one)),
    }
  }
  return mismatch(waiting) ?? behind(waiting)
}

/**
 * Finds a minority that has not reached the collective in which the others wait. With NCCL, a call of another
 * size may end on some ranks only, so that no two ranks show a mismatch under one number.
 */
function behind(waiting: RankWatch[]): Blame {
  const [largest = []] = groupBy(waiting, ({ pending }) => JSON.stringify(pending ?? null))
  const call = largest[0]?.pending
  const isMajority = call != null && 2 * largest.length > (call.members?.length ?? waiting.length)
  const culprits = isMajority ? waiting.filter((rank) => hasNotJoined(rank, call)) : []
  return { cause: 'unknown', culprits, waiting: waiting.filter((rank) => !culprits.includes(rank)) }
}

/** Finds ranks that called different collectives under the same number of the same process group. */
function mismatch(waiting: readonly RankWatch[]): Blame | null {
  const numbered = waiting.filter(({ pending }) => pending?.number !== undefined)
  for (const peers of groupBy(numbered, ({ pending }) => `${pending!.number} ${pending!.group}`)) {
    const [largest = [], ...others] = groupBy(peers, (rank) => callOf(rank, true))
    if (others.length === 0) continue
    const size = peers[0]!.pending!.members?.length ?? peers[0]!.process.worldSize
    const culprits = new Set(2 * largest.length > size ? others.flat() : [])
    const [odd, rest] = [
      waiting.filter((one) => culprits.has(one)),
      waiting.filter((one) => !culprits.has(one)),
    ]
    const isOfSize = peers.every(({ pending }) => pending!.name === peers[0]!.pending!.name)
    return { cause: isOfSize ? 'size' : 'mismatch', culprits: odd, waiting: rest }
  }
  return null
}

const callOf = ({ collective, pending }: RankWatch, withSize: boolean): string =>
  withSize && pending?.values !== undefined ? `${collective} of size ${pending.values}` : `${collective}`

function subject(ranks: readonly RankWatch[], singular: string, plural: string): string {
  const numbers = ranks.map(({ process }) => process.rank)
  const verb = ranks.length === 1 ? singular : plural
  return `${rolePrefix(ranks[0]!.process.role)}${ranksText(numbers)} ${verb}`
}

/** Such as `read_shard (train.py:47)`. Empty without a stack. */
function placeOf({ sample }: RankWatch): string {
  const frame = userFrame(sample?.frames ?? [])
  return frame === undefined ? '' : `${frame.function} (${frame.file.split('/').at(-1)}:${frame.line})`
}

/** Where in its DataLoader a rank is stuck. Empty if it is not. */
function loaderOf({ process, sample }: RankWatch): string {
  if (!process.alive || process.counters['loading'] !== 1) return ''
  const isWorker = sample?.frames.some((frame) => frame.function === '_worker_loop') === true
  return isWorker ? ', in a DataLoader worker' : ', waiting for a DataLoader'
}

function culpritClause(ranks: readonly RankWatch[], withSize: boolean): string {
  const first = ranks[0]!
  if (!first.process.alive) return subject(ranks, 'has exited', 'have exited')
  if (first.isStopped) return `${subject(ranks, 'is', 'are')} stopped by a signal`
  const place = placeOf(first) && ` in ${placeOf(first)}`
  if (first.device?.state === 'computing') return `${subject(ranks, 'is', 'are')} busy on the GPU${place}`
  if (first.collective !== undefined)
    return `${subject(ranks, 'calls', 'call')} ${callOf(first, withSize)}${place}`
  return `${subject(ranks, 'is', 'are')} stuck${place}`
}

function waitingClause(ranks: readonly RankWatch[], withPlace: boolean, withSize: boolean): string {
  const place = withPlace && placeOf(ranks[0]!) ? `, called from ${placeOf(ranks[0]!)}` : ''
  return `${subject(ranks, 'waits', 'wait')} in ${callOf(ranks[0]!, withSize)}${place}`
}

function clauses(groups: readonly RankWatch[][], clause: (ranks: RankWatch[]) => string): string {
  const rest = groups.slice(MESSAGE_GROUPS_MAX).flat().length
  const more = rest === 0 ? [] : [`${rest} more elsewhere`]
  return [...groups.slice(0, MESSAGE_GROUPS_MAX).map(clause), ...more].join('; ')
}

/**
 * @param unseen Ranks without a probe.
 */
export function describe(
  { cause, culprits, waiting }: Blame,
  at: FindingStep,
  unseen: readonly number[],
): string {
  const when = atStep(at)
  const [isUnknown, withSize] = [culprits.length === 0, cause === 'size']
  const waits = clauses(
    groupBy(waiting, (rank) => `${callOf(rank, withSize)} ${isUnknown ? placeOf(rank) : ''}`),
    (ranks) => waitingClause(ranks, isUnknown, withSize),
  )
  if (isUnknown) {
    const missing = unseen.length === 0 ? '' : `; nothing is known about ${ranksText(unseen)}`
    return `The job hangs${when}, origin unknown: ${waits}${missing}`
  }
  const keyOf = (rank: RankWatch): string => `${rank.process.alive} ${rank.collective} ${placeOf(rank)}`
  const who = clauses(groupBy(culprits, keyOf), (ranks) => culpritClause(ranks, withSize))
  const loaders = new Set(culprits.map(loaderOf))
  const text = `${who}${when}${loaders.size === 1 ? loaderOf(culprits[0]!) : ''}${waits && `; ${waits}`}`
  // A role name keeps its case.
  return text.replace(/^rank/, 'Rank')
}

/** For a job without a process group, in which no rank does anything. */
export function describeIdle(ranks: readonly RankWatch[], at: FindingStep, minutes: number): string {
  const places = clauses(groupBy(ranks, placeOf), (group) => {
    const [place = ''] = group.map(placeOf)
    return place === ''
      ? `${subject(group, 'has', 'have')} no stack`
      : `${subject(group, 'is', 'are')} in ${place}`
  })
  const when = atStep(at)
  const why = `no rank has used the CPU, done I/O or logged for ${minutes} minutes`
  return `The job may hang${when}: ${why}. Origin unknown: ${places}`
}
