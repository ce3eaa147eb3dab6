/** Values as the run table and the differences view show them. */
import type { JSX } from 'preact'
import { textOf } from '../../../reader/core-filter-fields.ts'
import { shownValue, type BestOf } from '../../model/core-best.ts'
import type { RunLine } from '../../types.ts'
import { count, formatValue } from '../words.ts'

/** Hyperparameters are never rounded, because two values that differ must look different. */
export function paramLabel(value: unknown): string {
  if (value === undefined) return '–'
  const isSmall = typeof value === 'number' && value !== 0 && Math.abs(value) < 1e-3
  return isSmall ? value.toExponential() : textOf(value)
}

export const nameOf = ({ name, project, id }: RunLine): string => name || project || id

export function Star({ of: { goal, isDeclared }, what }: { of: BestOf; what: string }): JSX.Element {
  const guessed = isDeclared ? '' : " (the direction is guessed from the metric's name)"
  const label = `${goal === 'min' ? 'Lowest' : 'Highest'} ${what}${guessed}`
  return (
    <span class="star" role="img" title={label} aria-label={label}>
      {'★ '}
    </span>
  )
}

/** A run's best or last value. Its tooltip has the exact value and the step. */
export function MetricCell({ run, of }: { run: RunLine; of: BestOf }): JSX.Element {
  const shown = shownValue(run, of.metric)
  if (shown === null) return <td class="number dim">–</td>
  const { value, kind, step } = shown
  const isBest = of.best !== null && value === of.best
  return (
    <td
      class={isBest ? 'number winner' : 'number'}
      title={`${value ?? 'No finite value'} (${kind}${step === null ? '' : `, step ${count(step)}`})`}
      data-metric={of.metric}
      data-value={String(value)}
      data-kind={kind}
    >
      {isBest && <Star of={of} what="value" />}
      {formatValue(value, of.metric)}
      {of.kind === 'mixed' && <small> {kind}</small>}
    </td>
  )
}
