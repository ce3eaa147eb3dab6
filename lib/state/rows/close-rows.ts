/** Applies a `seal` note. Pure. */
import { SEAL_STEPS_MAX } from '../limits.ts'
import { familiesOf } from '../metric-ranges.ts'
import type { Metrics } from '../metrics.ts'
import type { Family } from '../model.ts'
import type { SealBody } from '../types.ts'
import type { Merge } from './merge.ts'
import { keepNewest } from './newest.ts'
import type { RowStream } from './row-stream.ts'
import type { Summaries } from './summaries.ts'
import { markUnordered } from './unordered.ts'

interface Rows {
  catalogue: Metrics
  merge: Merge
  stream: RowStream | null
  summaries: Summaries
  /** Called for a row that closes with values which a rewind has restored. */
  rewound: (family: Family, step: number) => void
}

export function closeRows(
  { groups, heldFor }: SealBody,
  at: number,
  { catalogue, merge, stream, summaries, rewound }: Rows,
): void {
  for (const { metrics, steps } of groups) {
    const families = familiesOf(catalogue, metrics)
    // Runs ascend, so the last one holds the highest step.
    const [start, stride, count] = steps.at(-1) ?? [-1, 1, 1]
    const top = start + stride * (count - 1)
    const claimed = steps.reduce((sum, [, , each]) => sum + each, 0)
    if (!(claimed <= SEAL_STEPS_MAX)) throw new Error('it seals too many steps')
    for (const family of families) {
      // After a rewind, the highest row may have no values left.
      const isTopVoid = family.cuts !== null && merge.holders(family, top).length === 0
      keepNewest(family, top, merge)
      const wanted = summaries.wantedIn(family)
      for (const [start, stride, count] of steps) {
        for (let i = 0; i < count; i++) {
          if (isTopVoid) keepNewest(family, start + stride * i, merge)
          if (wanted.length > 0) summaries.closing(wanted, start + stride * i, merge)
          passOn(family, start + stride * i, at, heldFor, { merge, stream })
          merge.seal(family, start + stride * i)
          if (family.restored?.has(start + stride * i) !== true) continue
          family.amended.add(start + stride * i)
          rewound(family, start + stride * i)
        }
      }
    }
  }
}

/** Gives a closing row to the backends, or holds it for them. */
function passOn(
  family: Family,
  step: number,
  at: number,
  heldFor: number | undefined,
  { merge, stream }: Pick<Rows, 'merge' | 'stream'>,
): void {
  if (family.sealed.has(step)) return
  const isBehind = step < family.sealed.top
  if (heldFor === undefined) {
    const passes = merge.firstPasses(family, step, at)
    stream?.seal(family, step, at, passes)
    if (isBehind) markUnordered(family, step, at)
    return
  }
  const of = stream?.hold(family, step, at) ?? []
  family.held ??= new Map()
  family.held.set(step, { of, late: [], passedAt: Math.max(step, heldFor), since: at, isBehind })
}
