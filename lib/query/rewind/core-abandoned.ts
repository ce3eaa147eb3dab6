/**
 * Which calls of `artifact()` a rewind abandons (docs/contributing/merging.md#abandoned-versions). Pure.
 *
 * The version that holds a state is logged after that state, and an asynchronous save logs it after further
 * steps too. A version's step may also count something else than the metrics do. When in doubt, it is kept.
 */
import type { Moment } from '../../state/metadata/saved-steps.ts'
import { compare } from '../core-step-metrics.ts'

export interface ArtifactCall extends Moment {
  name: string
  step: number | null
  /** The script has passed the step. Otherwise it is that of the last `log()`. */
  hasOwnStep: boolean
}

/** What the training did after a state. Null if it did not get that far. */
export interface AfterState {
  /** The first step that it had not reached. Infinity if that is not known. */
  nextStep: number
  /** Its first value from that step on. */
  advance: Moment | null
  /** Its first state after that value. */
  nextState: Moment | null
}

export interface Verdict {
  abandoned: ArtifactCall[]
  /** The names that certainly have a version of the checkpoint. */
  held: Set<string>
}

const isAfter = (call: ArtifactCall, moment: Moment | null): boolean =>
  moment !== null && compare(moment, call) < 0

/** A checkpoint is named after its last step or the next one. */
const isNamedAfter = ({ step }: ArtifactCall, nextStep: number): boolean =>
  step === nextStep || step === nextStep - 1

const byProcessAndName = (calls: readonly ArtifactCall[]): Iterable<ArtifactCall[]> =>
  Map.groupBy(calls, ({ member, name }) => `${member.index} ${name}`).values()

/** @param calls Those that followed the state before any rewind did, in order. */
export function judgeAfterState(calls: readonly ArtifactCall[], after: AfterState): Verdict {
  const { nextStep, advance, nextState } = after
  const isCertain = (call: ArtifactCall): boolean => !isAfter(call, advance) || isNamedAfter(call, nextStep)
  const held = new Set(calls.filter(isCertain).map(({ name }) => name))
  const isLater = (call: ArtifactCall): boolean =>
    isAfter(call, nextState) || ((call.step ?? -1) > nextStep && (call.hasOwnStep || held.size > 0))
  const abandoned = [...byProcessAndName(calls)].flatMap((own) => {
    const named = own.findIndex((call) => isNamedAfter(call, nextStep))
    const [holder, ...later] = own.slice(Math.max(0, named))
    if (holder === undefined) return []
    if (!isCertain(holder) && isLater(holder)) return [holder, ...later]
    return later.filter((call) => (call.step ?? -1) > (holder.step ?? -1) || isAfter(call, nextState))
  })
  return { abandoned, held }
}

/**
 * @param step The last step that the rewind keeps.
 * @param advance The first value that it discards.
 */
export function judgeAfterStep(calls: readonly ArtifactCall[], step: number, advance: Moment): Verdict {
  const held = new Set(calls.filter((call) => call.step === step).map(({ name }) => name))
  // An asynchronous save is logged after the first steps that are discarded.
  const mayHold = (call: ArtifactCall): boolean =>
    isNamedAfter(call, step) || (call.step === step + 1 && !held.has(call.name))
  return { abandoned: calls.filter((call) => isAfter(call, advance) && !mayHold(call)), held }
}
