/**
 * Frames that the ledger keeps in `waiting` notes until their calls can be matched. Pure.
 *
 * Such a frame is durable and acknowledged, but readers see its records only when they are stored again as
 * ordinary entries.
 */
import type { Members } from '../membership/members.ts'
import type { Member } from '../model.ts'
import type { WaitingBody } from '../types.ts'

/** @param pos The position of the note. */
export function addWaiting(members: Members, body: WaitingBody, pos: number): void {
  const member = members.get(body.instance)
  if (member === undefined) return
  const details = member.edit()
  const waiting = (details.waiting ??= [])
  const admitted = (waiting.at(-1)?.admitted ?? details.admitted) + body.points
  waiting.push({ pos, lastSeq: body.lastSeq, admitted, isEnd: typeof body.frame !== 'string' })
}

/** Call it after a batch or the end of the process has been applied. */
export function dropStoredWaiting(member: Member): void {
  const { waiting, acked, ended } = member.unpack()
  if (waiting === undefined) return
  const isOver = ended !== null && ended.estimated !== true
  while (waiting[0] !== undefined && (waiting[0].isEnd ? isOver : waiting[0].lastSeq <= acked))
    waiting.shift()
  if (waiting.length === 0) delete member.edit().waiting
}

/** The last seq that its agent may forget. */
export function durableSeq(member: Member | undefined): number {
  const { acked = 0, waiting } = member?.unpack() ?? {}
  return Math.max(acked, waiting?.at(-1)?.lastSeq ?? 0)
}
