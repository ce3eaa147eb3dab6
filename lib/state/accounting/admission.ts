/** Counts the records and points of a stored batch for its process. Pure. */
import type { Member } from '../model.ts'
import { pointsFrom } from '../rows/merge.ts'
import type { Batch } from '../types.ts'

/**
 * Returns the new points that may join rows. Unmatched ones are rejected at once.
 *
 * @param batch Null if it is damaged, which leaves a hole.
 */
export function admit(
  member: Member,
  { firstSeq, lastSeq }: Pick<Batch, 'firstSeq' | 'lastSeq'>,
  batch: Batch | null,
): number {
  const details = member.edit()
  const from = details.acked + 1
  if (firstSeq > from) details.holes.push([from, firstSeq - 1])
  details.acked = Math.max(details.acked, lastSeq)
  if (batch === null) {
    details.holes.push([Math.max(from, firstSeq), lastSeq])
    return 0
  }
  let [points, unmatched] = [0, 0]
  for (const group of batch.groups) points += pointsFrom(group, from)
  for (const group of batch.unmatched) unmatched += pointsFrom(group, from)
  details.duplicates += batch.points - points - unmatched
  details.admitted += points + unmatched
  details.rejected += unmatched
  if (unmatched > 0) details.unmatched = (details.unmatched ?? 0) + unmatched
  return points
}
