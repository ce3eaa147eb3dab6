/** The steps at which a rewind cuts each process, stored compactly: every restart adds one per rank. Pure. */
import { crc32 } from '../../base/crc32.ts'
import { groupBy } from '../group-by.ts'
import type { Limits, Member } from '../model.ts'
import type { Cut } from '../types.ts'

const [INDEX, PASS, STEP, TRIPLE] = [0, 1, 2, 3] as const

/** One for each launch. `members`: all of the run, by index. */
export function limitsOf(passes: Cut['timed'][number]['passes'], members: readonly Member[]): Limits[] {
  return [...groupBy(passes, ([index]) => members[index]!.launch).values()].map((ofLaunch) => {
    const sorted = ofLaunch.toSorted((a, b) => a[INDEX] - b[INDEX] || a[PASS] - b[PASS] || a[STEP] - b[STEP])
    const triples = Float64Array.from(sorted.flat())
    return { member: members[triples[INDEX]!]!, triples, checksum: crc32(new Uint8Array(triples.buffer)) }
  })
}

/** The lowest limit of a pass; Infinity if it has none. */
export function limitIn(all: readonly Limits[] | undefined, { index }: Member, pass: number): number {
  let lowest = Infinity
  for (let i = 0; all !== undefined && i < all.length; i++) {
    const { triples } = all[i]!
    let low = 0
    for (let high = triples.length / TRIPLE; low < high;) {
      const middle = (low + high) >>> 1
      const order = triples[TRIPLE * middle + INDEX]! - index || triples[TRIPLE * middle + PASS]! - pass
      if (order < 0) low = middle + 1
      else high = middle
    }
    const at = TRIPLE * low
    if (triples[at + INDEX] === index && triples[at + PASS] === pass)
      lowest = Math.min(lowest, triples[at + STEP]!)
  }
  return lowest
}
