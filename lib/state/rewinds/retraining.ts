/** Tells training from evaluation by the metrics that follow a load (docs/contributing/merging.md). Pure. */
import { valueAt } from '../../base/assert.ts'
import type { Batch } from '../types.ts'

/** What has been logged of one metric since a load. */
export interface Sighting {
  /** Of its first value. */
  time: number
  first: number
  /** Its next other step. */
  second: number | null
}

/** By metric name. */
export type Sightings = Map<string, Sighting>

/** The needed metrics in the order in which a new attempt has logged them, each with its first step there. */
export type Retrained = { name: string; step: number }[]

export function sight(sightings: Sightings, names: readonly string[], step: number, time: number): void {
  for (const name of names) {
    const known = sightings.get(name)
    if (known === undefined) sightings.set(name, { time, first: step, second: null })
    else if (step !== known.first) known.second ??= step
  }
}

/** @param isCounted Selects the records of the group, by their index. */
export function sightGroup(
  sightings: Sightings,
  names: readonly string[],
  { count, steps, times }: Batch['groups'][number],
  isCounted: (index: number) => boolean,
): void {
  let first: number | undefined
  for (let i = 0; i < count; i++) {
    const step = valueAt(steps, i)
    if (step === first || !isCounted(i)) continue
    sight(sightings, names, step, valueAt(times, i))
    if (first !== undefined) return
    first = step
  }
}

const isSeenIn = (all: readonly Sightings[], name: string): boolean =>
  all.some((sightings) => sightings.has(name))

const isRepeatedIn = (all: readonly Sightings[], name: string): boolean =>
  all.some((sightings) => sightings.get(name)?.second != null)

/**
 * Whether every metric of a training step has a value, and one of them has two.
 *
 * @param needed The metrics of one training step of the earlier attempt, oldest first.
 * @param all The sightings of several processes count together.
 * @param saved Those that a call of `state_dict()` has followed. Then the oldest metric, which is usually the
 *   training loss, stands for all, because a new attempt may have dropped others.
 */
export function isRetraining(
  needed: readonly string[],
  all: readonly Sightings[],
  saved: readonly Sightings[],
): boolean {
  const shows = (sightings: readonly Sightings[], names: readonly string[]): boolean =>
    names.every((name) => isSeenIn(sightings, name)) && needed.some((name) => isRepeatedIn(sightings, name))
  return needed.length === 0 || shows(all, needed) || shows(saved, needed.slice(0, 1))
}

/** A value at step 0 is taken for a baseline, which says nothing about where training continues. */
const resumedAt = (seen: Sighting | undefined): number =>
  seen !== undefined && seen.first > 0 ? seen.first : (seen?.second ?? Infinity)

/** @param all The first that has a step of a metric decides. */
export const retrainedOf = (needed: readonly string[], all: readonly Sightings[]): Retrained =>
  needed
    .filter((name) => isSeenIn(all, name))
    .map((name) => {
      const seen = all.flatMap((sightings) => sightings.get(name) ?? [])
      return { name, step: seen.map(resumedAt).find(Number.isFinite) ?? 0, time: seen[0]?.time ?? 0 }
    })
    .sort((a, b) => a.time - b.time)
    .map(({ name, step }) => ({ name, step }))
