/** Which calls of the ranks of one launch are one rewind, and which of their passes it applies to. Pure. */
import { present } from '../../base/assert.ts'
import { isOlder, rankOf, type Call, type Member, type Rewind } from '../model.ts'
import { haveSameOrdinal } from './old-rules.ts'
import { passOf } from './passes.ts'

/** The call by which notes name a rewind. */
export const firstCallOf = ({ callers }: Rewind): [Member, seq: number] =>
  present(callers.entries().next().value, 'a stored rewind has a caller')

/** When a process began to log what its call with this seq abandons; -Infinity if it had logged nothing. */
function abandonedSince(member: Member, seq: number): number {
  const pass = passOf(member, seq)
  if (member.turns[pass - 1]?.seq !== seq) return -Infinity
  return member.turns[pass - 2]?.time ?? member.unpack().firstLoggedAt + member.clock.offset
}

/** Whether a call is part of a rewind. Loads are, whatever their states, if nothing was logged in between. */
export function isSameCall(rewind: Rewind, call: Call, member: Member): boolean {
  const { rule, step, pass, metrics, callers, firstTime } = rewind
  if (rule !== call.rule) return false
  if (rule !== 'state')
    return step === call.step && pass === call.pass && String(metrics) === String(call.metrics)
  const earlier = callers.get(member)
  if (member.hasOldRules && (earlier !== undefined || !haveSameOrdinal(rewind, call))) return false
  if (earlier !== undefined) return passOf(member, earlier) === call.pass
  if (rankOf(member).lives.some((life) => callers.has(life))) return false
  // A rank that began to log after the other call has taken part in that one, and now makes the next.
  return abandonedSince(member, call.seq) <= firstTime && abandonedSince(...firstCallOf(rewind)) <= call.time
}

/** Whether `rewind` is only a slow rank's call for a checkpoint that this process had loaded before. */
export function hasLoadedBefore(rewind: Rewind, member: Member, ofLaunch: readonly Rewind[]): boolean {
  if (rewind.rule !== 'state' || rewind.callers.has(member)) return false
  return ofLaunch
    .filter(
      ({ rule, step, firstTime }) => rule === 'state' && step === rewind.step && firstTime < rewind.firstTime,
    )
    .filter((other) => other.callers.has(member) && (!member.hasOldRules || haveSameOrdinal(other, rewind)))
    .some(({ callers }) => ![...rewind.callers.keys()].some((caller) => callers.has(caller)))
}

/** Whether a rewind applies to a pass of a process of its own launch. */
export function abandons(rewind: Rewind, member: Member, pass: number): boolean {
  const { callers, launch, rule, loads } = rewind
  const seq = callers.get(member)
  if (seq !== undefined) return pass < (rule === 'state' ? passOf(member, seq) : rewind.pass)
  if (launch.kind === 'pool') {
    const states = member.unpack().ended === null ? [] : [...loads.values()].flat()
    return states.some(({ instance }) => member.instance.startsWith(instance))
  }
  const isSuccessor = (life: Member): boolean => callers.has(life) && !life.isChild && isOlder(member, life)
  return (!member.isChild && rankOf(member).lives.some(isSuccessor)) || hasFollowed(rewind, member, pass)
}

/** A rank that goes back only after this time follows the caller's next call, and not this one. */
function nextCallAt({ callers }: Rewind): number {
  const [member, seq = 0] = callers.entries().next().value ?? []
  return member?.turns.find((turn) => turn.seq > seq && turn.step !== null)?.time ?? Infinity
}

/** A rank that does not call takes part if it goes back too, or if it ends without logging again. */
function hasFollowed(rewind: Rewind, member: Member, pass: number): boolean {
  const { pass: next, step, time, rule } = rewind
  const { turns, clock } = member
  const start = turns[pass - 1]
  const beganAt = Math.max(
    start?.time ?? member.started,
    rule === 'state' ? member.unpack().firstLoggedAt + clock.offset : -Infinity,
  )
  if (pass >= next || beganAt > time) return false
  const isBetweenOwnCalls = start?.step === step && turns[pass]?.step !== null
  if (isBetweenOwnCalls || (rule === 'state' && (turns[pass]?.time ?? -Infinity) >= nextCallAt(rewind)))
    return false
  return (
    pass < turns.length || (member.unpack().ended !== null && member.unpack().loggedAt + clock.offset <= time)
  )
}
