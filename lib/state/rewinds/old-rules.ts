/**
 * The rules for records of earlier clients (`Member.hasOldRules`). Stored runs must keep reading as they did,
 * so nothing here ever changes. Pure.
 *
 * A `resume` record without a `rule` has no stored cut, and its steps are derived from scales. A process that
 * logs `val/acc` at step 9 after `loss` at step 5,000 shows that the two are on different step axes. The
 * ratio of the two steps is the scale of `val/acc`; the fastest axis has the scale 1.
 */
import { globMatcher } from '../../record/glob.ts'
import { AXIS_RATIO } from '../limits.ts'
import {
  nameOf,
  type Call,
  type Family,
  type Launch,
  type Presence,
  type Rewind,
  type Stretch,
} from '../model.ts'

/** The states of one checkpoint were taken to have the same number. */
export const haveSameOrdinal = (a: Pick<Call, 'state'>, b: Pick<Call, 'state'>): boolean =>
  a.state?.ordinal === b.state?.ordinal

/** A metric was logged at `step` when its process had reached `highest` on any metric. */
export function noteScale(presence: Presence, step: number, highest: number): void {
  const scale = (Math.max(step, highest) + 1) / (step + 1)
  presence.scale = Math.max(step === presence.top ? presence.scale : 1, scale)
}

/** Returns whether the step can change a result, because it differs from that of the previous rank. */
export function noteFirstPositive(presence: Presence, stretch: Stretch, step: number): boolean {
  const { latest } = presence
  stretch.firstPositive = step
  presence.latest = stretch
  return latest?.pass !== stretch.pass || latest.firstPositive !== step
}

/** For each rewind without a `rule`, the last step that survives of each family. It sets their `reach`. */
export function oldSteps(
  families: readonly Family[],
  launches: readonly Launch[],
  rewinds: readonly Rewind[],
): Map<Rewind, Map<Family, number>> {
  const old = rewinds.filter(({ rule }) => rule === 'legacy')
  const steps = new Map<Rewind, Map<Family, number>>()
  if (old.length === 0) return steps
  const scales = new Map<Family, number>()
  let highest = 0
  const pools = new Set(old.map(({ launch }) => launch).filter(({ kind }) => kind === 'pool'))
  for (const launch of [...launches, ...pools]) {
    const own = old.filter((rewind) => rewind.launch === launch)
    // A call at the start of a launch refers to what earlier launches logged.
    for (const rewind of own.filter(({ pass }) => pass === 0 && scales.size > 0))
      steps.set(rewind, stepsByScale(rewind, families, scales, highest))
    for (const family of families) {
      const [furthest] = presencesIn(family, launch).sort((a, b) => b.top - a.top)
      if (furthest === undefined) continue
      scales.set(family, Math.max(scales.get(family) ?? 1, furthest.scale))
      highest = Math.max(highest, furthest.top)
    }
    for (const rewind of own.filter((one) => !steps.has(one)))
      steps.set(rewind, stepsByScale(rewind, families, scales, highest))
  }
  return steps
}

const presencesIn = ({ shapes }: Family, launch: Launch): Presence[] =>
  shapes.flatMap(({ launches }) => launches.get(launch) ?? [])

function stepsByScale(
  rewind: Rewind,
  families: readonly Family[],
  scales: ReadonlyMap<Family, number>,
  highest: number,
): Map<Family, number> {
  const { step, metrics } = rewind
  /** An upper estimate of the step that an axis has come to. */
  const reachOf = (scale: number): number => (AXIS_RATIO * (highest + 1)) / scale
  // The slowest axis that has come that far keeps the most data. Step 0 is the start of every axis.
  const axis = [...scales.values()].reduce(
    (best, one) => (one > best && step <= reachOf(one) ? one : best),
    1,
  )
  const isOnAxis = (scale: number): boolean => step === 0 || Math.max(scale / axis, axis / scale) < AXIS_RATIO
  rewind.reach = isOnAxis(1) ? Infinity : reachOf(axis)
  // Early in training, a batch number can pass for an epoch. A faster metric that goes on from it shows that.
  const isMistaken = [...scales].some(([family, scale]) => {
    const next = scale < axis && !isOnAxis(scale) ? resumedAt(family, rewind) : Infinity
    return next >= step && next < AXIS_RATIO * step
  })
  const matches = metrics && globMatcher(metrics)
  const stepOf = (family: Family): number => {
    if (matches !== null) return matches(nameOf(family)) ? step : Infinity
    if (!isOnAxis(scales.get(family) ?? 1)) return resumedAt(family, rewind)
    return isMistaken ? Math.min(step, resumedAt(family, rewind)) : step
  }
  return new Map(families.map((family) => [family, stepOf(family)]))
}

/** Where a metric is first logged after the rewind, but for step 0: scripts log a baseline there. */
function resumedAt(family: Family, { launch, pass }: Rewind): number {
  const [first] = presencesIn(family, launch)
    .flatMap((presence) => presence.unpack())
    .filter((one) => one.pass >= pass && one.firstPositive < Infinity)
    .sort((a, b) => a.pass - b.pass || a.firstPositive - b.firstPositive)
  return first?.firstPositive ?? Infinity
}
