/**
 * Combines several values of one process in one step, for the live state and for queries. Pure.
 *
 * The values of each pass (passes.ts) are kept apart until they are read, because a rewind that another rank
 * declares can supersede a pass after its values have arrived.
 */
import type { MergeMode } from '../../record/index.ts'
import type { MergeRules } from './merge-rules.ts'
import type { Member, Metric } from '../model.ts'
import { passOf } from '../rewinds/passes.ts'
import { goodWeight } from './reduce.ts'
import { select } from './surviving.ts'

/** The combined values of one pass. */
export interface Part {
  member: Member
  mode: MergeMode
  /** Of its first and its last record. */
  firstSeq: number
  seq: number
  value: number
  /** The sum of the weights. NaN while no value has one, so that each rank counts once in the row. */
  weight: number
  /**
   * The sums of the weights and of the weighted values. A missing weight counts as 1, and so does each weight
   * while all are 0.
   */
  total: number
  weighted: number
}

export function partOf(member: Member, mode: MergeMode, seq: number, value: number, weight: number): Part {
  const total = goodWeight(weight) && weight > 0 ? weight : 1
  return { member, mode, firstSeq: seq, seq, value, weight, total, weighted: total * value }
}

/** Adds the next record of a process to its earlier values at the step, or replaces them. */
export function append(parts: Part[], next: Part, metric: Metric, step: number, rules: MergeRules): void {
  const { member, mode, seq } = next
  const last = parts.at(-1)
  if (mode === 'last' || mode !== last?.mode || rules.restarts(member, metric, step, last.seq, seq)) {
    parts.splice(0, parts.length, next)
  } else if (passOf(member, last.seq) === passOf(member, seq)) {
    add(last, next)
  } else {
    parts.push(next)
  }
}

/** The parts that no rewind has superseded. */
export const survivorsOf = (parts: Part[], metric: Metric, step: number): Part[] =>
  parts.length < 2 ? parts : select(metric.family, step, parts)

/** Undefined if there are no parts. */
export const resultOf = (parts: readonly Part[]): Part | undefined =>
  parts.length < 2 ? parts[0] : parts.slice(1).reduce(add, { ...parts[0]! })

/** NaN and infinities propagate, as in NumPy, so the row counts the rank under `nan` or `inf`. */
function add(into: Part, { seq, value, weight, total, weighted }: Part): Part {
  into.seq = seq
  const isOneWeightless = (weight === 0) !== (into.weight === 0)
  if (!isOneWeightless) {
    into.total += total
    into.weighted += weighted
  } else if (weight !== 0) {
    Object.assign(into, { total, weighted }, into.mode === 'mean' && { value })
  }
  const isWeighted = !Number.isNaN(weight) || !Number.isNaN(into.weight)
  if (isWeighted && (weight !== 0 || into.weight !== 0)) into.weight = into.total
  if (into.mode === 'sum') into.value += value
  else if (into.mode === 'min') into.value = Math.min(into.value, value)
  else if (into.mode === 'max') into.value = Math.max(into.value, value)
  else if (!isOneWeightless && value !== into.value) {
    const [mean, share] = [into.weighted / into.total, total / into.total]
    // The second form cannot overflow.
    into.value = Number.isFinite(mean) ? mean : into.value * (1 - share) + value * share
  }
  return into
}
