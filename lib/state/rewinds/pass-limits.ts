/** The steps at which a rewind cuts each process, stored compactly: every restart adds one per rank. Pure. */
import { present } from '../../base/assert.ts'
import { crc32 } from '../../base/crc32.ts'
import type { Limits, Member } from '../model.ts'
import type { Cut } from '../types.ts'

const [INDEX, PASS, STEP, TRIPLE] = [0, 1, 2, 3] as const

export const memberAt = (members: readonly Member[], index: number | undefined): Member =>
  present(members[index ?? -1], 'a cut names processes of its run')

/** One for each launch. `members`: all of the run, by index. */
export function limitsOf(passes: Cut['timed'][number]['passes'], members: readonly Member[]): Limits[] {
  return [...Map.groupBy(passes, ([index]) => memberAt(members, index).launch).values()].map((ofLaunch) => {
    const sorted = ofLaunch.toSorted((a, b) => a[INDEX] - b[INDEX] || a[PASS] - b[PASS] || a[STEP] - b[STEP])
    const triples = Float64Array.from(sorted.flat())
    const checksum = crc32(new Uint8Array(triples.buffer))
    return { member: memberAt(members, triples[INDEX]), triples, checksum }
  })
}

/** The limit of a pass; Infinity if it has none. */
export function limitIn({ triples }: Limits, { index }: Member, pass: number): number {
  const at = (triple: number, field: number): number => triples[TRIPLE * triple + field] ?? NaN
  let [low, high] = [0, triples.length / TRIPLE]
  while (low < high) {
    const middle = (low + high) >>> 1
    if ((at(middle, INDEX) - index || at(middle, PASS) - pass) < 0) low = middle + 1
    else high = middle
  }
  return at(low, INDEX) === index && at(low, PASS) === pass ? at(low, STEP) : Infinity
}
