/** How many values a row should have. Pure. */
import { isTransient } from '../membership/elastic.ts'
import type { Family, Launch, Member } from '../model.ts'

/** The ranks of a launch that log the family. */
export function ranksLogging({ shapes }: Family, launch: Launch | null): number {
  if (launch === null) return 0
  if (shapes.length === 1) return shapes[0]!.launches.get(launch)?.ranks.size ?? 0
  return new Set(shapes.flatMap(({ launches }) => [...(launches.get(launch)?.ranks ?? [])])).size
}

/** For a row with one value of each of these. No row waits for a particular pool or elastic worker. */
export function expectedOf(family: Family, members: readonly Member[]): number {
  const fixed = members.filter((member) => !isTransient(member))
  return ranksLogging(family, fixed[0]?.launch ?? null) + members.length - fixed.length
}
