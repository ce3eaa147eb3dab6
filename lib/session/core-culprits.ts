/** Makes the list of failures agree with the crash findings, which have more evidence. Pure. */
import type { Finding } from '../record/diagnosis.ts'
import type { Failure } from '../record/run-status.ts'
import { FAILURE_SEEN_LATE_MS } from './limits.ts'

/**
 * Puts the culprit of each crash before the other failures of its attempt, with its exception.
 *
 * @param complete Fills in a culprit that is not listed: it never called `init()`, or is still running.
 */
export function withCulprits(
  failed: readonly Failure[],
  findings: readonly Finding[],
  complete: (culprit: Failure) => Failure,
): Failure[] {
  const list = [...failed]
  const culprits = findings.flatMap(({ failure }) => failure ?? []).sort((a, b) => a.at - b.at)
  let from = 0
  for (const culprit of culprits) {
    const { host, pid, rank, error } = culprit
    const isOfAttempt = (one: Failure, i: number): boolean =>
      i >= from && one.at >= culprit.at - FAILURE_SEEN_LATE_MS
    const own = list.findIndex(
      (one, i) => isOfAttempt(one, i) && one.host === host && one.pid === pid && one.rank === rank,
    )
    const first = list.findIndex(isOfAttempt)
    const place = first < 0 ? list.length : first
    const entry = own < 0 ? complete(culprit) : { ...list.splice(own, 1)[0]!, ...(error && { error }) }
    list.splice(place, 0, entry)
    from = place + 1
  }
  return list
}
