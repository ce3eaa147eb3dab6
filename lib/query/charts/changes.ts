/**
 * Which steps of a family may have other records, rows or superseded points than at an earlier position.
 *
 * A row depends on its records, on which processes are accepted and in which launch, on the limits that
 * rewinds set, and on the metric's view. `marksOf` records these inputs, and `changesSince` compares them,
 * so no event has to be tracked and an old rewind costs nothing. `merge=` needs a mark only if a rule
 * applies to earlier records. Sealing is not a change.
 */
import type { Ledger } from '../../ledger/index.ts'
import { ranksLogging } from '../../state/rows/expected.ts'
import { PASSES_MAX } from '../../state/limits.ts'
import { isAccepted } from '../../state/membership/members.ts'
import { shapedGroups } from '../../state/shaped-groups.ts'
import { rangesOf as idRangesOf } from '../../state/metric-ranges.ts'
import { placeOf } from '../../state/rows/mesh.ts'
import type { Family, Launch, Member, Metric, Shape, Stretch } from '../../state/model.ts'
import { ALL_STEPS, union, type StepRange } from '../core-ranges.ts'
import type { History } from '../history.ts'
import { outlined } from '../reading.ts'
import { limitsKey } from '../../state/rewinds/cuts.ts'
import { limitOf } from '../../state/rows/surviving.ts'

/** Plain JSON. Its size depends on the recent processes, launches and shapes, not on the steps. */
export interface Marks {
  pos: number
  /** Of the recent members, by index. */
  members: Record<number, MemberMark>
  /** By shape: triples of member index, number of records, and last step of the current pass or -1. */
  shapes: number[][]
  /** Some shapes are parts. Stored marks without it may have numbered the split shapes instead. */
  countsParts?: true
  families: FamilyMark[]
  /** The view of each metric whose view is not the mean, as JSON, by metric ID. */
  views: Record<number, string>
}

/** `launch` is -1 for a process whose records do not count. */
type MemberMark = [
  launch: number,
  rank: number,
  usesParentMesh: number,
  pass: number,
  duplicates: number,
  points: number,
]

interface FamilyMark {
  /** Ranges of IDs. */
  metrics: [number, number][]
  /** The ranks that log the family, by launch. */
  ranks: Record<number, number>
  /** The highest step that still counts, by `passKey`, of the passes that a rewind has cut. */
  limits: Record<string, number>
  /** In place of both, by archived launch: `limitsKey`. */
  archived: Record<number, string>
}

/** Ascending ranges of steps, which may include steps that did not change. */
export type Changes = (family: Family) => StepRange[]

const hasParts = ({ metrics }: History): boolean => metrics.shapes.some(({ isPart }) => isPart)

/** Take the marks before a `HistoryReader` advances, since its state changes in place. */
export function marksOf(history: History): Marks {
  const { pos, members, metrics } = history
  const shapes = new Map(metrics.shapes.map((shape): [Shape, number[]] => [shape, []]))
  const active = [...members.recent, ...members.derived]
  for (const member of active) {
    const { index } = member
    const { records, stretches } = member.unpack()
    for (const [shape, count] of records) {
      shapes.get(shape)?.push(index, count, stretches.get(shape)?.last ?? -1)
    }
  }
  const views = metrics.list.map((metric) => [metric.id, viewKey(history, metric)] as const)
  return {
    pos,
    members: Object.fromEntries(active.map((member) => [member.index, memberMark(member)])),
    shapes: [...shapes.values()],
    ...(hasParts(history) && { countsParts: true }),
    families: [...metrics.families].map((family) => familyMark(family)),
    views: Object.fromEntries(views.filter((entry): entry is [number, string] => entry[1] !== undefined)),
  }
}

/**
 * The changes from `marks` to `history`, which must be of the same ledger. Without marks, every step has
 * changed. The entries in between are read only for system metrics and for processes that log in no order.
 */
export function changesSince(ledger: Ledger, marks: Marks | null, history: History): Changes {
  if (marks === null || marks.pos > history.pos) return () => [ALL_STEPS]
  if (marks.pos === history.pos) return () => []
  if (!marks.countsParts && hasParts(history)) return () => [ALL_STEPS]
  const comparison = new Comparison(ledger, marks, history)
  return (family) => comparison.of(family)
}

/** The lowest step to which a recent launch was rewound since the marks; Infinity if none was. */
export function rewoundSince(marks: Marks, family: Family): number {
  const id = family.metrics[0]?.id ?? -1
  const old = marks.families.find(({ metrics }) => metrics.some(([first, last]) => first <= id && id <= last))
  return Object.entries(familyMark(family).limits)
    .filter(([pass, limit]) => limit < (old?.limits[pass] ?? Infinity))
    .reduce((lowest, [, limit]) => Math.min(lowest, limit), Infinity)
}

class Comparison {
  readonly #ledger: Ledger
  readonly #marks: Marks
  readonly #history: History
  /** By metric ID. A family only splits, so any of its metrics leads to the old one. */
  readonly #families: FamilyMark[] = []
  /** Those that may have changed since the marks. */
  readonly #members: Member[]
  readonly #shapeIds: Map<Shape, number>
  readonly #logged = new Map<Shape, StepRange[]>()
  #scanned: Map<Shape, StepRange[]> | null = null

  constructor(ledger: Ledger, marks: Marks, history: History) {
    this.#ledger = ledger
    this.#marks = marks
    this.#history = history
    this.#shapeIds = new Map(history.metrics.shapes.map((shape, id) => [shape, id]))
    this.#members = history.members.list.filter((member) => !this.#isUnchanged(member))
    for (const family of marks.families) {
      for (const [first, last] of family.metrics) {
        for (let id = first; id <= last; id++) this.#families[id] = family
      }
    }
  }

  of(family: Family): StepRange[] {
    const history = this.#history
    const first = family.metrics[0]!
    if (history.systems.families.has(family)) {
      return union(family.shapes.flatMap((shape) => this.#scan(shape)))
    }
    const old = this.#families[first.id]
    const hasNewView = family.metrics.some((one) => viewKey(history, one) !== this.#marks.views[one.id])
    if (old === undefined || hasNewView) return [ALL_STEPS]
    return union([...family.shapes.flatMap((shape) => this.#inShape(shape)), ...this.#recounted(family, old)])
  }

  #isUnchanged({ archive }: Pick<Member, 'archive'>): boolean {
    return archive !== null && archive.pos <= this.#marks.pos
  }

  /** Steps with new records, or with records of a process that was accepted or moved to another launch. */
  #inShape(shape: Shape): StepRange[] {
    const known = this.#logged.get(shape)
    if (known !== undefined) return known
    const triples = this.#marks.shapes[this.#shapeIds.get(shape)!] ?? []
    const places = new Map<number, number>()
    for (let at = 0; at < triples.length; at += 3) places.set(triples[at]!, at)
    const presences = [...shape.launches.values()].filter((presence) => !this.#isUnchanged(presence))
    const ranges = presences
      .flatMap((presence) => presence.unpack())
      .flatMap((stretch): StepRange[] => {
        const { member, pass, last, steps } = stretch
        const [old, at] = [this.#marks.members[member.index], places.get(member.index)]
        if (old === undefined || at === undefined || hasMoved(old, member)) return rangesOf(stretch)
        const [added, from] = [(member.unpack().records.get(shape) ?? 0) - triples[at + 1]!, triples[at + 2]!]
        if (pass < old[3] || added === 0) return []
        if (pass > old[3] || from < 0) return rangesOf(stretch)
        // Steps do not go back within a pass, but the last one may be logged again.
        return [added === 1 ? [last, last] : [from, steps.top]]
      })
    const needsScan = this.#members.some(
      (member) => member.unpack().records.has(shape) && this.#isUnordered(member),
    )
    const all = union(needsScan ? [...ranges, ...this.#scan(shape)] : ranges)
    this.#logged.set(shape, all)
    return all
  }

  /** Steps at which a rewind has another effect, or another number of ranks is expected. */
  #recounted(family: Family, old: FamilyMark): StepRange[] {
    return family.shapes
      .flatMap(({ launches }) => [...launches])
      .flatMap(([launch, presence]) => {
        const key = this.#isUnchanged(presence) ? limitsKey(family, launch) : null
        if (key === old.archived[launchId(launch)]) return []
        const stretches = presence.unpack()
        if (old.ranks[launchId(launch)] !== ranksLogging(family, launch)) return stretches.flatMap(rangesOf)
        if (family.cuts === null) return []
        return stretches.flatMap(({ member, pass, steps }): StepRange[] => {
          const before = old.limits[passKey(member, pass)] ?? Infinity
          const now = limitOf(family, member, pass)
          return before === now ? [] : [[Math.min(before, now), Math.min(steps.top, Math.max(before, now))]]
        })
      })
  }

  /** Whether the process has new records whose steps its stretches do not show. */
  #isUnordered(member: Member): boolean {
    if (member.rank === null) return true
    const details = member.unpack()
    if (member.launch?.kind === 'legacy' || member.turns.length >= PASSES_MAX || details.hasUnorderedParts) {
      return this.#hasLogged(member)
    }
    // The state takes a record that fills a gap for a duplicate, but queries return it.
    const hasGaps = details.first > 1 || details.skips > 0 || details.holes.length > 0
    return hasGaps && details.duplicates !== (this.#marks.members[member.index]?.[4] ?? 0)
  }

  #hasLogged(member: Member): boolean {
    return member.unpack().admitted + member.unpack().duplicates !== this.#marks.members[member.index]?.[5]
  }

  #scan(shape: Shape): StepRange[] {
    this.#scanned ??= this.#readSteps()
    return this.#scanned.get(shape) ?? []
  }

  #readSteps(): Map<Shape, StepRange[]> {
    const { members, pos } = this.#history
    const found = new Map<Shape, StepRange[]>()
    for (const entry of this.#ledger.entries(this.#marks.pos + 1)) {
      if (entry.pos > pos) break
      if (entry.type === 'note') continue
      const member = members.get(entry.instance)
      const batch = member !== undefined && this.#isUnordered(member) ? outlined(entry.data) : null
      if (member === undefined || batch === null) continue
      for (const [shape, group] of shapedGroups(member, batch, batch.groups)) {
        const ranges = found.get(shape) ?? []
        found.set(shape, ranges)
        for (const step of group.steps) ranges.push([step, step])
      }
    }
    return found
  }
}

/** A baseline at step 0 and the step of a resume form a run of two. The steps between are not in it. */
const rangesOf = ({ steps }: Stretch): StepRange[] =>
  steps.toRuns().flatMap(([start, stride, count]): StepRange[] => {
    const last = start + stride * (count - 1)
    return count === 2
      ? [
          [start, start],
          [last, last],
        ]
      : [[start, last]]
  })

/** `order` would change when an earlier launch is delivered late. */
const launchId = ({ members }: Launch): number => members[0]!.index

const passKey = ({ index }: Member, pass: number): string => `${index}:${pass}`

function memberMark(member: Member): MemberMark {
  const { launch, seat, turns } = member
  const { origin, admitted, duplicates } = member.unpack()
  return [
    launch !== null && isAccepted(member) ? launchId(launch) : -1,
    seat?.rank ?? -1,
    Number(placeOf(member) !== origin),
    turns.length,
    duplicates,
    admitted + duplicates,
  ]
}

function hasMoved(old: MemberMark, member: Member): boolean {
  const [launch, rank, usesParentMesh] = memberMark(member)
  return launch !== old[0] || rank !== old[1] || usesParentMesh !== old[2]
}

function familyMark(family: Family): FamilyMark {
  const mark: FamilyMark = {
    metrics: idRangesOf(family.metrics.map(({ id }) => id)),
    ranks: {},
    limits: {},
    archived: {},
  }
  for (const [launch, presence] of family.shapes.flatMap(({ launches }) => [...launches])) {
    if (presence.archive !== null) {
      mark.archived[launchId(launch)] ??= limitsKey(family, launch)
      continue
    }
    mark.ranks[launchId(launch)] ??= ranksLogging(family, launch)
    for (const { member, pass, steps } of family.cuts === null ? [] : presence.unpack()) {
      const limit = limitOf(family, member, pass)
      if (limit <= steps.top) mark.limits[passKey(member, pass)] = limit
    }
  }
  return mark
}

function viewKey({ metrics }: History, metric: Metric): string | undefined {
  const [view, revision] = [metrics.viewOf(metric), metrics.merges.revisionOf(metric)]
  if (revision > 0) return JSON.stringify([view, revision])
  return view === 'mean' ? undefined : JSON.stringify(view)
}
