/**
 * Places a lineage graph in columns, inputs to the left of what was made from them. Pure.
 *
 * An edge that skips a column gets a thin lane there, so that it never runs behind a node.
 */
import { greatest } from '../../base/extremes.ts'
import type { Graph } from './types.ts'

/** All in pixels. */
export const NODE = { width: 190, height: 62 }
const [COLUMN_GAP, ROW_GAP] = [48, 14]

export interface Layout {
  width: number
  height: number
  /** The top left corner of each node. */
  corners: { x: number; y: number }[]
  /** SVG path data of each edge. */
  paths: string[]
}

/** A node, or a lane. `y` is its middle. */
interface Slot {
  column: number
  height: number
  y: number
  sources: Slot[]
}

const leftOf = (column: number): number => column * (NODE.width + COLUMN_GAP)
const heightOf = (slots: readonly Slot[]): number =>
  slots.reduce((sum, { height }) => sum + height + ROW_GAP, 0)
const meanSourceY = ({ sources }: Slot): number =>
  sources.reduce((sum, { y }) => sum + y / sources.length, 0)

export function layoutOf(graph: Graph): Layout {
  const nodes = columnsOf(graph).map((column): Slot => ({ column, height: NODE.height, y: 0, sources: [] }))
  const lanes = new Map<string, Slot>()
  const routes = graph.edges.filter(([from, to]) => nodes[from]!.column < nodes[to]!.column)
    .map(([from, to]) => {
      const route = [nodes[from]!]
      for (let column = nodes[from]!.column + 1; column < nodes[to]!.column; column++) {
        const key = `${from} ${column}`
        if (!lanes.has(key)) lanes.set(key, { column, height: 0, y: 0, sources: [route.at(-1)!] })
        route.push(lanes.get(key)!)
      }
      nodes[to]!.sources.push(route.at(-1)!)
      return [...route, nodes[to]!]
    })
  const columns: Slot[][] = []
  for (const slot of [...nodes, ...lanes.values()]) (columns[slot.column] ??= []).push(slot)
  const height = greatest(columns.map(heightOf))
  for (const slots of columns) {
    let top = (height - heightOf(slots) + ROW_GAP) / 2
    // Fewer edges cross when each slot is near its sources.
    for (const slot of slots.sort((a, b) => meanSourceY(a) - meanSourceY(b))) {
      slot.y = top + slot.height / 2
      top += slot.height + ROW_GAP
    }
  }
  return {
    width: leftOf(columns.length) - COLUMN_GAP, height, paths: routes.map(pathOf),
    corners: nodes.map(({ column, y }) => ({ x: leftOf(column), y: y - NODE.height / 2 })),
  }
}

/** By the longest path. Folded nodes can form a cycle; the edge that closes it is ignored. */
function columnsOf({ nodes, edges }: Graph): number[] {
  const columns = new Map<number, number>()
  const columnOf = (node: number): number => {
    if (!columns.has(node)) {
      columns.set(node, -1)
      const sources = edges.filter(([, to]) => to === node).map(([from]) => columnOf(from))
      columns.set(node, 1 + greatest(sources, -1))
    }
    return columns.get(node)!
  }
  return nodes.map((_, node) => columnOf(node))
}

function pathOf(route: readonly Slot[]): string {
  return route.slice(1).map(({ column, y }, i) => {
    const [x, fromY] = [leftOf(column), route[i]!.y]
    const bend = x - COLUMN_GAP / 2
    return `${i === 0 ? 'M' : 'L'}${x - COLUMN_GAP} ${fromY}C${bend} ${fromY} ${bend} ${y} ${x} ${y}`
  }).join('')
}
