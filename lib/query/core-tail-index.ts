/**
 * Which steps lie where in the part of a ledger that no segment covers. Pure.
 *
 * With it, a read of a few steps skips the rest of that part, which is all of a run without derived files.
 */
import { greatest, least } from '../base/extremes.ts'
import { shapeOf } from '../state/shaped-groups.ts'
import { partsOf, type Member, type Shape } from '../state/model.ts'
import type { BatchOutline } from '../wire/index.ts'
import type { Collector } from './core-records.ts'
import { TAIL_BLOCK_ENTRIES, TAIL_SINGLE_BATCHES } from './limits.ts'

interface Block {
  first: number
  last: number
  /** The lowest and highest step of each shape. Null stands for records whose shape is not known yet. */
  steps: Map<Shape | null, [first: number, last: number]>
}

export class TailIndex {
  /** The first ledger position that it covers. */
  from: number
  #blocks: Block[] = []
  /** One for each of the newest batches, which follow `#blocks`. */
  #singles: Block[] = []

  constructor(from: number) {
    this.from = from
  }

  /** Batches must come in ledger order. */
  add({ pos }: { pos: number }, member: Member, batch: BatchOutline): void {
    const single: Block = { first: pos, last: pos, steps: new Map() }
    for (const group of batch.groups) {
      const shape = shapeOf(member, batch, group)
      const [low, high] = [least(group.steps), greatest(group.steps)]
      for (const part of shape === null ? [null] : partsOf(shape)) widen(single, part, low, high)
    }
    this.#singles.push(single)
    const oldest = this.#singles.length > TAIL_SINGLE_BATCHES ? this.#singles.shift() : undefined
    if (oldest !== undefined) this.#merge(oldest)
  }

  #merge({ first: pos, steps }: Block): void {
    let block = this.#blocks.at(-1)
    if (block === undefined || pos >= block.first + TAIL_BLOCK_ENTRIES) {
      this.#blocks.push((block = { first: pos, last: pos, steps: new Map() }))
    }
    block.last = pos
    for (const [shape, [low, high]] of steps) widen(block, shape, low, high)
  }

  /** Forgets the entries that segments have come to cover. */
  dropUpTo(pos: number): void {
    if (pos < this.from) return
    this.from = pos + 1
    this.#blocks = this.#blocks.filter(({ last }) => last > pos)
    this.#singles = this.#singles.filter(({ last }) => last > pos)
  }

  /** Ranges of positions, from `from` on, that may hold records for the collector. */
  *places(from: number, collector: Collector): Generator<[first: number, last: number]> {
    const isWanted = ({ last, steps }: Block): boolean =>
      last >= from &&
      steps
        .entries()
        .some(([shape, range]) => (!shape || collector.wantsShape(shape)) && collector.overlaps(range))
    // While the caller pauses, `add` may move batches into the last block.
    const [singles, end] = [[...this.#singles], this.#blocks.at(-1)?.last ?? 0]
    for (const block of this.#blocks) {
      // The collector narrows its steps when it is full, so each block is tested only when its turn comes.
      if (block.first <= end && isWanted(block))
        yield [Math.max(from, block.first), Math.min(end, block.last)]
    }
    // As one range, since each costs a read of the ledger.
    const [first, last] = [singles.find(isWanted), singles.findLast(isWanted)]
    if (first !== undefined && last !== undefined) yield [first.first, last.last]
  }
}

function widen({ steps }: Block, shape: Shape | null, low: number, high: number): void {
  const range = steps.get(shape)
  if (range === undefined) return void steps.set(shape, [low, high])
  range[0] = Math.min(range[0], low)
  range[1] = Math.max(range[1], high)
}
