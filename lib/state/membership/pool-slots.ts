/**
 * Reuses the slots of pool processes that have left. Pure.
 *
 * Without this, every row would reserve and scan a slot for each worker that the pool has ever had.
 */
import { slotsOf, widthOf } from '../rows/blocks.ts'
import { POOL_SLOT_PROBES } from '../limits.ts'
import { HOLDER, isOver, type Rank, type Shape } from '../model.ts'

/** Gives the pool rank a vacant slot of the shape. Undefined: none was found. */
export function takeVacantSlot(shape: Shape, rank: Rank): number | undefined {
  const { length } = shape.ranks
  for (let probe = 0; probe < Math.min(POOL_SLOT_PROBES, length); probe++) {
    const slot = (rank.index * POOL_SLOT_PROBES + probe) % length
    if (!isVacant(shape, slot)) continue
    shape.ranks[slot]!.slots.delete(shape)
    shape.ranks[slot] = rank
    shape.tracks[slot] = null
    shape.ordered = null
    rank.slots.set(shape, slot)
    return slot
  }
  return undefined
}

function isVacant(shape: Shape, slot: number): boolean {
  const { isPool, lives } = shape.ranks[slot]!
  if (!isPool || !lives.every(isOver)) return false
  for (let block = shape.blocks.oldest; block !== null; block = block.newer) {
    if (slot < slotsOf(block) && block.data[block.at + slot * widthOf(shape) + HOLDER] !== 0) return false
  }
  return true
}
