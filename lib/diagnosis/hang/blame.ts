/** Decides which ranks cause a pause in which some ranks wait in a collective, and describes it. */
import { rolePrefix } from '../../record/role-names.ts'
import { userFrame } from '../../record/stacks.ts'
import { MESSAGE_GROUPS_MAX } from './limits.ts'
import type { RankWatch } from './rank-watch.ts'
import { ranksText } from '../../record/rank-text.ts'

export interface Blame {
  /**
   * `absent`: the culprits have not joined. `mismatch`: the ranks called different collectives, and the
   * culprits are the minority, if there is one. `unknown`: all ranks wait, for no visible reason.
   */
  cause: 'absent' | 'mismatch' | 'unknown'
  culprits: RankWatch[]
  waiting: RankWatch[]
}

/** Largest group first. */
function groupBy(ranks: readonly RankWatch[], keyOf: (rank: RankWatch) => string): RankWatch[][] {
  const groups = new Map<string, RankWatch[]>()
  for (const rank of ranks) {
    const key = keyOf(rank)
    if (groups.get(key)?.push(rank) === undefined) groups.set(key, [rank])
  }
  return [...groups.values()].sort((a, b) => b.length - a.length)
}

/** Null if no rank waits. */
export function blame(ranks: readonly RankWatch[]): Blame | null {
  const waiting = ranks.filter(({ collective }) => collective !== undefined)
  if (waiting.length === 0) return null
  const isAnyAwaited = waiting.some(({ pending }) => pending?.members === undefined)
  const awaited = new Set(isAnyAwaited ? [] : waiting.flatMap(({ pending }) => pending!.members!))
  const absent = ranks.filter(
    ({ collective, process }) => collective === undefined && (isAnyAwaited || awaited.has(process.rank)),
  )
  // A stopped process is certain. Others may wait for it in a way that is not recognized.
  const stopped = absent.filter(({ isStopped }) => isStopped)
  if (absent.length > 0) return { cause: 'absent', culprits: stopped.length > 0 ? stopped : absent, waiting }
  return mismatch(waiting) ?? { cause: 'unknown', culprits: [], waiting }
}

/** Finds ranks that called different collectives under the same number of the same process group. */
function mismatch(waiting: readonly RankWatch[]): Blame | null {
  const numbered = waiting.filter(({ pending }) => pending?.number !== undefined)
  for (const peers of groupBy(numbered, ({ pending }) => `${pending!.number} ${pending!.group}`)) {
    const [largest = [], ...others] = groupBy(peers, ({ pending }) => pending!.name)
    if (others.length === 0) continue
    const size = peers[0]!.pending!.members?.length ?? peers[0]!.process.worldSize
    const culprits = new Set(2 * largest.length > size ? others.flat() : [])
    const [odd, rest] = [
      waiting.filter((one) => culprits.has(one)),
      waiting.filter((one) => !culprits.has(one)),
    ]
    return { cause: 'mismatch', culprits: odd, waiting: rest }
  }
  return null
}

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

function culpritClause(ranks: readonly RankWatch[]): string {
  const first = ranks[0]!
  if (!first.process.alive) return subject(ranks, 'has exited', 'have exited')
  if (first.isStopped) return `${subject(ranks, 'is', 'are')} stopped by a signal`
  const place = placeOf(first) && ` in ${placeOf(first)}`
  if (first.collective !== undefined) return `${subject(ranks, 'calls', 'call')} ${first.collective}${place}`
  return `${subject(ranks, 'is', 'are')} stuck${place}`
}

function waitingClause(ranks: readonly RankWatch[], withPlace: boolean): string {
  const place = withPlace && placeOf(ranks[0]!) ? `, called from ${placeOf(ranks[0]!)}` : ''
  return `${subject(ranks, 'waits', 'wait')} in ${ranks[0]!.collective}${place}`
}

function clauses(groups: readonly RankWatch[][], clause: (ranks: RankWatch[]) => string): string {
  const rest = groups.slice(MESSAGE_GROUPS_MAX).flat().length
  const more = rest === 0 ? [] : [`${rest} more elsewhere`]
  return [...groups.slice(0, MESSAGE_GROUPS_MAX).map(clause), ...more].join('; ')
}

/**
 * @param step Null if unknown.
 * @param unseen Ranks without a probe.
 */
export function describe(
  { culprits, waiting }: Blame,
  step: number | null,
  unseen: readonly number[],
): string {
  const when = step === null ? '' : ` at step ${step}`
  const isUnknown = culprits.length === 0
  const waits = clauses(
    groupBy(waiting, (rank) => `${rank.collective} ${isUnknown ? placeOf(rank) : ''}`),
    (ranks) => waitingClause(ranks, isUnknown),
  )
  if (isUnknown) {
    const missing = unseen.length === 0 ? '' : `; nothing is known about ${ranksText(unseen)}`
    return `The job hangs${when}, origin unknown: ${waits}${missing}`
  }
  const keyOf = (rank: RankWatch): string => `${rank.process.alive} ${rank.collective} ${placeOf(rank)}`
  const text = `${clauses(groupBy(culprits, keyOf), culpritClause)}${when}; ${waits}`
  // A role name keeps its case.
  return text.replace(/^rank/, 'Rank')
}
