/** What a process has stored: the step and the times of its latest records, and their number. Pure. */
import { valueAt } from '../../base/assert.ts'
import { KIND_VALUES_ELSEWHERE } from '../../record/index.ts'
import type { Members } from './members.ts'
import { partsOf, type Member, type Shape } from '../model.ts'
import { sumOf } from '../payload.ts'
import type { Batch, Notes } from '../types.ts'

export function noteLast(member: Member, batch: Batch): void {
  let last = 0
  for (const { count, seqs, times } of batch.groups) {
    noteLogged(member, times[0]!, times[count - 1]!)
    if (seqs[count - 1]! < last) continue
    last = seqs[count - 1]!
    member.lastTime = Math.max(member.lastTime ?? -Infinity, times[count - 1]!)
  }
  noteStep(member, batch)
  for (const { count, times } of batch.unmatched) {
    noteLogged(member, valueAt(times, 0), valueAt(times, count - 1))
    member.lastTime = Math.max(member.lastTime ?? -Infinity, valueAt(times, count - 1))
  }
  for (const { kind, time } of batch.payloads) {
    member.lastTime = Math.max(member.lastTime ?? -Infinity, time)
    // All parts of a split run must arrive at the same launches.
    if (kind === KIND_VALUES_ELSEWHERE) noteLogged(member, time, time)
  }
}

/** Automatic metrics are written after the script's later calls, so they do not take its step back. */
function noteStep(member: Member, { groups }: Batch): void {
  if (groups.length === 0) return
  const details = member.edit()
  const endOf = ({ seqs, count }: Batch['groups'][number]): number => valueAt(seqs, count - 1)
  const callsLog = (): boolean => member.layouts.values().some(({ shape }) => !shape.isAutomatic)
  for (const { layout, count, steps } of groups.toSorted((a, b) => endOf(a) - endOf(b))) {
    const [shape, step] = [member.layouts.get(layout)?.shape, valueAt(steps, count - 1)]
    const isLate = step < (details.lastStep ?? -1) && shape?.isAutomatic === true && callsLog()
    if (!isLate) details.lastStep = step
  }
}

/** Tells readers how much memory a query needs, and which records of a resent batch to skip. */
export function noteStored({ resent }: Members, member: Member, pos: number, batch: Batch): void {
  if (member.seat === null) return
  const { layouts } = member
  const { stored, records } = member.unpack()
  if (batch.firstSeq <= stored) resent.set(pos, stored + 1)
  member.edit().stored = Math.max(stored, batch.lastSeq)
  const partsIn = (layout: number): readonly Shape[] => {
    const shape = layouts.get(layout)?.shape
    return shape === undefined ? [] : partsOf(shape)
  }
  for (const { layout, count } of batch.groups) {
    for (const shape of partsIn(layout)) {
      records.set(shape, (records.get(shape) ?? 0) + count)
      shape.records += count
    }
  }
  for (const { layout, count } of batch.unmatched) {
    for (const shape of partsIn(layout)) shape.unmatchedRecords = (shape.unmatchedRecords ?? 0) + count
  }
}

/** Records that will never arrive count as acknowledged, and their points as lost. */
export function applySkip(members: Members, { instance, from, to, points }: Notes['skip']): void {
  const member = members.get(instance)
  if (member === undefined || to <= member.unpack().acked) return
  const details = member.edit()
  if (from > details.acked + 1) details.holes.push([details.acked + 1, from - 1])
  details.acked = to
  details.skips++
  details.lostSkipped += sumOf(points)
}

function noteLogged(member: Member, from: number, to: number): void {
  const details = member.edit()
  details.firstLoggedAt = Math.min(details.firstLoggedAt, from)
  details.loggedAt = Math.max(details.loggedAt, to)
}
