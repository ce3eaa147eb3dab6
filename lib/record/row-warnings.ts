/** The warnings about rows that mix batches or hide values (docs/reference/rows.md#warnings). Pure. */
import { count, plural } from '../base/core-count.ts'
import { printable } from '../base/printable.ts'
import { commandLine } from './command-line.ts'
import { rolePrefix } from './role-names.ts'
import type { RowWarning } from './run-status.ts'

/** Metric names in one warning of a status, which is rewritten every few seconds. */
export const WARNED_METRICS_MAX = 200
/** … and in its line of text. */
const LISTED_METRICS_MAX = 20

/** Quotes the first names of `total` metrics, as in `'a', 'b' and 3 other metrics`. */
export function metricList(names: readonly string[], total: number): string {
  const items = names.slice(0, LISTED_METRICS_MAX).map((name) => `'${name}'`)
  if (total > items.length) items.push(plural(total - items.length, 'other metric'))
  return items.length > 1 ? `${items.slice(0, -1).join(', ')} and ${items.at(-1)}` : items.join('')
}

/**
 * The remedies need nothing but the script's own logging calls, whichever drop-in takes them.
 *
 * @param run The ID or directory by which `rankzero export` finds the run.
 */
export function rowWarningText(warning: RowWarning, run: string): string {
  const points = commandLine(['rankzero', 'export', '--points', run])
  return printable(`${rolePrefix(warning.role)}${describe(warning)}. Every value is in: ${points}`)
}

/** What the unmatched calls of a run have logged, or null if there are none. */
export function unmatchedText(points: number, counts: number, run: string): string | null {
  if (points + counts === 0) return null
  const matrices = counts === 1 ? 'histogram or confusion matrix' : 'histograms or confusion matrices'
  const parts = [points > 0 && plural(points, 'point'), counts > 0 && `${count(counts)} ${matrices}`]
  const command = commandLine(['rankzero', 'export', '--points', run])
  return printable(
    `${parts.filter(Boolean).join(' and ')} in no row, from calls without a step that match no call of a ` +
      `lower rank${points > 0 ? `. To list the points, run: ${command}` : ''}`,
  )
}

function describe(warning: RowWarning): string {
  const metrics = metricList(warning.metrics, warning.metricCount)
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
    `concurrent processes of one rank logged different values at one step in ${metrics}, and charts show ` +
    'only one of them. Omit the step, or give each child process its own metric names'
  )
}
