/**
 * Decides the step of one call that passed none, or what it has to wait for. Pure.
 *
 * docs/contributing/merging.md#calls-without-a-step has the rules.
 */
import { valueAt } from '../../base/assert.ts'
import { least } from '../../base/extremes.ts'
import { Placement, placementOf } from '../../record/call-mark.ts'
import { NO_ROW, type CallKind } from '../../state/calls/call-logs.ts'
import { isLatecomer } from '../../state/membership/elastic.ts'
import {
  MATCH_DOUBT_MS,
  MATCH_FIRST_CALLS,
  MATCH_LONG_MS,
  MATCH_SHORT_MS,
  MATCH_START_MS,
} from '../limits.ts'
import type { Caller, Question } from './core-caller.ts'
import { isExtraByCount, isExtraByTime, isExtraInTick, isLonger } from './core-longer-calls.ts'
import {
  countBefore,
  goesBackAt,
  lastStepOf,
  partnerOf,
  stepAt,
  totalOf,
  variantsOf,
  type Pair,
  type Partner,
} from './core-pairs.ts'
import { joinedStep, surplusStep } from './core-surplus.ts'

export interface Wait {
  /** A call of this process, or its end, may end the wait early. */
  leader: Caller | null
  /** The longest time that the call may have waited in all. */
  ms: number
}

/** A step, NO_ROW, or a wait. */
export type Answer = number | Wait

/** The lower ranks of a process. */
export interface Leaders {
  /** The next one above the rank `after` that makes such a call. */
  next(caller: Caller, kind: CallKind, after: number): [Caller, Pair] | null
  haveAllEnded(caller: Caller): boolean
  /** Whether every rank of its launch, also a higher one, has logged or ended. */
  haveAllLogged(caller: Caller): boolean
  /** Whether rank 0 has stored any values, also automatic ones. */
  hasFirstRankLogged(caller: Caller): boolean
}

export const rankOf = ({ member }: Caller): number => member.unpack().origin.rank

/** The script passes steps in other calls, and this one usually shares them. */
export const isMostlyPinned = ({ pinned, places }: CallKind): boolean =>
  pinned > 1 && 2 * pinned > places.length

export function stepOf(question: Question, leaders: Leaders): Answer {
  const { caller, call, kind } = question
  const answer = matchedStep(question, leaders)
  if (answer !== NO_ROW || call.type !== 'values') return answer
  if (question.merged() !== 'none') return joinedStep(question, leaders.next(caller, kind, -1)?.[0] ?? caller)
  // A rank that has logged nothing yet may be about to define `merge` for all.
  const wait =
    caller.isAwaitingRanks && !leaders.haveAllLogged(caller) ? waitFor(question, null, MATCH_DOUBT_MS) : null
  caller.isAwaitingRanks &&= wait !== null
  return wait ?? NO_ROW
}

function matchedStep(question: Question, leaders: Leaders): Answer {
  const { caller, call, kind } = question
  if (isMostlyPinned(kind)) return call.step
  if (caller.member.launch === null) return waitFor(question, null, MATCH_DOUBT_MS) ?? call.step
  let curveEnd: number | null = null
  for (let next = leaders.next(caller, kind, -1); next; next = leaders.next(caller, kind, rankOf(next[0]))) {
    const [leader, pair] = next
    const wait = pair.isPartial && isNew(pair.mine) ? waitForNewNames(question, leaders) : null
    const answer = wait ?? follow(question, leader, pair)
    if (answer !== 'ended' && answer !== 'ignored') return answer
    if (answer === 'ended' && !retrains(question, leader))
      curveEnd = Math.max(curveEnd ?? -1, lastStepOf(pair.theirs))
  }
  if (curveEnd !== null) return continueCurve(question, curveEnd)
  const wait =
    isNew([kind]) && isNew(variantsOf(kind, caller.log)) ? waitForNewNames(question, leaders) : null
  if (wait !== null) return wait
  if (isAttached(call)) return attachedStep(caller, call)
  // An ignored leader may have moved its first calls.
  return caller.log.hasDrifted && kind.pinned === 0 ? Math.max(call.step, kind.lastStep + 1) : call.step
}

/**
 * The worker has restored a state after the leader's death, and its own count says where training goes on.
 * Step 0 may be the guess of a worker that could not look that step up.
 */
const retrains = ({ caller: { member, log }, call }: Question, leader: Caller): boolean =>
  member.launch?.isElastic === true && log.rewinds > leader.log.rewinds && !log.hasDrifted && call.step > 0

const isNew = (kinds: readonly CallKind[]): boolean =>
  kinds.every(({ places, pinned }) => places.length === pinned)

const isNumbered = ({ mark }: Question['call']): boolean => placementOf(mark) === Placement.numbered

export const isAttached = ({ mark }: Question['call']): boolean => placementOf(mark) === Placement.attached

/** A file or histogram that shares the step of the previous call moves with that call. */
export const attachedStep = ({ log }: Caller, call: Question['call']): number =>
  log.hasDrifted && log.step >= 0 ? log.step : call.step

/** Null if the time is over. */
function waitFor({ caller, waitedMs }: Question, leader: Caller | null, limit: number): Wait | null {
  const ms = caller.isImpatient ? Math.min(limit, MATCH_SHORT_MS) : limit
  return waitedMs < ms ? { leader, ms } : null
}

/** Later calls show which names of a process are optional or rare, whether it has a clock, and its losses. */
const waitForOwnCalls = (question: Question, ms: number): Wait | null =>
  question.isComplete ? null : waitFor(question, null, ms)

const patienceFor = (leader: Caller): number => (leader.namesSteps ? MATCH_DOUBT_MS : MATCH_LONG_MS)

/** No lower rank has logged these names so far, but one may be about to. */
function waitForNewNames(question: Question, leaders: Leaders): Wait | null {
  const { caller, kind, tick } = question
  const { pacer } = caller
  if (leaders.haveAllEnded(caller)) return null
  if (pacer === null) {
    const wait = waitFor(question, null, firstWaitMs(question, leaders))
    caller.logsAlone ||= wait === null
    return wait
  }
  const reference = caller.referenceWith(pacer, kind)
  const hasPassed =
    pacer.member.hasEnded ||
    pacer.log.tick > tick ||
    (tick === 0 && reference !== null && totalOf(reference.theirs) > totalOf(reference.mine))
  if (hasPassed) return rankOf(caller) === 1 ? null : waitFor(question, null, MATCH_SHORT_MS)
  // Most files have a name that no other rank uses.
  return waitFor(question, pacer, isAttached(question.call) ? MATCH_SHORT_MS : patienceFor(pacer))
}

/** For a process that has matched no call so far. Until this wait ends, live charts lack its values. */
function firstWaitMs({ caller, tick, isComplete }: Question, leaders: Leaders): number {
  const isHeard = leaders.hasFirstRankLogged(caller)
  // The clock cannot advance without rank 0, so it has passed this call. But a silent one may be cut off.
  if (caller.logsAlone || (isHeard && caller.seenTick > tick + 1)) return MATCH_SHORT_MS
  if (isComplete) return MATCH_LONG_MS
  return isHeard ? MATCH_DOUBT_MS : MATCH_START_MS
}

/** The leader has ended, and this process is the lowest that goes on. */
function continueCurve(question: Question, curveEnd: number): number {
  const { caller, call, kind } = question
  if (isAttached(call)) return attachedStep(caller, call)
  const anchor = isNumbered(call) ? 0 : (caller.anchor?.step ?? 0)
  const last = Math.max(curveEnd, lastStepOf(variantsOf(kind, caller.log)))
  return anchored(question, caller.pacer, Math.max(call.step, last + 1, anchor))
}

function anchored({ caller, tick }: Question, pacer: Caller | null, step: number): number {
  caller.anchor = { step, tick }
  caller.pacer = pacer
  return step
}

/** The leader cannot tell. A process whose count has always been right keeps it. */
const withoutLeader = (question: Question): number =>
  question.caller.log.hasDrifted ? NO_ROW : anchored(question, question.caller.pacer, question.call.step)

function follow(question: Question, leader: Caller, pair: Pair): Answer | 'ended' | 'ignored' {
  const { caller, call, kind, tick } = question
  if (pair.isIgnored) return 'ignored'
  // Without a clock, nothing shows how many calls the leader had made when this process joined.
  if (tick === 0 && isLatecomer(caller.member)) return NO_ROW
  if (tick === 0 && (caller.hasLost || leader.hasLost)) return withoutLeader(question)
  const reference = isNumbered(call) ? null : caller.referenceWith(leader, kind)
  const isRarer = reference !== null && caller.seen(reference.mine) > caller.seen(pair.mine)
  const partner = partnerOf({ log: caller.log, leader: leader.log, tick, pair, reference, isRarer })
  const extra = partner.is === 'found' ? checkLonger(question, leader, pair, partner.place) : false
  if (extra !== false) return extra === true ? follow(question, leader, pair) : extra
  const wait = pair.isPartial ? checkPartial(question, leader, pair, partner) : null
  if (wait !== null || pair.isIgnored) return wait ?? 'ignored'
  if (partner.is === 'forgotten') return withoutLeader(question)
  if (partner.is === 'found') {
    const isOwnStep = partner.step === call.step
    // Earlier calls have taken that row or later ones. Only a leader that goes back may replace values.
    if (partner.step <= lastStepOf(pair.mine) && !goesBackAt(leader.log, pair.theirs, partner))
      return skipped(question, leader, partner.place, isRarer)
    const isFirstMove = !isOwnStep && !caller.log.hasDrifted
    const delay = isFirstMove ? waitForOwnCalls(question, MATCH_SHORT_MS) : null
    caller.isImpatient = false
    return delay ?? anchored(question, leader, partner.step)
  }
  if (partner.is === 'skipped') return skipped(question, leader, partner.place, isRarer)
  return behind(question, leader, partner.isRare, isRarer)
}

/** Whether the leader's call at `place` has just proved to be an epoch's call, and so is no partner. */
function checkLonger(question: Question, leader: Caller, pair: Pair, place: number): boolean | Wait {
  const { caller, call, tick, isComplete } = question
  if (pair.theirs.length < 2 || call.type !== 'values') return false
  const kind = pair.theirs.find((one) => stepAt([one], place) >= 0)
  if (kind === undefined || !caller.isUndecided(leader, kind) || !isLonger(kind, pair)) return false
  const { hasEnded } = leader.member
  if (tick > 0) {
    const isExtra = isExtraInTick(pair, kind, leader.log, tick)
    if (isExtra) caller.decide(leader, kind, true)
    const isOpen = !isExtra && !hasEnded && leader.log.tick === tick
    return (isOpen ? waitFor(question, leader, patienceFor(leader)) : null) ?? isExtra
  }
  const wait = hasEnded && isComplete ? null : waitFor(question, leader, MATCH_START_MS)
  if (wait !== null) return wait
  const byCount = hasEnded && isComplete ? isExtraByCount(pair, kind, caller.seen(pair.mine)) : null
  const [theirs, mine] = [leader.times.aroundFirst(kind), caller.times.latest(question.kind)]
  const isExtra = byCount ?? isExtraByTime(theirs, mine, valueAt(call.group.times, call.index))
  caller.decide(leader, kind, isExtra)
  return isExtra
}

/** @param isRare The leader has made the reference before this call. */
function behind(question: Question, leader: Caller, isRare: boolean, isRarer: boolean): Answer | 'ended' {
  const { caller, tick } = question
  const { tick: theirTick, step: theirStep, ticks } = leader.log
  const isInBatch = isRare || (tick > 0 && theirTick === tick && (caller.anchor?.step ?? 0) <= theirStep)
  if (leader.member.hasEnded)
    return isRare || (isInBatch && isRarer) ? skipped(question, leader, ticks.length, isRarer) : 'ended'
  const wait = waitFor(question, leader, patienceFor(leader))
  if (wait !== null) return wait
  caller.isImpatient ||= question.waitedMs < Infinity
  return isInBatch && caller.log.hasDrifted
    ? skipped(question, leader, ticks.length, isRarer)
    : withoutLeader(question)
}

/** A leader with only some of the names counts if it logs them from the start, and over half as often. */
function checkPartial(question: Question, leader: Caller, pair: Pair, partner: Partner): Wait | null {
  const { caller, call, tick } = question
  const firstTick = (kinds: readonly CallKind[]): number =>
    least(kinds.map((one) => (one.firstTick < 0 ? tick : one.firstTick)))
  const goesBack = partner.is === 'found' && partner.step <= lastStepOf(pair.mine)
  const isSparse =
    partner.is === 'skipped' && 2 * countBefore(pair.theirs, partner.place) <= totalOf(pair.mine) + 1
  pair.isIgnored = goesBack || isSparse || firstTick(pair.theirs) > firstTick(pair.mine)
  const isCertain =
    partner.is === 'skipped' ||
    (partner.is === 'found' && (tick > 0 || partner.step === call.step || caller.log.hasDrifted))
  if (pair.isIgnored || isCertain || 2 * totalOf(pair.theirs) > caller.seen(pair.mine)) return null
  const wait = leader.member.hasEnded ? null : waitFor(question, leader, MATCH_DOUBT_MS)
  pair.isIgnored =
    wait === null && (leader.member.hasEnded || 2 * totalOf(pair.theirs) <= totalOf(pair.mine) + 1)
  return wait
}

function skipped(question: Question, leader: Caller, place: number, isRarer: boolean): Answer {
  const { caller, call, tick } = question
  if (isAttached(call)) return attachedStep(caller, call)
  // A process without a clock cannot be compared with a leader that has one.
  if (caller.seenTick === 0 && leader.log.tick > 0) {
    const wait = waitForOwnCalls(question, MATCH_DOUBT_MS)
    caller.isImpatient ||= wait === null
    return wait ?? withoutLeader(question)
  }
  const isEarly = tick === 0 && caller.log.ticks.length < MATCH_FIRST_CALLS
  const wait = isEarly ? waitForOwnCalls(question, MATCH_SHORT_MS) : null
  if (wait !== null) return wait
  // Values that are combined need no free row.
  const needsRow = !isNumbered(call) && question.merged() !== 'all'
  const step = needsRow ? surplusStep(question, leader, place, !isRarer) : NO_ROW
  return step ?? waitFor(question, leader, patienceFor(leader)) ?? withoutLeader(question)
}
