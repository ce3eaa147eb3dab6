/** Where a run was continued although a part of its history was missing. Pure. */
import { count } from '../../base/core-count.ts'
import type { State } from '../../state/index.ts'

export const deletedText = (hasValues: boolean): string =>
  'the run directory was deleted during the job, and has been created again. Earlier ' +
  `${hasValues ? 'files and console output are lost; all values were kept' : 'values and files are lost'}. ` +
  'Set RANKZERO_DIR to a directory that is not cleaned'

/** One sentence each. The gap before a checkpoint closes if its records arrive after all. */
export function gapsOf({ gaps, timeline }: State): string[] {
  const ofLedgers = gaps.map(({ found, expected, deleted }) =>
    deleted !== undefined
      ? deletedText(deleted.hasValues)
      : `the run was continued from a ledger with ${count(found)} of its ${count(expected)} entries, so ` +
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
