/**
 * Applies cuts: turns those in force into the last step that survives of each family, process and pass. It
 * does not know which rule a cut has come from. Pure.
 */
import { globMatcher } from '../../record/glob.ts'
import { precedes } from '../membership/launches.ts'
import type { Metrics } from '../metrics.ts'
import { launchOf, nameOf } from '../model.ts'
import type { Cuts, Family, Launch, LaunchCut, Limits, Member, Resolved, Rewind, Stretch } from '../model.ts'
import { StepSet } from '../steps.ts'
import type { Cut } from '../types.ts'
import { ANY_PASS } from './axes.ts'
import { oldSteps } from './old-rules.ts'
import { limitIn, limitsOf, memberAt } from './pass-limits.ts'
import { abandons } from './rollbacks.ts'

export const NO_CUT: Cut = { step: null, timed: [], launches: [], records: [] }
const cutAfter = (step: number): LaunchCut => ({ step, rollbacks: [], passes: [], isDiscarded: false })
/** No state refers to it or its lists, because a snapshot would copy them. */
const WHOLE = cutAfter(Infinity)

/** `members`: all of the run, by index. */
export const resolvedOf = ({ timed, records, ...cut }: Cut, members: readonly Member[]): Resolved => ({
  cut,
  timed: timed.map(({ metrics, passes }) => ({ metrics, limits: limitsOf(passes, members) })),
  launches: cut.launches.map((index) => memberAt(members, index)),
  records: new Map(records.map(([index, seqs]) => [memberAt(members, index), StepSet.of(seqs)])),
  saver: cut.saved === undefined ? null : memberAt(members, cut.saved.member),
})

/** Whether a rewind came after this time of a launch. */
export const comesAfter = ({ launch, firstTime }: Rewind, at: { launch: Launch; time: number }): boolean =>
  launch === at.launch ? firstTime > at.time : precedes(at.launch, launch)

/** Oldest first. A rewind to a state also undoes the rewinds that came after that state. */
export function inForce(rewinds: readonly Rewind[]): Rewind[] {
  const kept: Rewind[] = []
  let state: { launch: Launch; time: number } | null = null
  for (const rewind of rewinds.toReversed()) {
    const { cut, saver } = rewind.resolved ?? {}
    if (cut?.isUndone === true) continue
    if (state !== null && rewind.launch.kind !== 'pool' && comesAfter(rewind, state)) continue
    kept.push(rewind)
    if (cut?.saved !== undefined && saver?.launch?.role === rewind.launch.role)
      state = { launch: saver.launch, time: cut.saved.time }
  }
  return kept.reverse()
}

/** `rewinds`: those of the role that are in force. `launches`: all of it, in order. */
export function cutsOf(
  role: string,
  launches: readonly Launch[],
  rewinds: readonly Rewind[],
  metrics: Metrics,
  among: Iterable<Family> = metrics.families,
): Map<Family, Cuts> {
  const families = [...among].filter((family) => family.role === role)
  const timed = new Map(families.map((family) => [family, new Map<Rewind, Limits[]>()]))
  for (const rewind of rewinds) {
    for (const { metrics: ranges, limits } of rewind.resolved?.timed ?? []) {
      for (const [from, to] of ranges)
        for (const { family } of metrics.list.slice(from, to + 1)) timed.get(family)?.set(rewind, limits)
    }
  }
  const old = oldSteps(families, launches, rewinds)
  const matchers = new Map(rewinds.map((one) => [one, one.metrics && globMatcher(one.metrics)]))
  const byLaunch = Map.groupBy(rewinds, ({ launch }) => launch)
  const cutsOfFamily = (family: Family, limits: ReadonlyMap<Rewind, Limits[]>): Cuts => {
    const stepOf = (rewind: Rewind): number => {
      const isMeant = matchers.get(rewind)?.(nameOf(family)) ?? !limits.has(rewind)
      return old.get(rewind)?.get(family) ?? (isMeant ? rewind.resolved?.cut.step : null) ?? Infinity
    }
    return { byLaunch: launchCutsOf(launches, byLaunch, stepOf, limits), isTimed: limits.size > 0 }
  }
  return new Map([...timed].map(([family, limits]) => [family, cutsOfFamily(family, limits)]))
}

function launchCutsOf(
  launches: readonly Launch[],
  rewinds: ReadonlyMap<Launch, Rewind[]>,
  stepOf: (rewind: Rewind) => number,
  timed: ReadonlyMap<Rewind, Limits[]>,
): Map<Launch, LaunchCut> {
  const cuts = new Map<Launch, LaunchCut>()
  const at = (launch: Launch): LaunchCut => cuts.get(launch) ?? cutAfter(Infinity)
  let later = WHOLE
  for (const launch of launches.toReversed()) {
    if (later !== WHOLE) cuts.set(launch, later)
    for (const step of rewinds.get(launch)?.map(stepOf) ?? []) if (step < later.step) later = cutAfter(step)
  }
  for (const [launch, own] of rewinds) {
    const rollbacks = own.map((one) => [one, stepOf(one)] as const).filter(([, step]) => step < Infinity)
    if (rollbacks.length > 0) cuts.set(launch, { ...at(launch), rollbacks })
  }
  for (const [{ resolved }, limits] of timed) {
    for (const launch of resolved?.launches.map(launchOf) ?? [])
      cuts.set(launch, { ...at(launch), isDiscarded: true })
    for (const one of limits) {
      const launch = launchOf(one.member)
      cuts.set(launch, { ...at(launch), passes: [...at(launch).passes, one] })
    }
  }
  return cuts
}

const cutOf = (cuts: Cuts | null, launch: Launch): LaunchCut => cuts?.byLaunch.get(launch) ?? WHOLE

/** The limit that rewinds of its own launch give a pass. */
export function rollbackLimit(cuts: Cuts | null, member: Member, pass: number): number {
  let limit = Infinity
  for (const [rewind, step] of cutOf(cuts, launchOf(member)).rollbacks)
    if (step < limit && pass !== ANY_PASS && abandons(rewind, member, pass)) limit = step
  return limit
}

/** The limit that is the same for all ranks. */
export const stepLimit = (cuts: Cuts | null, member: Member, pass: number): number =>
  Math.min(cutOf(cuts, launchOf(member)).step, rollbackLimit(cuts, member, pass))

/** The limit that was worked out for this pass. */
export function passLimit(cuts: Cuts | null, member: Member, pass: number): number {
  // Rewinds reach a total only through its count, after which it is derived again.
  if (member.isDerived) return member.turns[pass]?.step ?? Infinity
  const { isDiscarded, passes } = cutOf(cuts, launchOf(member))
  let limit = isDiscarded ? -1 : Infinity
  for (const limits of passes) limit = Math.min(limit, limitIn(limits, member, pass))
  return limit
}

/** The last step of a pass that survives. */
export const limitUnder = (cuts: Cuts | null, member: Member, pass: number): number =>
  cuts === null ? Infinity : Math.min(stepLimit(cuts, member, pass), passLimit(cuts, member, pass))

/** Whether some pass of a process may end at this step, whose values a later pass then replaces. */
export function isCutAt(cuts: Cuts | null, member: Member, step: number): boolean {
  const { step: last, rollbacks, passes } = cutOf(cuts, launchOf(member))
  if (member.turns.length > 0 && (last === step || rollbacks.some(([, its]) => its === step))) return true
  return passes.some((limits) =>
    [...member.turns, null].some((_, pass) => limitIn(limits, member, pass) === step),
  )
}

const ownKey = ({ rollbacks, passes, isDiscarded }: LaunchCut): string =>
  isDiscarded
    ? 'all'
    : `${rollbacks.map(([, step]) => step).join()} ${passes.map(({ checksum }) => checksum).join()}`

/** Changes whenever `limitUnder` does for a process of this launch, if none of them has changed itself. */
export function limitsKey({ cuts }: Family, launch: Launch): string {
  const cut = cutOf(cuts, launch)
  return cut === WHOLE ? '' : `${cut.step} ${ownKey(cut)}`
}

/** The stretches whose limits may differ between the two. It unpacks no other archives. */
export function* affected({ shapes }: Family, before: Cuts | null, after: Cuts | null): Generator<Stretch> {
  for (const [launch, presence] of shapes.flatMap(({ launches }) => [...launches])) {
    const [a, b] = [cutOf(before, launch), cutOf(after, launch)]
    const hasOtherStep = a.step !== b.step && presence.top >= Math.min(a.step, b.step)
    if (hasOtherStep || (a !== b && ownKey(a) !== ownKey(b))) yield* presence.unpack()
  }
}

/** A step before which no row differs between the two, and after which rows may vanish. Infinity: none. */
export function firstChange(family: Family, before: Cuts | null, after: Cuts | null): number {
  let lowest = Infinity
  for (const { member, pass, steps } of affected(family, before, after)) {
    const [a, b] = [stepLimit(before, member, pass), stepLimit(after, member, pass)]
    if (a !== b && steps.top >= Math.min(a, b)) lowest = Math.min(lowest, a, b)
    const [c, d] = [passLimit(before, member, pass), passLimit(after, member, pass)]
    if (c !== d) lowest = Math.min(lowest, steps.ceiling(Math.min(c, d) + 1) - 1)
  }
  return lowest
}

/** Whether the rewind's cut lists this histogram or media file. */
export const discards = ({ resolved }: Rewind, member: Member, seq: number): boolean =>
  resolved !== null &&
  (resolved.launches.some(({ launch }) => launch === member.launch) ||
    resolved.records.get(member)?.has(seq) === true)
