/** The warnings about rows that mix batches or hide values (docs/reference/rows.md#warnings). Pure. */
import { count, plural } from '../base/core-count.ts'
import { printable } from '../base/printable.ts'
import { commandLine } from './command-line.ts'
import { rolePrefix } from './role-names.ts'
import type { Overwritten, Replacement, RowWarning, RunStatus } from './run-status.ts'

/** Metric names in one warning of a status, which is rewritten every few seconds. */
export const WARNED_METRICS_MAX = 200
/** … and in its line of text. */
const LISTED_METRICS_MAX = 20

/** A status has the replaced values in fields of their own. */
export type AnyRowWarning =
  | RowWarning
  | ({ kind: 'went-back' } & Overwritten)
  | ({ kind: 'replaced-by-launch' } & Replacement)

export function rowWarningsOf(
  status: Pick<RunStatus, 'overwritten' | 'replacements' | 'rowWarnings'>,
): AnyRowWarning[] {
  const { overwritten, replacements = [], rowWarnings = [] } = status
  return [
    ...(overwritten === undefined ? [] : [{ kind: 'went-back' as const, ...overwritten }]),
    ...replacements.map((one) => ({ kind: 'replaced-by-launch' as const, ...one })),
    ...rowWarnings,
  ]
}

/** Quotes the first names of `total` metrics, as in `'a', 'b' and 3 other metrics`. */
export function metricList(names: readonly string[], total: number): string {
  const items = names.slice(0, LISTED_METRICS_MAX).map((name) => `'${name}'`)
  if (total > items.length) items.push(plural(total - items.length, 'other metric'))
  return items.length > 1 ? `${items.slice(0, -1).join(', ')} and ${items.at(-1)}` : items.join('')
}

/** @param run The ID or directory by which `rankzero export` finds the run. */
export function rowWarningText(warning: AnyRowWarning, run: string): string {
  const points = commandLine(['rankzero', 'export', '--points', run])
  const where = 'metric' in warning ? 'The earlier values are marked as superseded in' : 'Every value is in'
  return printable(`${rolePrefix(warning.role)}${describe(warning)}. ${where}: ${points}`)
}

/** What the unmatched calls of a run have logged, or null if there are none. */
export function unmatchedText(points: number, counts: number, run: string): string | null {
  if (points + counts === 0) return null
  const matrices = counts === 1 ? 'histogram or confusion matrix' : 'histograms or confusion matrices'
  const parts = [points > 0 && plural(points, 'point'), counts > 0 && `${count(counts)} ${matrices}`]
  const command = commandLine(['rankzero', 'export', '--points', run])
  return printable(
    `${parts.filter(Boolean).join(' and ')} in no row, from calls without a step that match no call of a ` +
      'lower rank. Pass a step= that all ranks share' +
      (points > 0 ? `. To list the points, run: ${command}` : ''),
  )
}

function describe(warning: AnyRowWarning): string {
  const names = 'metric' in warning ? (warning.metrics ?? [warning.metric]) : warning.metrics
  const metrics = metricList(names, warning.metricCount)
  if (warning.kind === 'went-back') {
    return (
      `the script went back to earlier steps and replaced ${plural(warning.points, 'value')} of ${metrics} ` +
      "in the run's rows. Pass a step that keeps growing across epochs, or call run.resume(step=) before " +
      'a rollback'
    )
  }
  if (warning.kind === 'replaced-by-launch') {
    return (
      `launch ${warning.launch} replaced the values of ${metrics} from the first step. For separate runs, ` +
      'give each training a different name or config in init(), or its own rankzero run, and do not share ' +
      'a run key'
    )
  }
  if (warning.kind === 'step-drift') {
    const [has, lacks] = warning.ranks
    return (
      `the ranks log ${metrics} without a step and count differently: rank ${has} has a value at step ` +
      `${warning.step}, which rank ${lacks} has skipped. From there on, rows may average different ` +
      'batches. Pass a step= that all ranks share'
    )
  }
  if (warning.kind === 'unequal-calls') {
    const { ranks, calls } = warning
    return (
      `rank ${ranks[0]} logged ${metrics} without a step in ${plural(calls[0], 'call')}, and rank ` +
      `${ranks[1]} in ${count(calls[1])}. The ranks have no common clock, so their calls were matched in ` +
      'order, and rows may mix batches. Pass a step= that all ranks share'
    )
  }
  if (warning.kind === 'repeated-step') {
    return (
      `the script logged several values at one step in ${metrics}, and the run's rows have only the ` +
      'last one. Give each value a step of its own, or log their mean'
    )
  }
  return (
    `several processes of one rank logged different values at one step in ${metrics}, and charts show ` +
    'only one of them. Omit the step, or give each child process its own metric names'
  )
}
