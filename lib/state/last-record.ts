/** The step and the times of a process's latest records. Pure. */
import { KIND_VALUES_ELSEWHERE } from '../record/index.ts'
import type { Member } from './model.ts'
import type { Batch } from './types.ts'

export function noteLast(member: Member, batch: Batch): void {
  let last = 0
  for (const { count, seqs, steps, times } of batch.groups) {
    noteLogged(member, times[0]!, times[count - 1]!)
    if (seqs[count - 1]! < last) continue
    last = seqs[count - 1]!
    member.lastStep = steps[count - 1]!
    member.lastTime = Math.max(member.lastTime ?? -Infinity, times[count - 1]!)
  }
  for (const { kind, time } of batch.payloads) {
    member.lastTime = Math.max(member.lastTime ?? -Infinity, time)
    // All parts of a split run must arrive at the same launches.
    if (kind === KIND_VALUES_ELSEWHERE) noteLogged(member, time, time)
  }
}

function noteLogged(member: Member, from: number, to: number): void {
  member.firstLoggedAt = Math.min(member.firstLoggedAt, from)
  member.loggedAt = Math.max(member.loggedAt, to)
}
