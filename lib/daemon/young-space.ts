/** Keeps the memory of a small job's aggregator down, although it started with WIDE_NODE_OPTIONS. */
import { getHeapSpaceStatistics, setFlagsFromString } from 'node:v8'
import { SMALL_YOUNG_BYTES, SMALL_YOUNG_RANKS } from './limits.ts'

let isHeld = false

const youngBytes = (): number =>
  getHeapSpaceStatistics().find(({ space_name: name }) => name === 'new_space')?.space_size ?? 0

/** V8 fixes the limit at the start, when the size of the job is unknown, but not the rate of growth. */
export function fitYoungSpace(worldSize: number): void {
  const mustHold = worldSize <= SMALL_YOUNG_RANKS && (isHeld || youngBytes() >= SMALL_YOUNG_BYTES)
  if (mustHold !== isHeld) setFlagsFromString(`--semi-space-growth-factor=${mustHold ? 1 : 2}`)
  isHeld = mustHold
}
