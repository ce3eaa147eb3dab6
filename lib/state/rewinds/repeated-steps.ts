/**
 * Finds launches that log the steps of an earlier one again without having loaded a state
 * (docs/contributing/merging.md#without-a-state). Pure.
 */
import { valueAt } from '../../base/assert.ts'
import { Kind } from '../../record/index.ts'
import { precedes } from '../membership/launches.ts'
import { launchOf } from '../model.ts'
import type { Family, Launch, Member, Metric, Rewind, Shape, Stretch } from '../model.ts'
import type { Batch } from '../types.ts'
import { isAutomatic } from './axes.ts'
import { limitUnder } from './cuts.ts'
import { beganAt } from './deferred-loads.ts'
import { passOf } from './passes.ts'
import type { ShapedGroup } from '../shaped-groups.ts'

/** Two consecutive steps of a metric that a launch has logged again. */
export interface RepeatedSteps {
  /** A `retraining` note names it. */
  member: Member
  metric: Metric
  steps: [number, number]
  /** When its process began that pass. A load by another rank before then makes it void. */
  since: number
  /** From that note. Null until there is one. */
  needed: string[] | null
  /** Null until the launch has logged all needed metrics. */
  rewind: Rewind | null
  /** One metric of each family that the launch has logged at two steps since. */
  retrained: Set<Metric>
  /** Its batches with histograms or files since. */
  mediaBatches: number
}

/** The step after its first one; Infinity if it has none. */
export const secondStepOf = ({ steps, first }: Stretch): number => steps.ceiling(first + 1)

/**
 * The first step at which a process has logged a family after a lower one; Infinity if there is none. Another
 * metric may have begun a new pass in between.
 *
 * @param stretches Those of one process and family.
 */
export function secondStepIn(stretches: readonly Stretch[]): number {
  let previous: Stretch | undefined
  for (const one of stretches.toSorted((a, b) => a.firstSeq - b.firstSeq)) {
    const isRewound = one.member.turns.slice(previous?.pass, one.pass).some(({ step }) => step !== null)
    if (previous !== undefined && !isRewound && one.first > previous.first)
      return Math.min(one.first, secondStepOf(previous))
    if (previous !== undefined && secondStepOf(previous) < Infinity) break
    previous = one
  }
  return previous === undefined ? Infinity : secondStepOf(previous)
}

/** The stretches of earlier launches in which a step from `from` on survives. */
export function* earlierStretches(family: Family, launch: Launch, from: number): Generator<Stretch> {
  for (const [other, presence] of family.shapes.flatMap(({ launches }) => [...launches])) {
    if (presence.top < from || !precedes(other, launch)) continue
    for (const one of presence.unpack())
      if (one.steps.floor(limitUnder(family.cuts, one.member, one.pass)) >= from) yield one
  }
}

export const hasRow = (family: Family, { steps, member, pass }: Stretch, step: number): boolean =>
  steps.has(step) && step <= limitUnder(family.cuts, member, pass)

/** Only its first three steps count. The first may be a baseline, which the earlier launch lacks. */
export function repeatIn(shape: Shape, stretch: Stretch, launch: Launch): RepeatedSteps | undefined {
  const second = secondStepOf(stretch)
  const pairs: [number, number][] = [
    [stretch.first, second],
    [second, stretch.steps.ceiling(second + 1)],
  ]
  for (const family of shape.families) {
    const [metric] = family.metrics
    const isOld = (step: number): boolean =>
      earlierStretches(family, launch, step).some((one) => hasRow(family, one, step))
    // A job that scores some checkpoints may log every metric of the training, but skips steps.
    const skips = ([from, to]: [number, number]): boolean =>
      earlierStretches(family, launch, from + 1).some((one) => {
        const next = one.steps.ceiling(from + 1)
        return next < to && hasRow(family, one, next)
      })
    const steps = isAutomatic(family) ? undefined : pairs.find((pair) => pair.every(isOld) && !skips(pair))
    if (metric === undefined || steps === undefined) continue
    const state = { needed: null, rewind: null, retrained: new Set<Metric>(), mediaBatches: 0 }
    return { member: stretch.member, metric, steps, since: beganAt(stretch), ...state }
  }
  return undefined
}

/** The stretches that may have got one of their first three steps from this batch. */
export function* youngStretches(member: Member, groups: readonly ShapedGroup[]): Generator<[Shape, Stretch]> {
  for (const [shape, { steps, seqs }] of groups) {
    const seq = valueAt(seqs, 0)
    if (seq < (member.turns.at(-1)?.seq ?? 0)) {
      const [pass, all] = [passOf(member, seq), shape.launches.get(launchOf(member))?.unpack() ?? []]
      for (const one of all) if (one.member === member && one.pass >= pass) yield [shape, one]
      continue
    }
    const one = member.unpack().stretches.get(shape)
    if (one !== undefined && valueAt(steps, 0) <= one.steps.ceiling(secondStepOf(one) + 1)) yield [shape, one]
  }
}

/** Whether a batch shows more for the rewind to abandon. */
export function extendsRewind(
  repeat: RepeatedSteps,
  launch: Launch,
  young: readonly [Shape, Stretch][],
  { payloads }: Batch,
): boolean {
  let isExtended = false
  for (const [{ families }, stretch] of young) {
    for (const family of families) {
      const [metric] = family.metrics
      if (metric === undefined || repeat.retrained.has(metric)) continue
      const isAlone = stretch.pass === 0 && family.shapes.length === 1
      const all = isAlone
        ? [stretch]
        : family.shapes.flatMap(({ launches }) => launches.get(launch)?.unpack() ?? [])
      const second = secondStepIn(all.filter(({ member }) => member === stretch.member))
      if (second === Infinity) continue
      repeat.retrained.add(metric)
      isExtended ||= earlierStretches(family, launch, second + 1).some(() => true)
    }
  }
  if (!payloads.some(({ kind }) => kind === Kind.counts || kind === Kind.asset)) return isExtended
  // Only the ledger has their names and steps. It is read ever more rarely, and again at the end.
  return Number.isInteger(Math.log2(++repeat.mediaBatches)) || isExtended
}
