/** Stands in for the plot of a metric that was logged once, such as a test score: a bar for each run. */
import type { JSX } from 'preact'
import { greatest, least } from '../../../base/extremes.ts'
import { stepsText } from '../../model/core-axis.ts'
import { meanAndStd } from '../../model/core-statistics.ts'
import { cssPercent } from '../all-ranks/text.ts'
import { declaredOf } from '../curves.ts'
import { highlightedRun } from '../highlight.ts'
import type { Scene } from '../plot.ts'
import { MiddleCut, nameOfRun } from '../run-name.tsx'
import { isLive, runs, view } from '../store.ts'
import { formatValue } from '../words.ts'
import type { Line } from './lines.ts'

/**
 * A live run may log more, a zoom may hide more, and bars have no log scale. Groups get bars in any case:
 * their runs may have stopped at different steps, where a line would have no mean.
 */
export const isLoggedOnce = ({ lines, metrics, isLog, abandoned }: Scene): boolean =>
  lines.flatMap(({ curves }) => curves).length > 1 &&
  metrics.length === 1 &&
  abandoned.length === 0 &&
  (!isLog || lines.some(({ group }) => group !== null)) &&
  view.value.from === null &&
  view.value.to === null &&
  lines.every(({ curves }) =>
    curves.every(
      ({ run, xs, columns }) => xs.length === 1 && columns.rows[0] === 1 && !isLive(runs.value.get(run)),
    ),
  )

/** A run's value, or the mean of a group with its spread. */
function barOf(
  { id, name, group, curves }: Line,
  metric: string,
): { value: number; note: string; title: string } {
  const values = curves.map(({ columns }) => columns.last[0] ?? NaN)
  const steps = curves.map(({ columns }) => Math.floor(columns.lastStep[0] ?? NaN))
  const where = stepsText(group === null ? declaredOf(curves[0]) : null, least(steps), greatest(steps))
  const [own = NaN] = values
  if (group === null) return { value: own, note: '', title: `${nameOfRun(id)}: ${own} at ${where}` }
  const { mean, std, count } = meanAndStd(values.filter(Number.isFinite))
  const note = `${count > 1 ? ` ± ${formatValue(std, metric)}` : ''} (n = ${count})`
  return { value: mean, note, title: `${name}: mean ${mean} at ${where}` }
}

export function Bars({ scene: { lines, metric } }: { scene: Scene }): JSX.Element {
  const bars = lines.map((line) => ({ ...line, ...barOf(line, metric) }))
  const finite = bars.map(({ value }) => value).filter(Number.isFinite)
  const [low, high] = [least(finite, 0), greatest(finite, 0)]
  const share = (length: number): string => cssPercent(length / (high - low || 1))
  return (
    <ul
      class={lines[0]?.group ? 'value-bars of-groups' : 'value-bars'}
      aria-label={`values of ${metric}`}
      tabIndex={0}
    >
      {bars.map(({ id, name, shortName = name, colour, value, note, title }) => {
        const style = {
          background: colour,
          marginLeft: share(Math.min(0, value) - low),
          width: share(Math.abs(value)),
        }
        return (
          <li key={id} class={id === highlightedRun.value ? 'near' : ''} title={title}>
            <MiddleCut text={shortName} />
            <span>{Number.isFinite(value) && <i style={style} />}</span>
            <span data-value={value}>{formatValue(value, metric) + note}</span>
          </li>
        )
      })}
    </ul>
  )
}
