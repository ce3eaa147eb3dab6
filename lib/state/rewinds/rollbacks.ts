/** Which calls of the ranks of one launch are one rewind, and which of their passes it applies to. Pure. */
import { isChild } from '../membership/members.ts'
import { isOlder, type Call, type Member, type Rewind } from '../model.ts'
import { passOf } from './passes.ts'

/** Each rank may load a state of its own. Those of one checkpoint have the same number. */
const isSameCheckpoint = (a: Pick<Call, 'states'>, b: Pick<Call, 'states'>): boolean =>
  a.states.length > 0 && a.states[0]!.ordinal === b.states[0]?.ordinal

/** When a process began to log what its call with this seq abandons; -Infinity if it had logged nothing. */
function abandonedSince(member: Member, seq: number): number {
  const pass = passOf(member, seq)
  if (member.turns[pass - 1]?.seq !== seq) return -Infinity
  return member.turns[pass - 2]?.time ?? member.firstLoggedAt + member.clock.offset
}

/** Whether a call is another rank's part of a rewind, or repeats it. */
export function isSameCall(rewind: Rewind, call: Call, member: Member): boolean {
  const { rule, step, pass, metrics, callers, firstTime } = rewind
  if (rule !== call.rule) return false
  if (rule !== 'state')
    return step === call.step && pass === call.pass && String(metrics) === String(call.metrics)
  if (!isSameCheckpoint(rewind, call) || member.rank!.lives.some((life) => callers.has(life))) return false
  // A rank that began to log after the other call has taken part in that one, and now makes the next.
  const [first, seq] = callers.entries().next().value!
  return abandonedSince(member, call.seq) <= firstTime && abandonedSince(first, seq) <= call.time
}

/** Whether `rewind` is only a slow rank's call for a checkpoint that this process had loaded before. */
export function hasLoadedBefore(rewind: Rewind, member: Member, ofLaunch: readonly Rewind[]): boolean {
  if (rewind.rule !== 'state' || rewind.callers.has(member)) return false
  const isEarlierPart = (other: Rewind): boolean =>
    other.firstTime < rewind.firstTime &&
    other.callers.has(member) &&
    other.step === rewind.step &&
    isSameCheckpoint(other, rewind) &&
    ![...rewind.callers.keys()].some((caller) => other.callers.has(caller))
  return ofLaunch.some(isEarlierPart)
}

/** Whether a rewind applies to a pass of a process of its own launch. */
export function abandons(
  { callers, launch, pass: next, step, time, rule, states }: Rewind,
  member: Member,
  pass: number,
): boolean {
  if (callers.has(member)) return pass < (rule === 'state' ? passOf(member, callers.get(member)!) : next)
  if (launch.kind === 'pool') {
    return member.ended !== null && states.some(({ instance }) => member.instance.startsWith(instance))
  }
  const { lives } = member.rank!
  const isReplaced =
    !isChild(member) && lives.some((life) => callers.has(life) && !isChild(life) && isOlder(member, life))
  if (isReplaced) return true
  if (pass >= next || (rule === 'state' && member.firstLoggedAt + member.clock.offset > time)) return false
  const start = member.turns[pass - 1]
  // Its own call began this pass, and its own call ends it.
  if (start?.step === step && member.turns[pass]?.step !== null) return false
  if ((start?.time ?? member.started) > time) return false
  // A rank that logs on without going back has not taken part in the rollback.
  return (
    pass < member.turns.length || (member.ended !== null && member.loggedAt + member.clock.offset <= time)
  )
}
