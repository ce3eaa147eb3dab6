/**
 * Which points count for a row: those of the latest launch that logged it, within the limits of the cuts in
 * force (docs/reference/rows.md). The live state and every query use these. Pure.
 */
import { globMatcher } from '../../record/glob.ts'
import { precedes } from '../membership/launches.ts'
import {
  launchOf,
  type Family,
  type Launch,
  type Member,
  type Metric,
  type Presence,
  type Rewind,
  type Stretch,
} from '../model.ts'
import { discards, limitUnder, passLimit, stepLimit } from '../rewinds/cuts.ts'
import { passOf } from '../rewinds/passes.ts'
import type { Timeline } from '../rewinds/timeline.ts'
import type { StepSet } from '../steps.ts'

/** A record that is a candidate for a row. */
export interface Source {
  member: Member
  seq: number
}

/** The highest step of a pass that no rewind has superseded. */
export const limitOf = ({ cuts }: Family, member: Member, pass: number): number =>
  limitUnder(cuts, member, pass)

/** Those of the records of one row that count. Of several of one rank, the caller takes the last. */
export const select = <One extends Source>({ cuts }: Family, step: number, sources: readonly One[]): One[] =>
  choose(
    step,
    sources,
    (member, pass) => stepLimit(cuts, member, pass),
    (member, pass) => passLimit(cuts, member, pass),
  )

/** `select` for what has a name and a step but is no metric, such as a histogram. */
export function selectNamed<One extends Source>(
  timeline: Timeline,
  name: string,
  step: number,
  sources: readonly One[],
): One[] {
  const cutOf = ({ rule, step: cut, metrics, reach, resolved }: Rewind): number => {
    // Their cuts list the later records. Those of the step itself stay until that is logged again.
    if (rule !== 'explicit' && rule !== 'legacy') return resolved?.cut.step === step ? step : Infinity
    return (metrics === null ? step <= reach : globMatcher(metrics)(name)) ? cut : Infinity
  }
  const limitOfRecord = (member: Member, pass: number, seq: number): number => {
    let limit = Infinity
    for (const rewind of timeline.inForce.get(launchOf(member).role) ?? []) {
      if (discards(rewind, member, seq)) return -1
      const cut = cutOf(rewind)
      if (cut < limit && timeline.reaches(rewind, member, pass, seq)) limit = cut
    }
    return limit
  }
  const byRole = Map.groupBy(sources, ({ member }) => member.launch?.role)
  return [...byRole.values()].flatMap((ofRole) => choose(step, ofRole, limitOfRecord, () => Infinity))
}

function choose<One extends Source>(
  step: number,
  sources: readonly One[],
  sharedLimit: (member: Member, pass: number, seq: number) => number,
  ownLimit: (member: Member, pass: number) => number,
): One[] {
  const left: { source: One; launch: Launch; pass: number; isLast: boolean }[] = []
  let latest: Launch | null = null
  for (const source of sources) {
    const { member } = source
    const { launch } = member
    if (launch === null) continue
    const pass = passOf(member, source.seq)
    const [shared, own] = [sharedLimit(member, pass, source.seq), ownLimit(member, pass)]
    if (step > shared || step > own) continue
    // Ranks need not agree on the number of a pass, so here only the process's own values replace it.
    const isLater = (other: One): boolean => {
      const its = other.member === member ? passOf(member, other.seq) : -1
      return its > pass && step <= Math.min(ownLimit(member, its), sharedLimit(member, its, other.seq))
    }
    if (step === own && sources.some(isLater)) continue
    left.push({ source, launch, pass, isLast: step === shared })
    if (launch.kind !== 'pool' && (latest === null || precedes(latest, launch))) latest = launch
  }
  // The step of a rewind itself keeps its values only until it is logged again.
  let again = 0
  for (const { launch, pass } of left) if (launch === latest && pass > again) again = pass
  return left
    .filter(
      ({ launch, pass, isLast }) =>
        launch.kind === 'pool' || (launch === latest && !(isLast && pass < again)),
    )
    .map(({ source }) => source)
}

/** Whether a rewind has superseded this record, or a later launch has logged its row. */
export function isSuperseded(
  timeline: Timeline,
  family: Family,
  step: number,
  { member, seq }: Source,
): boolean {
  if (!timeline.hasChoices(family)) return false
  if (step > limitOf(family, member, passOf(member, seq))) return true
  const hasRow = (one: Stretch): boolean =>
    one.steps.has(step) && step <= limitOf(family, one.member, one.pass)
  // This runs for every step that is logged again, and nearly always for the newest launch.
  const own = launchOf(member)
  return timeline.launches
    .of({ name: family.role })
    .slice(own.order + 1)
    .flatMap((launch) =>
      precedes(own, launch) ? family.shapes.map(({ launches }) => launches.get(launch)) : [],
    )
    .some((presence) => presence !== undefined && step <= presence.top && presence.unpack().some(hasRow))
}

/** A test of whether the family still has a row at a step from `from` on. */
export function survivors(family: Family, from: number): (step: number) => boolean {
  const highestFirst = <One extends { top: number }>(all: One[]): One[] =>
    all.filter(({ top }) => top >= from).sort((a, b) => b.top - a.top)
  const presences = highestFirst(family.shapes.flatMap(({ launches }) => [...launches.values()]))
  // Launches that end below the steps in question stay in their archives.
  const known = new Map<Presence, { steps: StepSet; top: number }[]>()
  const leftOf = ({ member, pass, steps }: Stretch): { steps: StepSet; top: number } => ({
    steps,
    top: Math.min(steps.top, limitOf(family, member, pass)),
  })
  return (step) => {
    for (const presence of presences) {
      if (presence.top < step) break
      const left = known.get(presence) ?? highestFirst(presence.unpack().map(leftOf))
      known.set(presence, left)
      for (const { steps, top } of left) {
        if (top < step) break
        if (steps.has(step)) return true
      }
    }
    return false
  }
}

/** A test of whether a record of an evaluation job scores a checkpoint that a rewind has discarded. */
export function discardedScores(
  timeline: Timeline,
  { id }: Metric,
): ((step: number, source: Source) => boolean) | null {
  const all = [...timeline.inForce.values()]
    .flat()
    .flatMap(({ resolved }) => resolved?.cut.scores ?? [])
    .filter(({ metrics }) => metrics.some(([from, to]) => from <= id && id <= to))
    .map(({ step, members }) => ({ after: step, seqs: new Map(members) }))
  if (all.length === 0) return null
  return (step, { member, seq }) =>
    all.some(({ after, seqs }) => step > after && seq <= (seqs.get(member.index) ?? 0))
}
