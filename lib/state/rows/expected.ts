/** How many values a row should have. Pure. */
import { isTransient } from '../membership/elastic.ts'
import type { Family, Launch, Member, Rank } from '../model.ts'

/** The ranks of a launch that log the family. */
export function ranksLogging({ shapes }: Family, launch: Launch | null): number {
  if (launch === null) return 0
  if (shapes.length === 1) return shapes[0]!.launches.get(launch)?.ranks.size ?? 0
  // It is asked for each row, and the shapes usually have the same ranks, so that no set is built.
  let all: ReadonlySet<Rank> | undefined
  for (const { launches } of shapes) {
    const ranks = launches.get(launch)?.ranks
    if (all === undefined || ranks === undefined) all ??= ranks
    else if (!ranks.isSubsetOf(all)) all = all.union(ranks)
  }
  return all?.size ?? 0
}

/** For a row with one value of each of these. No row waits for a particular pool or elastic worker. */
export function expectedOf(family: Family, members: readonly Member[]): number {
  const fixed = members.filter((member) => !isTransient(member))
  return ranksLogging(family, fixed[0]?.launch ?? null) + members.length - fixed.length
}
