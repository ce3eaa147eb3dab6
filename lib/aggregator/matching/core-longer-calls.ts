/**
 * Tells an epoch's call that repeats the batch's names from a batch's call with optional names. Pure.
 *
 * Both are calls of the leader with more names than its usual one. Only the second has a partner.
 */
import { includes, type CallKind, type CallLog } from '../../state/calls/call-logs.ts'
import { countBelow, numberAt } from '../../state/calls/series.ts'
import { MATCH_BATCH_MS_MIN } from '../limits.ts'
import type { Around, Latest } from './core-call-times.ts'
import { countBefore, lastStepOf, placeOf, stepAt, totalOf, type Pair } from './core-pairs.ts'

const without = (kinds: readonly CallKind[], kind: CallKind): CallKind[] =>
  kinds.filter((one) => one !== kind)

/** Whether a kind of the leader adds names to its usual call, none of which the process has ever logged. */
export function isLonger({ names }: CallKind, { mine, theirs }: Pair): boolean {
  const usual = theirs.find((one) => one.names.size < names.size && includes(names, one.names))
  if (usual === undefined) return false
  const added = names.difference(usual.names)
  return mine.every((own) => own.names.isDisjointFrom(added))
}

/** Whether the stored steps show that an earlier aggregator has found the kind to be a call of its own. */
export function wasSkipped({ mine, theirs }: Pair, kind: CallKind, leader: CallLog): boolean {
  const [calls, last] = [totalOf(mine), lastStepOf(mine)]
  const isAligned = (kinds: readonly CallKind[]): boolean =>
    stepAt(kinds, placeOf(kinds, calls - 1, leader)) === last
  return calls > 0 && leader.tick === 0 && isAligned(without(theirs, kind)) && !isAligned(theirs)
}

/** With a clock: the tick has its usual number of calls without those of the kind. */
export function isExtraInTick({ theirs }: Pair, kind: CallKind, { ticks }: CallLog, tick: number): boolean {
  const others = without(theirs, kind)
  const callsIn = (one: number): number =>
    countBefore(others, countBelow(ticks, one + 1)) - countBefore(others, countBelow(ticks, one))
  const earlier = countBefore(others, countBelow(ticks, tick))
  if (earlier === 0) return false
  const previous = numberAt(ticks, placeOf(others, earlier - 1, { ticks }))
  return callsIn(tick) >= callsIn(previous)
}

/**
 * What the numbers of calls of two ended processes show; null if they fit neither reading.
 *
 * @param calls How many calls of the pair the process has made.
 */
export function isExtraByCount({ theirs }: Pair, kind: CallKind, calls: number): boolean | null {
  const surplus = totalOf(theirs) - calls
  return surplus === 0 ? false : surplus === kind.places.length ? true : null
}

/** The ranks have kept pace, and the process's call at `time` is with the leader's next usual one. */
export function isExtraByTime(theirs: Around | undefined, mine: Latest | undefined, time: number): boolean {
  if (theirs === undefined || mine === undefined) return false
  const batchMs = theirs.next - theirs.at
  const isClose = (a: number, b: number): boolean => Math.abs(a - b) < batchMs / 4
  return (
    batchMs >= MATCH_BATCH_MS_MIN &&
    isClose(mine.last - mine.before, theirs.last - theirs.before) &&
    isClose(time - mine.last, theirs.next - theirs.last)
  )
}
