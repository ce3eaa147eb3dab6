/** Says which line of a chart is which. */
import type { JSX } from 'preact'
import { goalOf, usualStep } from '../../model/core-best.ts'
import { newestPlace, type Curve } from '../curves.ts'
import { EndMark } from '../end-mark.tsx'
import { Icon } from '../icon.tsx'
import type { Scene } from '../plot.ts'
import { widestOf } from '../ruler.ts'
import { highlighting, MiddleCut, nameOfRun } from '../run-name.tsx'
import { chartedRun } from '../store.ts'
import { count, formatValue } from '../words.ts'
import { RANK_LINE, type Line } from './lines.ts'
import { Swatch } from './swatch.tsx'

/** With more lines, entries have no room for their last value. */
export const VALUES_MAX = 3
/** Beyond as many entries as there are line styles, only hovering tells lines apart. */
const ENTRIES_MAX = 40
const SWATCH_PX = 22

function lastOf(curve: Curve | undefined): { value: number; step: number } {
  const at = curve === undefined ? 0 : newestPlace(curve)
  return { value: curve?.columns.last[at] ?? NaN, step: Math.floor(curve?.columns.lastStep[at] ?? NaN) }
}

export function Last(props: { curve: Curve | undefined; metric: string; isMain?: true }): JSX.Element {
  const { value, step } = lastOf(props.curve)
  const Tag = props.isMain ? 'b' : 'span'
  if (Number.isNaN(step)) return <Tag data-value="">–</Tag>
  return (
    <Tag data-value={String(value)} title={`${value} at step ${count(step)}`}>
      {formatValue(value, props.metric)}
    </Tag>
  )
}

/** With its step, if most of `lines` end at another. */
export function LastOfRun({ line, lines }: { line: Line; lines: readonly Line[] }): JSX.Element {
  const { step } = lastOf(line.curves[0])
  const isUsual = Number.isNaN(step) || step === usualStep(lines.map(({ curves }) => lastOf(curves[0]).step))
  return (
    <>
      <Last curve={line.curves[0]} metric={line.metric} />
      <EndMark step={isUsual ? null : step} />
    </>
  )
}

/** The run whose last value in view is best. None if the metric has no direction, or all runs are equal. */
export function leaderOf(lines: readonly Line[], metric: string): Line | undefined {
  if (lines.some(({ group }) => group !== null)) return undefined
  const { goal } = goalOf(
    lines.flatMap(({ id }) => chartedRun(id) ?? []),
    metric,
  )
  const ranked = lines
    .map((line) => ({ line, last: lastOf(line.curves[0]).value }))
    .filter(({ last }) => Number.isFinite(last))
    .sort((a, b) => (goal === 'max' ? b.last - a.last : a.last - b.last))
  return goal === null || ranked[0]?.last === ranked.at(-1)?.last ? undefined : ranked[0]?.line
}

/** @param isComparison Whether the page shows several runs, even if only one of them has this metric. */
export function Legend({ scene, isComparison }: { scene: Scene; isComparison: boolean }): JSX.Element | null {
  const lines = scene.lines.filter(({ id }) => id !== RANK_LINE)
  const isOverlay = scene.metrics.length > 1
  const runs = [...new Map(lines.map((line) => [line.id, line])).values()]
  const namesRuns = isComparison || lines.some(({ group }) => group !== null)
  if (lines.length === 0 || !(namesRuns || isOverlay)) return null
  const leader = isOverlay || runs.length <= VALUES_MAX ? undefined : leaderOf(runs, scene.metric)
  const hasValues = !isOverlay && runs.length <= VALUES_MAX
  const widest =
    widestOf(
      runs.slice(0, ENTRIES_MAX).map(({ name }) => name),
      '11px system-ui',
    ) + SWATCH_PX
  const style = runs.length > VALUES_MAX ? { '--entry': `${Math.ceil(widest)}px` } : {}
  return (
    <div class="chart-legend" style={style} role="list" aria-label="Legend">
      {isOverlay && <MetricEntries metrics={scene.metrics} lines={lines} isOneRun={runs.length === 1} />}
      {namesRuns &&
        runs.slice(0, ENTRIES_MAX).map((line) => (
          <small
            key={line.id}
            role="listitem"
            class={line.isBaseline && 'baseline'}
            data-line={line.id}
            title={line.group === null ? nameOfRun(line.id) : line.name}
            {...highlighting(line.curves[0]?.run ?? '')}
          >
            {!(isOverlay && runs.length === 1) && <Swatch line={isOverlay ? { ...line, dash: [] } : line} />}
            <MiddleCut text={line.name} />
            {line.isBaseline && (
              <span title="Baseline">
                <Icon name="flag" />
              </span>
            )}
            {line === leader && (
              <span class="leader" title="Best last value">
                ★
              </span>
            )}
            {scene.offScale.includes(line.id) && (
              <span class="off-scale" title="Leaves the y range">
                ↕
              </span>
            )}
            {hasValues && line.group === null && <LastOfRun line={line} lines={runs} />}
          </small>
        ))}
      {runs.length > ENTRIES_MAX && <small>{count(runs.length - ENTRIES_MAX)} more in the sidebar</small>}
    </div>
  )
}

/** The style of each metric: its color in one run, or its dashes in several. */
function MetricEntries(props: { metrics: readonly string[]; lines: Line[]; isOneRun: boolean }): JSX.Element {
  const { metrics, lines, isOneRun } = props
  return (
    <>
      {metrics
        .flatMap((metric) => lines.find((one) => one.metric === metric) ?? [])
        .map((line) => (
          <small key={line.metric} role="listitem" data-metric={line.metric} title={line.metric}>
            <Swatch line={isOneRun ? line : { colour: 'currentcolor', dash: line.dash }} />
            <MiddleCut text={line.metric} />
            {isOneRun && line.group === null && <Last curve={line.curves[0]} metric={line.metric} />}
          </small>
        ))}
    </>
  )
}
