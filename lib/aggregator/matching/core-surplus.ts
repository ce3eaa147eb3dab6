/** Finds a row for a call that the leader has not made, such as the reward of an episode. Pure. */
import { NO_ROW, type CallKind, type CallLog } from '../../state/calls/call-logs.ts'
import { countBelow, numberAt } from '../../state/calls/series.ts'
import { isLatecomer } from '../../state/membership/elastic.ts'
import { MATCH_CLAIMS_MAX } from '../limits.ts'
import type { Caller, Claim, Question } from './core-caller.ts'
import { lastStepOf, overlap, stepAt, tickAtStep } from './core-pairs.ts'

/**
 * The step of the previous matched call, or the next one that is free. NO_ROW if another batch has that row.
 * Null while the leader has yet to show whether it does.
 *
 * @param place Where the call would have been among those of the leader.
 * @param isMostFrequent The process makes no other call more often.
 */
export function surplusStep(
  question: Question,
  leader: Caller,
  place: number,
  isMostFrequent: boolean,
): number | null {
  const { caller, call, tick } = question
  const names = measuredNames(question)
  const having = ({ kinds }: CallLog): CallKind[] => kinds.filter((one) => overlap(one.names, names) > 0)
  const [anchor, theirs] = [anchorOf(question, leader.log), having(leader.log)]
  const claims = (leader.claims ??= new Map<string, Claim>())
  const [name] = [...names].sort()
  for (let step = Math.max(anchor ?? call.step, lastStepOf(having(caller.log)) + 1); ; step++) {
    // Between the same two matched calls, ranks that count alike have one batch, whatever the clock says.
    const countsAlike = step === call.step && step === caller.anchor?.step && !caller.log.hasDrifted
    const isSameTick = (other: number): boolean => other === tick || countsAlike
    const row = `${step} ${name}`
    const claim = claims.get(row)
    if (claim !== undefined && !(claim.anchor === anchor && isSameTick(claim.tick))) continue
    const theirTick = tickAtStep(leader.log, theirs, step, place)
    if (theirTick !== null && !(step === anchor && isSameTick(theirTick))) {
      if (theirTick < tick) continue
      return NO_ROW
    }
    if (step !== anchor && step >= leader.log.step && !leader.member.hasEnded) return null
    // The leader has gone on, so a further batch of the main loop must not extend its curve.
    if (isMostFrequent && step > leader.log.step) return NO_ROW
    if (claims.size >= MATCH_CLAIMS_MAX) claims.delete(claims.keys().next().value ?? '')
    claims.set(row, { anchor, tick })
    return step
  }
}

/** The row of the call's update, for a metric with `merge`. It never precedes the process's own values. */
export function joinedStep(question: Question, leader: Caller): number {
  const { caller, call, kind } = question
  const own = caller.log.kinds.filter((one) => overlap(one.names, kind.names) > 0)
  // A worker that has joined an elastic job counts from 0.
  const update = anchorOf(question, leader.log) ?? (isLatecomer(caller.member) ? leader.log.step : NO_ROW)
  const step = Math.max(update, lastStepOf(own))
  return step < 0 ? call.step : step
}

/** Without the names that only repeat a value of the previous call, as `epoch` does: those may replace it. */
function measuredNames({ caller, call, kind }: Question): ReadonlySet<string> {
  const previous = caller.previousValues
  if (call.type !== 'values' || previous?.group.layout === call.group.layout) return kind.names
  const names = [...kind.names].filter((name) => !caller.repeats(name, previous, call))
  return names.length === 0 ? kind.names : new Set(names)
}

/** Null if no call of the process has been matched, and the leader has none in this tick. */
function anchorOf({ caller: { anchor }, tick }: Question, leader: CallLog): number | null {
  if (anchor?.tick === tick || tick === 0) return anchor?.step ?? null
  const first = countBelow(leader.ticks, tick)
  const step = numberAt(leader.ticks, first) === tick ? stepAt(leader.kinds, first) : NO_ROW
  return step >= 0 ? step : (anchor?.step ?? null)
}
