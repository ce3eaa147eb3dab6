/**
 * Finds the open rows in which a rewind has brought back older values. Pure.
 *
 * An open row holds only the newest value of each rank, so such a row is read from the ledger once it closes.
 */
import { forOpenBlocks } from './blocks.ts'
import type { Family, Rewind } from '../model.ts'
import { StepSet } from '../steps.ts'
import type { Timeline } from '../rewinds/timeline.ts'
import { limitOf } from './surviving.ts'

/** `from`: the rewind has changed no row up to this step. */
export function markRestored(family: Family, from: number, rewind: Rewind, timeline: Timeline): void {
  const open: number[] = []
  forOpenBlocks(family, ({ step }) => {
    if (step > from) open.push(step)
  })
  for (const { launches } of open.length === 0 ? [] : family.shapes) {
    for (const presence of launches.values()) {
      for (const { member, pass, steps } of presence.top < from ? [] : presence.unpack()) {
        const limit = timeline.reaches(rewind, member, pass) ? limitOf(family, member, pass) : -1
        for (const step of open)
          if (step <= limit && steps.has(step)) (family.restored ??= new StepSet()).add(step)
      }
    }
  }
}
