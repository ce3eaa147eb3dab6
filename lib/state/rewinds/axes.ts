/**
 * The rule for a bare step, which `resume(step)`, a fork step and `last_step` share. Pure.
 *
 * Metrics that count the same thing end together: none is more than one of its own intervals behind. They
 * form a step axis. A step refers to the slowest axis that has reached it, because that keeps the most data.
 */
import { AUTOMATIC } from '../../record/automatic-metrics.ts'
import { firstOf, type Family, type Member, type Rank } from '../model.ts'

/** The highest step that counts in one pass of a process. */
export type LimitOf = (family: Family, member: Member, pass: number) => number

export interface Axis {
  families: Family[]
  /** Its highest step. */
  top: number
  /** The highest step at which one of its metrics would be logged next. */
  reach: number
}

export interface Axes {
  /** Of the metrics that the script logs, slowest first. */
  own: Axis[]
  /** The metrics that rankzero logs itself, which never decide anything. */
  automatic: Axis | null
}

export { AUTOMATIC }

export const isAutomaticMetric = (name: string): boolean => AUTOMATIC.has(name)

export const isAutomatic = ({ metrics }: Pick<Family, 'metrics'>): boolean =>
  metrics.every(({ name }) => isAutomaticMetric(name))

/** The highest step up to `bound` that has a row; -1 if there is none. */
export function floorOf(family: Family, bound: number, limitOf: LimitOf): number {
  let found = -1
  // The newest launch usually has the answer, which rules out the others without a look at their ranks.
  for (const [launch, presence] of family.shapes.flatMap(({ launches }) => [...launches]).reverse()) {
    const highest = Math.min(presence.top, bound, limitOf(family, firstOf(launch), ANY_PASS))
    if (found >= highest) continue
    for (const { member, pass, steps } of presence.unpack()) {
      if (found >= highest) break
      if (steps.top <= found) continue
      found = Math.max(found, steps.floor(Math.min(bound, limitOf(family, member, pass))))
    }
  }
  return found
}

/** No process has this pass, so only what applies to the whole launch limits it. */
export const ANY_PASS = Infinity

export function axesOf(families: Iterable<Family>, limitOf: LimitOf): Axes {
  const [own, automatic]: [Axis[], Axis[]] = [[], []]
  for (const family of families) {
    const top = floorOf(family, Infinity, limitOf)
    if (top < 0) continue
    const interval = Math.max(1, top - Math.max(0, floorOf(family, top - 1, limitOf)))
    const list = isAutomatic(family) ? automatic : own
    list.push({ families: [family], top, reach: top + interval })
  }
  const axes: Axis[] = []
  for (const one of own.sort((a, b) => a.top - b.top)) {
    const last = axes.at(-1)
    if (last !== undefined && one.top <= last.reach) absorb(last, one)
    else axes.push(one)
  }
  return { own: withoutStopped(axes), automatic: automatic.length > 0 ? automatic.reduce(absorb) : null }
}

function absorb(axis: Axis, other: Axis): Axis {
  for (const family of other.families) axis.families.push(family)
  axis.top = Math.max(axis.top, other.top)
  axis.reach = Math.max(axis.reach, other.reach)
  return axis
}

/** A metric that kept up with its process until it stopped, as in a warm-up, is on that process's axis. */
function withoutStopped(axes: Axis[]): Axis[] {
  const kept: Axis[] = []
  for (const axis of axes) {
    const isStopped = axis !== axes.at(-1) && hasKeptUp(axis)
    const fastest = axes.findLast((other) => isStopped && other.top > axis.top && shareRank(axis, other))
    if (fastest === undefined) kept.push(axis)
    else absorb(fastest, axis)
  }
  return kept
}

const hasKeptUp = ({ families, top }: Axis): boolean =>
  families
    .flatMap(({ shapes }) => shapes.flatMap(({ launches }) => [...launches.values()]))
    .every((presence) => presence.top < top || presence.unpack().every(({ isBehind }) => !isBehind))

const ranksOf = ({ families }: Axis): Rank[] =>
  families.flatMap(({ shapes }) => shapes.flatMap(({ ranks }) => ranks))

/** Ranks are not in step, so only the order of one rank's calls is evidence about two axes. */
export function shareRank(a: Axis, b: Axis): boolean {
  const ranks = new Set(ranksOf(a))
  return ranksOf(b).some((rank) => ranks.has(rank))
}

/** Whether a series that decides nothing, such as an automatic metric, ends together with the axis. */
export const endsWith = (axis: Axis, { top, reach }: Pick<Axis, 'top' | 'reach'>): boolean =>
  top <= axis.reach + 1 && reach + (axis.reach - axis.top) >= axis.top

/** The axis that `step` refers to. The fastest one if none has reached it; undefined if there is none. */
export function axisOf(own: readonly Axis[], step: number, limitOf: LimitOf): Axis | undefined {
  const at = own.findIndex(({ reach }) => step <= reach)
  const [slower, axis] = [own[at - 1], own.at(at)]
  if (slower === undefined || axis === undefined) return axis
  // A token count passes any step early. If it skips this one, the step may lie just past a slower axis.
  const below = axis.families.reduce((best, family) => Math.max(best, floorOf(family, step + 1, limitOf)), -1)
  const interval = axis.reach - axis.top
  return below < step - 1 && step - slower.top <= interval ? slower : axis
}
