/** Finds the points that do not count for any row, by the same rules as `points()`. */
import type { Ledger } from '../ledger/index.ts'
import { isAccepted } from '../state/membership/members.ts'
import type { Family, Member, Metric } from '../state/model.ts'
import { countedIn, orderOf, supersededIn, type Order } from './core-order.ts'
import type { StepRange } from './core-ranges.ts'
import { Collector } from './core-records.ts'
import { supersededAfterMerge } from './core-repeats.ts'
import type { History } from './history.ts'
import { collect } from './reading.ts'

/** Records of one process that do not count for some metrics, in the order of their steps. */
export interface Exclusion {
  metrics: readonly Metric[]
  member: Member
  steps: number[]
  seqs: number[]
}

/** Yields the exclusions of consecutive parts of the range, each found within `bytesMax` of records. */
export function* exclusionsIn(
  ledger: Ledger,
  history: History,
  all: readonly Family[],
  [first, last]: StepRange,
  bytesMax: number,
): Generator<Exclusion[]> {
  const families = all.filter((family) => !countsInFull(family, history))
  if (families.length === 0) return
  const groups = new Map(families.map((family) => [family, groupsOf(family, history)]))
  const wanted = [...groups.values()].flat().map((metrics) => metrics[0]!)
  // Without a limit on its steps, each part would read all later records only to discard them.
  let width = Infinity
  for (let from = first; from <= last && from < Infinity;) {
    const to = Math.min(last + 1, from + width)
    const collector = new Collector(wanted, history.members, { from, to, bytesMax })
    const reading = collect(ledger, history, collector)
    while (reading.next().done !== true);
    yield families.flatMap((family) => {
      const order = orderOf(collector.of(family))
      const marks = supersededIn(order, countedIn(order, family, history.timeline))
      return groups
        .get(family)!
        .flatMap((metrics) =>
          byProcess(order, supersededAfterMerge(order, metrics[0]!, history, marks), metrics),
        )
    })
    const isEmpty = families.every((family) => collector.of(family).length === 0)
    width = collector.upTo < to ? collector.upTo - from : isEmpty ? Infinity : 2 * width
    from = Math.min(collector.upTo, to)
  }
}

/** True if each record is the only one of its rank and step, and no rule chooses among them. */
function countsInFull(family: Family, { timeline }: History): boolean {
  const [shape, other] = family.shapes
  if (shape === undefined || other !== undefined || timeline.hasChoices(family)) return false
  let steps = 0
  for (const { lives } of shape.ranks) {
    const [member, later] = lives
    if (member === undefined || later !== undefined || !isAccepted(member)) return false
    steps += member.unpack().tracks.get(shape)?.steps.countBetween(-1, Infinity) ?? 0
  }
  return steps === shape.records
}

/** The metrics of a family have the same records, and only `merge=` can make others count. */
function groupsOf({ metrics }: Family, { metrics: { merges } }: History): Metric[][] {
  const plain = metrics.filter((metric) => !merges.applies(metric))
  const merged = metrics.filter((metric) => merges.applies(metric)).map((metric) => [metric])
  return plain.length > 0 ? [plain, ...merged] : merged
}

function byProcess({ records, of, at }: Order, marks: Uint8Array, metrics: readonly Metric[]): Exclusion[] {
  const found = new Map<Member, Exclusion>()
  const isRejected = records.map(({ member }) => member.state === 'rank-conflict')
  for (let entry = 0; entry < of.length; entry++) {
    if (marks[entry] === 0 && !isRejected[of[entry]!]!) continue
    const { member, steps, seqs } = records[of[entry]!]!
    let one = found.get(member)
    if (one === undefined) found.set(member, (one = { metrics, member, steps: [], seqs: [] }))
    one.steps.push(steps[at[entry]!]!)
    one.seqs.push(seqs[at[entry]!]!)
  }
  return [...found.values()]
}
