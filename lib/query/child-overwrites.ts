/** Finds the metrics in which a rank's process and its children replace each other's values. */
import { present, valueAt } from '../base/assert.ts'
import type { Ledger } from '../ledger/index.ts'
import type { State } from '../state/index.ts'
import { isAccepted } from '../state/membership/members.ts'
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

const areRivals = (a: Member, b: Member): boolean =>
  a !== b && a.launch === b.launch && (a.isChild || b.isChild)

/** Each is compared only with those whose steps it reaches, because a job may start thousands of children. */
function mayShareSteps(all: readonly Logged[]): boolean {
  let active: Logged[] = []
  for (const next of all.toSorted((a, b) => a.track.steps.ceiling(0) - b.track.steps.ceiling(0))) {
    active = active.filter(({ track }) => track.steps.top >= next.track.steps.ceiling(0))
    if (active.some(({ member }) => areRivals(member, next.member))) return true
    active.push(next)
  }
  return false
}

/** The families that two `members` of one rank may have logged at one step. It reads no values. */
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
      if (!contested.has(family) && mayShareSteps(all)) contested.add(family)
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
      if (holder !== undefined && areRivals(holder.member, member) && !Object.is(holder.value, value))
        return member
      holders.set(step, { member, value })
    }
  }
  return null
}
