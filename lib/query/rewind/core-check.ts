/** The invariants of a cut. Readers apply a stored cut as it is, so a wrong one must not be stored. Pure. */
import { assert, present } from '../../base/assert.ts'
import type { State } from '../../state/index.ts'
import { precedes } from '../../state/membership/launches.ts'
import { launchOf, type Member, type Rewind } from '../../state/model.ts'
import { memberAt } from '../../state/rewinds/pass-limits.ts'
import type { Cut } from '../../state/types.ts'

/** -1 keeps nothing. JSON stores an infinite limit as null, which readers would take for step 0. */
const isLimit = (step: number): boolean => Number.isFinite(step) && step >= -1
const isCount = (count: number): boolean => Number.isInteger(count) && count >= 0

/** @throws InvariantError if the cut is malformed, or discards what the rewind cannot apply to. */
export function checkCut(state: State, { launch }: Rewind, cut: Cut): void {
  const { step, timed, launches, records, saved, scores, points } = cut
  const reached = (index: number): Member => {
    const member = memberAt(state.roster.list, index)
    assert(launchOf(member).role === launch.role, 'a cut names processes of its own role')
    assert(!precedes(launch, launchOf(member)), 'a cut names no process of a later launch')
    return member
  }
  assert(step === null || isLimit(step), 'a cut ends at a step')
  assert(points === undefined || isCount(points), 'a cut counts the points that it discards')
  const ranges = timed.flatMap(({ metrics }) => metrics)
  for (const role of rolesOf(state, ranges))
    assert(role === launch.role, 'a cut names metrics of its own role')
  for (const { passes } of timed) {
    for (const [index, pass, limit] of passes) {
      assert(isCount(pass) && pass <= reached(index).turns.length, 'a cut names passes that have begun')
      assert(isLimit(limit), 'a cut ends each pass at a step')
    }
  }
  for (const index of launches) assert(reached(index).launch !== launch, 'a cut keeps its own launch')
  for (const [index, runs] of records) {
    reached(index)
    assert(runs.flat().every(isCount), 'a cut names records by their sequence numbers')
  }
  for (const [index] of cut.versions ?? []) reached(index)
  if (saved !== undefined) {
    memberAt(state.roster.list, saved.member)
    assert(step === null, 'a cut at a state has no common step')
    assert(Number.isFinite(saved.time), 'a cut at a state has the time of that state')
  }
  if (scores !== undefined) {
    assert(isLimit(scores.step), 'the scores that a cut keeps end at a step')
    assert(!rolesOf(state, scores.metrics).has(launch.role), 'the scores of a cut are of other roles')
  }
}

/** Also checks that the ranges of metric IDs exist and do not overlap. */
function rolesOf(state: State, ranges: readonly [number, number][]): Set<string> {
  const { list } = state.inside().metrics
  const roles = new Set<string>()
  let last = -1
  for (const [from, to] of ranges.toSorted(([a], [b]) => a - b)) {
    assert(last < from && from <= to, 'a cut names each metric once')
    for (let id = from; id <= to; id++)
      roles.add(present(list[id], 'a cut names metrics of its run').family.role)
    last = to
  }
  return roles
}
