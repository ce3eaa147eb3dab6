/**
 * Reductions over mesh dimensions: `define(metric, reduce="sum", over="dp")`. Pure.
 *
 * Ranks with the same coordinates in the `over` dimensions are averaged first, and the reduction combines
 * these means. In this order, a copy that is missing does not change a sum.
 */
import type { Reduce } from '../../record/index.ts'
import { indexAlong, type MeshPlace } from '../../record/mesh.ts'
import { Declared } from '../declared.ts'
import type { Launch, Member, Role } from '../model.ts'
import {
  goodWeight,
  isReduced,
  newSample,
  reduce,
  viewOf,
  type Holder,
  type MeshView,
  type Sample,
  type Stats,
  type View,
} from './reduce.ts'

/** A child process has no mesh of its own, and takes its parent's position. */
export function placeOf(holder: Holder): MeshPlace {
  const { origin } = holder.unpack()
  if (origin.mesh !== undefined || origin.shared !== true) return origin
  return (
    holder.rank?.lives.find((life) => life.unpack().origin.instance === origin.parent)?.unpack().origin ??
    origin
  )
}

export const meshKeyOf = (holder: Holder): string => JSON.stringify(placeOf(holder).mesh ?? [])

/** A process of the launch, or else of a pool, for each rank, where a row has kept only the ranks. */
export function holdersOf(launch: Launch | null, role: Role, ranks: Float64Array): Sample['holders'] {
  const byRank = new Map(launch?.members.map((member) => [member.rank!.rank, member]))
  return Array.from(ranks, (rank) => byRank.get(rank) ?? role.ranks.get(rank)?.lives.at(-1))
}

/** The `over` argument of one role's definitions. */
export class OverDimensions {
  private readonly all = new Declared<string[]>()
  private readonly byMesh = new Map<string, Declared<string[]>>()
  private isUsed = false

  /** Call it for every definition that has a reduction. Returns false if no view can have changed. */
  declare(member: Member, seq: number, glob: string, over: unknown): boolean {
    const dimensions = Array.isArray(over) ? [...new Set(over.map(String))].sort() : []
    this.isUsed ||= dimensions.length > 0
    const key = meshKeyOf(member)
    const ofMesh = this.byMesh.get(key) ?? new Declared<string[]>()
    this.byMesh.set(key, ofMesh)
    this.all.declare(member, seq, glob, dimensions)
    return ofMesh.declare(member, seq, glob, dimensions) && this.isUsed
  }

  viewOf(name: string, reduce: Reduce): View {
    if (!this.isUsed) return reduce
    const over: MeshView['over'] = {}
    for (const [key, declared] of this.byMesh) {
      const dimensions = declared.of(name)
      if (dimensions !== null) over[key] = dimensions
    }
    const isPlain = Object.values(over).every((dimensions) => dimensions.length === 0)
    return isPlain ? reduce : { reduce, over, otherwise: this.all.of(name) ?? [] }
  }
}

/** Whether the rows that exist under `before` keep their values under `after`. */
export function keepsValues(before: View | null, after: View): boolean {
  if (before === null || typeof before === 'string' || typeof after === 'string') return before === after
  if (before.byLaunch !== after.byLaunch && JSON.stringify(before) !== JSON.stringify(after)) return false
  const isKept = ([key, dimensions]: [string, string[]]): boolean =>
    JSON.stringify(after.over[key]) === JSON.stringify(dimensions)
  return before.reduce === after.reduce && Object.entries(before.over).every(isKept)
}

/** The value of a row. `stats` are those of `sample`. */
export function valueOf(sample: Sample, stats: Stats, view: View): number | null {
  if (typeof view === 'string') return viewOf(stats, view)
  const first = sample.n === 0 ? undefined : sample.holders[0]
  const dimensions = first === undefined ? [] : (view.over[meshKeyOf(first)] ?? view.otherwise)
  const groups = dimensions.length === 0 ? null : groupsOf(sample, dimensions)
  return viewOf(groups === null ? stats : reduce(meansOf(sample, groups)), reductionOf(view, first))
}

/** The reduction of the rows that this process's launch has logged. */
export function reductionOf(view: View, holder: Holder | undefined): Reduce {
  if (typeof view === 'string') return view
  const { byLaunch } = view
  if (byLaunch === undefined) return view.reduce
  const declared = holder?.launch?.members.flatMap(({ index }) => byLaunch[index] ?? []) ?? []
  return declared.toSorted((a, b) => a.rank - b.rank)[0]?.reduce ?? view.reduce
}

/** The sample's entries by position along the dimensions. Null if a process's mesh lacks one of them. */
function groupsOf({ n, holders }: Sample, dimensions: readonly string[]): Map<number, number[]> | null {
  const groups = new Map<number, number[]>()
  for (let i = 0; i < n; i++) {
    const holder = holders[i]
    const index = holder === undefined ? null : indexAlong(placeOf(holder), dimensions)
    if (index === null) return null
    const group = groups.get(index)
    if (group === undefined) groups.set(index, [i])
    else group.push(i)
  }
  return groups
}

/** One value per group, with the group's position as its rank and the mean weight of its values. */
function meansOf(sample: Sample, groups: ReadonlyMap<number, number[]>): Sample {
  const means = newSample(groups.size)
  const copies = newSample(sample.n)
  for (const [index, entries] of [...groups].sort(([a], [b]) => a - b)) {
    let [weight, count] = [0, 0]
    copies.n = 0
    for (const i of entries) {
      const [value, given] = [sample.values[i]!, sample.weights[i]!]
      copies.holders[copies.n] = means.holders[means.n] = sample.holders[i]
      copies.values[copies.n] = value
      copies.weights[copies.n++] = given
      if (isReduced(sample, i)) weight += ((goodWeight(given) ? given : 1) - weight) / ++count
    }
    means.ranks[means.n] = index
    means.weights[means.n] = weight
    means.values[means.n++] = viewOf(reduce(copies), 'mean')!
  }
  return means
}
