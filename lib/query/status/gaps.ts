/** Where a run was continued although a part of its history was missing. Pure. */
import { count } from '../../base/core-count.ts'
import type { State } from '../../state/index.ts'

/** One sentence each. The gap before a checkpoint closes if its records arrive after all. */
export function gapsOf({ gaps, timeline }: State): string[] {
  const ofLedgers = gaps.map(
    ({ found, expected }) =>
      `the run was continued from a ledger with ${count(found)} of its ${count(expected)} entries, so ` +
      'earlier values are missing. Keep the run directory on a file system that stores each write',
  )
  const ofCheckpoints = [...timeline.inForce.values()]
    .flat()
    .flatMap(({ resolved }) => resolved?.cut.gap ?? [])
    .map(
      (what) =>
        `the ledger lacks ${what}, so values before the loaded checkpoint may be missing. ` +
        'If that host is still available, run rankzero sync there',
    )
  return [...new Set([...ofLedgers, ...ofCheckpoints])]
}
