/** Finds ranks without a common clock whose numbers of calls differ, which is ambiguous. Pure. */
import { shownName } from '../../state/calls/marked-calls.ts'
import { totalOf } from './core-pairs.ts'
import type { Member } from '../../state/model.ts'
import type { RowReport } from '../../state/types.ts'
import type { Caller } from './core-caller.ts'
import type { Matcher } from './core-matcher.ts'
import { isMostlyPinned, rankOf } from './core-step.ts'

/** A rank that was stopped has fewer calls for a known reason. */
function hasFinished(member: Member): boolean {
  const { ended } = member.unpack()
  if (ended === null || ended.estimated === true) return false
  const { exit, signal, error } = ended.departure
  return (exit ?? 0) === 0 && signal === null && error === undefined
}

/** One report for each role, about the processes with an index from `firstMember` on. */
export function unequalCalls(matcher: Matcher, firstMember: number): RowReport[] {
  const reports = new Map<string, RowReport>()
  const callers = [...matcher.callers].filter(
    ({ member, log }) => member.index >= firstMember && log.tick === 0,
  )
  for (const caller of callers.sort((a, b) => rankOf(a) - rankOf(b))) {
    const role = caller.member.rank?.role.name
    const report = role === undefined || reports.has(role) ? null : reportOf(matcher, caller, role)
    if (report !== null) reports.set(report.role, report)
  }
  return [...reports.values()]
}

function reportOf(matcher: Matcher, caller: Caller, role: string): RowReport | null {
  if (!matcher.isFollower(caller) || !hasFinished(caller.member)) return null
  for (const kind of caller.log.kinds.toSorted((a, b) => b.places.length - a.places.length)) {
    const [leader, pair] = matcher.next(caller, kind, -1) ?? []
    if (leader === undefined || pair?.mine[0] !== kind || pair.isIgnored || !hasFinished(leader.member))
      continue
    const calls: [number, number] = [totalOf(pair.theirs), totalOf(pair.mine)]
    if (calls[0] === calls[1] || kind.pinned === calls[1] || isMostlyPinned(kind)) continue
    // A rarer call has its place between the more frequent ones.
    const reference = caller.numbersMetrics ? null : caller.referenceWith(leader, kind)
    if (reference !== null && totalOf(reference.mine) > calls[1]) continue
    const metrics = [...kind.names].map(shownName)
    const ranks: [number, number] = [rankOf(leader), rankOf(caller)]
    return { kind: 'unequal-calls', ranks, calls, role, metrics, member: caller.member.index }
  }
  return null
}
