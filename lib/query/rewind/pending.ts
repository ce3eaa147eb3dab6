/** Finds the stored steps of a checkpoint's pending calls. Its record has the counted ones. */
import { valueAt } from '../../base/assert.ts'
import { Placement, placementOf } from '../../record/call-mark.ts'
import type { Member } from '../../state/model.ts'
import { isAutomaticMetric } from '../../state/rewinds/axes.ts'
import { shapeOf } from '../../state/shaped-groups.ts'
import type { BatchOutline } from '../../wire/batch-decode.ts'
import type { Mark } from './core-kept.ts'
import type { Scope } from './core-scope.ts'
import { batchesIn } from './scan.ts'

interface Stored {
  seq: number
  step: number
  placement: number
  names: readonly string[]
}

/** The calls of one metric that were pending at a checkpoint. */
interface Waiting {
  /** The counted steps of those whose records have not been read yet. */
  counted: number[]
  stored: number[]
  /** The last record before them. */
  previous?: Stored
}

/** Replaces the `pending` of each mark. Pending calls of a metric are its next records, in order. */
export function* placePending(scope: Scope, marks: readonly Mark[], from: number): Generator<void> {
  const open = marks.filter(mayHaveMoved).map((mark) => ({ mark, byName: waitingAt(mark) }))
  if (open.length === 0) return
  const byMember = Map.groupBy(open, ({ mark }) => mark.member)
  yield* batchesIn(
    scope,
    scope.ledger.entries(from),
    (member) => byMember.has(member),
    (member, batch) => {
      for (const record of recordsOf(member, batch))
        for (const { mark, byName } of byMember.get(member) ?? [])
          for (const name of record.names) advance(byName.get(name), record, mark)
    },
  )
  for (const { mark, byName } of open)
    mark.pending = [...byName].flatMap(([name, one]) =>
      [...one.stored, ...unwritten(one)].map((step): [number, string[]] => [step, [name]]),
    )
}

const mayHaveMoved = ({ member, pending = [] }: Mark): boolean =>
  member.rank?.rank !== 0 && pending.some(([, names]) => !names.every(isAutomaticMetric))

function waitingAt({ pending = [] }: Mark): Map<string, Waiting> {
  const byName = new Map<string, Waiting>()
  for (const [step, names] of pending) {
    for (const name of names) {
      const one = byName.get(name) ?? { counted: [], stored: [] }
      one.counted.push(step)
      byName.set(name, one)
    }
  }
  return byName
}

function advance(waiting: Waiting | undefined, record: Stored, mark: Mark): void {
  if (waiting === undefined || waiting.counted.length === 0) return
  if (record.placement !== Placement.unmatched) waiting.previous = record
  if (record.seq < (mark.seq ?? Infinity)) return
  const counted = waiting.counted.shift() ?? record.step
  if (record.placement !== Placement.unmatched)
    waiting.stored.push(record.placement === Placement.moved ? record.step : counted)
}

/** Calls that a kill has lost would have followed the previous one. */
const unwritten = ({ counted, previous }: Waiting): number[] =>
  previous?.placement === Placement.moved ? counted.map((_, i) => previous.step + 1 + i) : counted

function recordsOf(member: Member, batch: BatchOutline): Stored[] {
  const records = [...batch.groups, ...batch.unmatched].flatMap((group) => {
    const names = shapeOf(member, batch, group)?.metrics.map(({ name }) => name) ?? []
    return Array.from({ length: group.count }, (_, i) => ({
      seq: valueAt(group.seqs, i),
      step: valueAt(group.steps, i),
      placement: placementOf(group.marks?.[i] ?? 0),
      names,
    }))
  })
  return records.sort((a, b) => a.seq - b.seq)
}
