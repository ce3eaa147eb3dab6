/**
 * Which calls of `artifact()` a rewind abandons (docs/contributing/merging.md#abandoned-versions). Pure.
 *
 * A script logs the version of a checkpoint just before its state, or after it: following a validation, or
 * further steps if the save is asynchronous. A version's step may also count something else than the metrics
 * do. When in doubt, it is kept.
 */
import type { Moment } from '../../state/metadata/saved-steps.ts'
import { compare } from '../versions/core-step-metrics.ts'

export interface ArtifactCall extends Moment {
  name: string
  step: number | null
  /** The script has passed the step. Otherwise it is that of the last `log()`. */
  hasOwnStep: boolean
}

/** What the training did around a state. A moment is null if there was none. */
export interface AroundState {
  /** The first step that it had not reached. Infinity if that is not known. */
  nextStep: number
  /** The calls before the state, in order, since the start of its launch or the last rewind. */
  earlierCalls: readonly ArtifactCall[]
  /** The first state of that period. */
  firstState: Moment | null
  /** The last value before the state. */
  lastValue: Moment | null
  /** The first value that shows further training. */
  advance: Moment | null
  /** The first state after that value. */
  nextState: Moment | null
}

const isAfter = (call: ArtifactCall, moment: Moment | null): boolean =>
  moment !== null && compare(moment, call) < 0

/** A checkpoint is named after its last step or the next one. */
const isNamedAfter = ({ step }: ArtifactCall, nextStep: number): boolean =>
  step === nextStep || step === nextStep - 1

const seriesOf = ({ member, name }: ArtifactCall): string => `${member.index} ${name}`

/**
 * By process and name, the version that was logged just before the state.
 *
 * If a script logs no value while it trains, the version of the previous state is in that place too. Such a
 * script took its first state before it logged its first version.
 */
function precedingVersions(around: AroundState): Map<string, ArtifactCall> {
  const { earlierCalls, firstState, lastValue, nextStep } = around
  const preceding = new Map<string, ArtifactCall>()
  for (const [series, calls] of Map.groupBy(earlierCalls, seriesOf)) {
    const last = calls.at(-1)
    if (last === undefined || calls.every((call) => isAfter(call, firstState))) continue
    if (isAfter(last, lastValue) || isNamedAfter(last, nextStep)) preceding.set(series, last)
  }
  return preceding
}

/** @param calls Those that followed the state before any rewind did, in order. */
export function judgeAfterState(calls: readonly ArtifactCall[], around: AroundState): ArtifactCall[] {
  const { nextStep, lastValue, advance, nextState } = around
  const preceding = precedingVersions(around)
  const hasStateStep = (call: ArtifactCall): boolean => {
    const before = preceding.get(seriesOf(call))
    // That version shows after which of the two steps the script names its checkpoints.
    const isKnown = before !== undefined && isAfter(before, lastValue) && isNamedAfter(before, nextStep)
    return isKnown ? call.step === before.step : isNamedAfter(call, nextStep)
  }
  const isCertain = (call: ArtifactCall): boolean => !isAfter(call, advance) || hasStateStep(call)
  const hasHolder = calls.some(isCertain)
  const cannotHold = (first: ArtifactCall): boolean =>
    preceding.has(seriesOf(first)) ||
    isAfter(first, nextState) ||
    ((first.step ?? -1) > nextStep && (hasHolder || (first.hasOwnStep && preceding.size > 0)))
  const isLater = (call: ArtifactCall, holder: ArtifactCall): boolean => {
    if (isAfter(call, nextState)) return true
    if (!call.hasOwnStep) return isAfter(call, advance) && call.step !== holder.step
    return (call.step ?? -1) > (holder.step ?? -1) && (isAfter(call, advance) || !hasStateStep(call))
  }
  return [...Map.groupBy(calls, seriesOf).values()].flatMap((own) => {
    const [holder, ...later] = own.slice(Math.max(0, own.findIndex(hasStateStep)))
    if (holder === undefined) return []
    if (!isCertain(holder) && cannotHold(holder)) return [holder, ...later]
    return later.filter((call) => isLater(call, holder))
  })
}

/**
 * @param step The last step that the rewind keeps.
 * @param advance The first value that it discards.
 */
export function judgeAfterStep(
  calls: readonly ArtifactCall[],
  step: number,
  advance: Moment,
): ArtifactCall[] {
  const held = new Set(calls.filter((call) => call.step === step).map(({ name }) => name))
  // An asynchronous save is logged after the first steps that are discarded.
  const mayHold = (call: ArtifactCall): boolean =>
    isNamedAfter(call, step) || (call.step === step + 1 && !held.has(call.name))
  return calls.filter((call) => isAfter(call, advance) && !mayHold(call))
}
