/**
 * The lineage of a version as a graph that is small enough to draw. Pure.
 *
 * A data set can have thousands of checkpoints made from it. So versions of one name and run are folded into
 * the newest of them, and only the nearest nodes are kept.
 */
import { LINEAGE_DEPTH_MAX, LINEAGE_WIDTH_MAX } from '../limits.ts'
import { indexBy, type Catalog, type Entry } from './core-catalog.ts'
import type { Graph, GraphNode } from './types.ts'

/** A version, a URI, or a run that has only read. */
interface Item extends Omit<GraphNode, 'folded'> {
  /** Items with the same key and the same readers are folded. */
  key: string
  at: number
  used: readonly string[]
}

export class Lineages {
  readonly #items = new Map<string, Item>()
  readonly #readers: ReadonlyMap<string, Item[]>

  /** `runs`: what each has read, the oldest run first. */
  constructor(catalog: Catalog, runs: readonly { run: string; used: readonly string[] }[]) {
    for (const { id, name, type, run, at, used } of catalog.entries.values()) {
      this.#items.set(id, { id, kind: catalog.kindOf(id), type, run, at, used, key: `${name}:${run}` })
    }
    const made = indexBy(catalog.entries.values(), ({ run }) => [run])
    const readers = runs.map(({ run, used }, at): Item => {
      const shown = new Set(made.get(run)?.flatMap((entry) => entry.used))
      const id = `run ${run}`
      return { id, key: id, kind: 'run', type: '', run, at, used: used.filter((one) => !shown.has(one)) }
    })
    this.#readers = indexBy([...this.#items.values(), ...readers], ({ used }) => used)
  }

  graphOf({ id }: Entry): Graph {
    const root = this.#itemOf(id)
    const groups = [[root]]
    const nodeOf = new Map([[id, 0]])
    let isCut = false
    const inputs = ({ used }: Item): Item[] => used.map((one) => this.#itemOf(one))
    const outputs = (item: Item): Item[] => this.#readers.get(item.id) ?? []
    // A checkpoint that was read stays apart, or its reader would seem to have read the newest one.
    const keyOf = (item: Item): string => [item.key, ...new Set(outputs(item).map(({ key }) => key))].join()
    for (const neighbours of [inputs, outputs]) {
      for (let depth = 0, level = [root]; level.length > 0; depth++) {
        const next = [...new Set(level.flatMap(neighbours))].filter((item) => !nodeOf.has(item.id))
        const found = [...indexBy(next.sort(keptAndNewFirst), (item) => [keyOf(item)]).values()]
        const shown = found.slice(0, depth < LINEAGE_DEPTH_MAX ? LINEAGE_WIDTH_MAX : 0)
        isCut ||= shown.length < found.length
        for (const group of shown) {
          for (const item of group) nodeOf.set(item.id, groups.length)
          groups.push(group)
        }
        level = shown.flat()
      }
    }
    const edges = groups.flatMap((group, to) => {
      const sources = new Set(group.flatMap(({ used }) => used.flatMap((one) => nodeOf.get(one) ?? [])))
      return [...sources].filter((from) => from !== to).map((from): [number, number] => [from, to])
    })
    return { nodes: groups.map(folded), edges, isCut }
  }

  #itemOf(id: string): Item {
    if (!this.#items.has(id)) {
      this.#items.set(id, { id, key: id, kind: 'external', type: '', run: null, at: 0, used: [] })
    }
    return this.#items.get(id)!
  }
}

const keptAndNewFirst = (a: Item, b: Item): number =>
  Number(a.kind === 'removed') - Number(b.kind === 'removed') || b.at - a.at

function folded([first, ...others]: readonly Item[]): GraphNode {
  const { id, kind, type, run } = first!
  return { id, kind, type, run, folded: others.filter((item) => item.kind === kind).length }
}
