/** Finds the metrics in which concurrent processes of one rank replace each other's values. */
import { present, valueAt } from '../base/assert.ts'
import type { Ledger } from '../ledger/index.ts'
import type { State } from '../state/index.ts'
import { areKin, isAccepted } from '../state/membership/members.ts'
import { rankOf, type Family, type Member, type Metric, type Track } from '../state/model.ts'
import { passOf } from '../state/rewinds/passes.ts'
import { limitOf } from '../state/rows/surviving.ts'
import type { RowReport } from '../state/types.ts'
import type { Records } from './core-records.ts'
import { readInWindows } from './overwrites.ts'

interface Logged {
  member: Member
  track: Track
}

const isMerged = (member: Member): boolean =>
  member.launch !== null && isAccepted(member) && !member.isStandby && !member.isInherited

/** A child opens its journal only when it first logs. */
function sinceOf(member: Member): number {
  const since = member.unpack().open?.['since']
  return typeof since === 'number' ? since : member.startedAt
}

/** The last record stands for the end, which the agent may notice much later. */
const untilOf = (member: Member): number => member.lastTime ?? member.startedAt

const areConcurrent = (a: Member, b: Member): boolean =>
  a.launch === b.launch &&
  (a.isChild || b.isChild) &&
  (areKin(a, b) || (sinceOf(a) < untilOf(b) && sinceOf(b) < untilOf(a)))

const mayShareSteps = ({ steps: a }: Track, { steps: b }: Track): boolean =>
  a.ceiling(0) <= b.top && b.ceiling(0) <= a.top

/** Each is compared only with those that were still there, because a job may start thousands of children. */
function hasConcurrent(all: readonly Logged[]): boolean {
  let active: Logged[] = []
  for (const next of all.toSorted((a, b) => sinceOf(a.member) - sinceOf(b.member))) {
    active = active.filter(({ member }) => !member.isChild || untilOf(member) > sinceOf(next.member))
    const isRival = ({ member, track }: Logged): boolean =>
      member !== next.member && areConcurrent(member, next.member) && mayShareSteps(track, next.track)
    if (active.some(isRival)) return true
    active.push(next)
  }
  return false
}

/** The families that concurrent processes among `members` may have logged at one step. It reads no values. */
export function contestedFamilies(members: readonly Member[]): Set<Family> {
  const parents = new Set(members.filter(({ isChild }) => isChild).map(rankOf))
  const candidates = members.filter((one) => one.rank !== null && parents.has(one.rank) && isMerged(one))
  const contested = new Set<Family>()
  for (const ofRank of Map.groupBy(candidates, rankOf).values()) {
    const logged = ofRank.flatMap((member) =>
      [...member.unpack().tracks.values()]
        .filter(({ shape }) => !shape.isAutomatic)
        .flatMap((track) => track.shape.families.map((family) => ({ family, member, track }))),
    )
    for (const [family, all] of Map.groupBy(logged, (one) => one.family)) {
      if (!contested.has(family) && hasConcurrent(all)) contested.add(family)
    }
  }
  return contested
}

/**
 * Reads the ledger, because the state has no values of closed rows and equal ones do not count.
 *
 * @param firstMember Processes with a lower index belong to earlier jobs.
 */
export function* findChildOverwrites(
  ledger: Ledger,
  state: State,
  wanted: readonly Metric[],
  firstMember: number,
): Generator<void, RowReport[]> {
  const found = new Map<Metric, Member>()
  yield* readInWindows(ledger, state, wanted, function* (metric, all) {
    const own = all.filter(({ member }) => member.index >= firstMember && isMerged(member))
    for (const records of Map.groupBy(own, ({ member }) => member.rank).values()) {
      const member = found.get(metric) ?? firstOverwriter(metric, records)
      if (member !== null) found.set(metric, member)
      yield
    }
  })
  return Array.from(found, ([{ role, name }, { index }]) => ({
    kind: 'concurrent-children',
    role,
    metrics: [name],
    member: index,
  }))
}

/** @param all The records of one rank, by the start of their process. */
function firstOverwriter(metric: Metric, all: readonly Records[]): Member | null {
  const holders = new Map<number, { member: Member; value: number }>()
  for (const { member, shape, n, seqs, steps, columns } of all) {
    const values = present(columns[shape.column.get(metric) ?? -1], 'a wanted column is collected')
    for (let i = 0; i < n; i++) {
      const step = valueAt(steps, i)
      const value = valueAt(values, i)
      if (step > limitOf(metric.family, member, passOf(member, valueAt(seqs, i)))) continue
      const holder = holders.get(step)
      const isChanged = holder !== undefined && holder.member !== member && !Object.is(holder.value, value)
      if (isChanged && areConcurrent(holder.member, member)) return member
      holders.set(step, { member, value })
    }
  }
  return null
}
