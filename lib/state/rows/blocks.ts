/**
 * Memory of open rows: blocks cut from slabs and used again, so that a steady stream allocates nothing.
 *
 * In: how many slots a block needs. Out: blocks with empty slots. Size classes are a quarter of an octave
 * apart, so at most a fifth of a block is idle. Invariant: `bytes` is what open blocks hold; free ones are
 * kept for the next.
 */
import { SPARE_BLOCK_BYTES_MAX } from '../limits.ts'
import { HOLDER, SLOT_HEAD, type Block, type Family, type Shape } from '../model.ts'

/**
 * Doubles per slab (512 KiB): small blocks share one typed array, as thousands of small arrays would cost
 * more.
 */
const SLAB = 65_536
const SMALLEST = 4
/** What a block costs beside its doubles: the object and its place in a table. */
const OVERHEAD_BYTES = 200

export class Blocks {
  bytes = 0
  /** By size: the first of the closed blocks. */
  private readonly free = new Map<number, Block | null>()
  private spare = 0
  private slab = new Float64Array(0)
  private used = 0

  open(shape: Shape, step: number, slots: number, firstAt: number): Block {
    const size = sizeClass(slots * widthOf(shape))
    const block = this.reuse(size) ?? this.allocate(shape, size)
    this.bytes += 8 * size + OVERHEAD_BYTES
    block.shape = shape
    block.step = step
    block.firstAt = firstAt
    block.open = openFamilies(shape, step).length
    empty(block)
    return block
  }

  /** Makes room for more slots; what is in stays. It swaps its memory with a larger block. */
  grow(block: Block, slots: number): void {
    const { shape, step, firstAt, data, at, size } = block
    const larger = this.open(shape, step, slots, firstAt)
    larger.data.set(data.subarray(at, at + slotsOf(block) * widthOf(shape)), larger.at)
    Object.assign(block, { data: larger.data, at: larger.at, size: larger.size })
    this.close(Object.assign(larger, { data, at, size }))
  }

  /** The object itself is used again, so it must be in no table. */
  close(block: Block): void {
    const { size } = block
    this.bytes -= 8 * size + OVERHEAD_BYTES
    if (isLarge(size) && this.spare + 8 * size > SPARE_BLOCK_BYTES_MAX) return
    if (isLarge(size)) this.spare += 8 * size
    block.newer = this.free.get(size) ?? null
    this.free.set(size, block)
  }

  private reuse(size: number): Block | null {
    const block = this.free.get(size) ?? null
    if (block === null) return null
    this.free.set(size, block.newer)
    if (isLarge(size)) this.spare -= 8 * size
    return block
  }

  private allocate(shape: Shape, size: number): Block {
    if (isLarge(size)) return blockIn(shape, new Float64Array(size), 0, size)
    if (this.used + size > this.slab.length) {
      this.slab = new Float64Array(SLAB)
      this.used = 0
    }
    this.used += size
    return blockIn(shape, this.slab, this.used - size, size)
  }
}

const blockIn = (shape: Shape, data: Float64Array, at: number, size: number): Block =>
  ({ shape, step: 0, firstAt: 0, open: 0, data, at, size, older: null, newer: null, inBucket: null })

/** Has a typed array of its own. */
const isLarge = (size: number): boolean => size > SLAB / 4

export const widthOf = (shape: Shape): number => SLOT_HEAD + shape.metrics.length

export const slotsOf = (block: Block): number => Math.floor(block.size / widthOf(block.shape))

/** Whose row of this step is not sealed. */
export function openFamilies(shape: Shape, step: number): Family[] {
  return step > shape.sealedTop ? shape.families : shape.families.filter(({ sealed }) => !sealed.has(step))
}

/** The blocks in which the family's row is not sealed. */
export function forOpenBlocks(family: Family, visit: (block: Block) => void): void {
  for (const { blocks } of family.shapes) {
    for (let block = blocks.oldest; block !== null; block = block.newer) {
      if (!family.sealed.has(block.step)) visit(block)
    }
  }
}

/** Doubles needed, rounded up to a quarter of an octave. */
function sizeClass(doubles: number): number {
  if (doubles <= SMALLEST) return SMALLEST
  const quarter = (1 << (31 - Math.clz32(doubles))) / 4
  return Math.ceil(doubles / quarter) * quarter
}

function empty(block: Block): void {
  const width = widthOf(block.shape)
  const slots = slotsOf(block)
  for (let slot = 0; slot < slots; slot++) block.data[block.at + slot * width + HOLDER] = 0
}
