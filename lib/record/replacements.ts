/** The warning about a launch that may be another training than the earlier ones of its run. Pure. */
import { plural } from '../base/core-count.ts'
import { printable } from '../base/printable.ts'
import { commandLine } from './command-line.ts'
import { rolePrefix } from './role-names.ts'
import type { Replacement } from './run-status.ts'

/** @param run The ID or directory by which `rankzero export` finds the run. */
export function replacementText({ role, launch, metric, metricCount }: Replacement, run: string): string {
  const others = metricCount > 1 ? ` and ${plural(metricCount - 1, 'other metric')}` : ''
  return printable(
    `${rolePrefix(role)}launch ${launch} replaced the values of '${metric}'${others} from the first step. ` +
      'For separate runs, give each training a different name or config in init(), or its own rankzero ' +
      'run, and do not share a run key. The earlier values are marked as superseded in: ' +
      commandLine(['rankzero', 'export', '--points', run]),
  )
}
