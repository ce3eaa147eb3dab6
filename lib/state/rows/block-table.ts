/**
 * The open blocks of one shape, by step. Pure.
 *
 * A Map would do, but V8 builds its table anew after as many deletions as it has room for, and a fast trainer
 * opens and closes 100,000 blocks a second. Here the blocks are the links, so that allocates nothing.
 */

/** What the table needs of a block. */
export interface Linked<Block> {
  step: number
  older: Block | null
  /** Outside of a table it links the closed blocks that wait to be used again (blocks.ts). */
  newer: Block | null
  inBucket: Block | null
}

/** 2^32 over the golden ratio: spreads steps of any stride over the buckets. */
const SPREAD = 0x9e3779b1 | 0

export class BlockTable<Block extends Linked<Block>> {
  size = 0
  /** `newer` leads from it through all of them, in the order in which they were added. */
  oldest: Block | null = null
  private newest: Block | null = null
  /** A power of two of them. */
  private buckets: (Block | null)[] = [null, null]

  get(step: number): Block | undefined {
    // Rows usually close in order.
    if (this.oldest === null || this.oldest.step === step) return this.oldest ?? undefined
    let block = this.buckets[this.bucketOf(step)] ?? null
    while (block !== null && block.step !== step) block = block.inBucket
    return block ?? undefined
  }

  /** Its step must not be in yet. */
  add(block: Block): void {
    if (++this.size > this.buckets.length) {
      this.buckets = Array<Block | null>(2 * this.buckets.length).fill(null)
      for (let each = this.oldest; each !== null; each = each.newer) this.link(each)
    }
    this.link(block)
    block.older = this.newest
    block.newer = null
    if (this.newest === null) this.oldest = block
    else this.newest.newer = block
    this.newest = block
  }

  /** It must be in. */
  delete(block: Block): void {
    const { older, newer, inBucket } = block
    if (older === null) this.oldest = newer
    else older.newer = newer
    if (newer === null) this.newest = older
    else newer.older = older
    const bucket = this.bucketOf(block.step)
    let before = this.buckets[bucket]!
    if (before === block) this.buckets[bucket] = inBucket
    else {
      while (before.inBucket !== block) before = before.inBucket!
      before.inBucket = inBucket
    }
    block.older = block.newer = block.inBucket = null
    this.size--
  }

  *values(): Iterable<Block> {
    for (let block = this.oldest; block !== null; block = block.newer) yield block
  }

  private link(block: Block): void {
    const bucket = this.bucketOf(block.step)
    block.inBucket = this.buckets[bucket] ?? null
    this.buckets[bucket] = block
  }

  /** Steps have up to 53 bits. */
  private bucketOf(step: number): number {
    const mixed = Math.imul(step ^ Math.imul(step / 2 ** 32 | 0, SPREAD), SPREAD)
    return Math.imul(mixed ^ (mixed >>> 15), SPREAD) >>> (Math.clz32(this.buckets.length) + 1)
  }
}
