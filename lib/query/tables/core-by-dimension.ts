/** Splits rows by a mesh coordinate: `export --by pp` and `rows(metric, by="pp")`. Pure. */
import { RankzeroError } from '../../base/errors.ts'
import { dimensionsOf, indexAlong } from '../../record/mesh.ts'
import { placeOf } from '../../state/rows/mesh.ts'
import type { Family, Launch, Member, Rank } from '../../state/model.ts'
import type { Order } from '../core-order.ts'
import type { Table } from './core-table.ts'

/** The coordinate of a process whose mesh lacks the dimension. Its column holds null. */
const NONE = -1

/** The export formats give columns with these names a fixed type. */
const POINT_COLUMNS = ['rank', 'time', 'instance', 'attempt']

export interface Split {
  /** One row per step and coordinate, sorted by both. */
  order: Order
  coordinates: Int32Array
  /** The ranks at the row's coordinate that log the metric. */
  expected: Int32Array
}

/** @throws RankzeroError `USAGE` if no process of the run has the dimension. */
export function checkDimension(members: readonly Member[], dimension: string): void {
  const known = new Set(members.flatMap((one) => dimensionsOf(one.unpack().origin.mesh)))
  if (known.has(dimension)) return
  const remedy =
    known.size === 0 ? 'the run has no mesh; pass mesh to init()' : `use one of: ${[...known].join(', ')}`
  throw new RankzeroError('USAGE', `the run has no mesh dimension '${dimension}'`, remedy)
}

const coordinateOf = (member: Member, dimension: string): number =>
  indexAlong(placeOf(member), [dimension]) ?? NONE

/** `order` has one entry per rank and step. */
export function splitBy(order: Order, dimension: string, family: Family): Split {
  const { records, starts, of, at } = order
  const coordinateAt = records.map(({ member }) => coordinateOf(member, dimension))
  const counts = new Map<Launch, Map<number, number>>()
  const expectedAt = records.map(({ member: { launch } }, one) => {
    if (launch === null || launch.kind === 'pool') return 0
    if (!counts.has(launch)) counts.set(launch, ranksByCoordinate(family, launch, dimension))
    return counts.get(launch)!.get(coordinateAt[one]!) ?? 0
  })
  const entries = Uint32Array.from(of.keys())
  const steps = new Float64Array(of.length)
  const firsts = new Uint32Array(of.length + 1)
  const [coordinates, expected] = [new Int32Array(of.length), new Int32Array(of.length)]
  let rows = 0
  for (let row = 0; row < order.steps.length; row++) {
    const [from, to] = [starts[row]!, starts[row + 1]!]
    entries.subarray(from, to).sort((a, b) => coordinateAt[of[a]!]! - coordinateAt[of[b]!]! || a - b)
    for (let i = from; i < to; i++) {
      const one = of[entries[i]!]!
      if (i === from || coordinateAt[one] !== coordinates[rows - 1]) {
        steps[rows] = order.steps[row]!
        coordinates[rows] = coordinateAt[one]!
        firsts[rows++] = i
      }
      expected[rows - 1] = Math.max(expectedAt[one]!, i + 1 - firsts[rows - 1]!)
    }
  }
  firsts[rows] = starts[order.steps.length]!
  const sorted = (column: Int32Array): Int32Array => Int32Array.from(entries, (entry) => column[entry]!)
  const split = { steps: steps.subarray(0, rows), starts: firsts.subarray(0, rows + 1) }
  return { order: { ...order, ...split, of: sorted(of), at: sorted(at) }, coordinates, expected }
}

/** How many ranks of a launch log the family, by coordinate. */
function ranksByCoordinate({ shapes }: Family, launch: Launch, dimension: string): Map<number, number> {
  const counts = new Map<number, number>()
  const counted = new Set<Rank>()
  for (const member of launch.members) {
    const rank = member.rank!
    if (counted.has(rank) || !shapes.some(({ launches }) => launches.get(launch)?.ranks.has(rank))) continue
    counted.add(rank)
    const coordinate = coordinateOf(member, dimension)
    counts.set(coordinate, (counts.get(coordinate) ?? 0) + 1)
  }
  return counts
}

/** Inserts the coordinates after `step`. The column is `mesh_<dimension>` if the plain name is taken. */
export function withCoordinates({ length, columns }: Table, dimension: string, coordinates: number[]): Table {
  const isTaken = POINT_COLUMNS.includes(dimension) || columns.some(({ name }) => name === dimension)
  const data = Int32Array.from(coordinates)
  const nulls = data.includes(NONE) ? Uint8Array.from(data, (one) => Number(one === NONE)) : null
  const column = { name: isTaken ? `mesh_${dimension}` : dimension, type: 'i32' as const, data, nulls }
  return {
    length,
    columns: columns.toSpliced(columns.findIndex(({ name }) => name === 'step') + 1, 0, column),
  }
}
