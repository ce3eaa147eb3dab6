/** A chart's heading: the metric, and the exact last row of each run. It does not follow the pointer. */
import type { JSX } from 'preact'
import type { OddValue } from '../../../record/run-status.ts'
import { isDeclared, metricOfAxis } from '../../model/core-axis.ts'
import { goalOf } from '../../model/core-best.ts'
import { hasExactSteps, newestPlace, type Curve } from '../curves.ts'
import type { Scene } from '../plot.ts'
import { MiddleCut, shortName } from '../run-name.tsx'
import { chartedRun } from '../store.ts'
import { count, formatValue } from '../words.ts'
import { RANK_LINE, type Line } from './lines.ts'
import { notesOf } from './scene.ts'
import { Swatch } from './swatch.tsx'

/** The legend has one line. With more runs, the few that fit would read as the chart's result. */
const LEGEND_MAX = 3

interface Props {
  scene: Scene
  /** Whether the page shows several runs, even if only one of them has this metric. */
  isComparison: boolean
  odd: OddValue | undefined
}

export function Title({ scene, isComparison, odd }: Props): JSX.Element {
  const { title, metrics, metric, axis, lines } = scene
  const isOverlay = metrics.length > 1
  const only = isComparison || isOverlay || lines[0]?.group !== null ? undefined : lines[0].curves[0]
  const rank = isOverlay ? undefined : lines.find(({ id }) => id === RANK_LINE)
  const notes = notesOf(scene)
  return (
    <h3 title={title}>
      <span class="chart-name">
        <span class="metric">
          <MiddleCut text={title} />
        </span>
        {isDeclared(axis) && <small class="axis">by {metricOfAxis(axis)}</small>}
        {only !== undefined && <Last curve={only} metric={metric} isMain />}
      </span>
      <span class="chart-details">
        {only !== undefined && <Details curve={only} scene={scene} odd={odd} />}
        {rank !== undefined && (
          <span class="single">
            {rank.name}: <Last curve={rank.curves[0]!} metric={metric} />
          </span>
        )}
        {isOverlay && <MetricLegend scene={scene} />}
        {!isOverlay && only === undefined && lines.length > 0 && <Legend lines={lines} metric={metric} />}
        {notes.length > 0 && <span class="badge">{notes.join(' · ')}</span>}
      </span>
    </h3>
  )
}

function Last({ curve, metric, isMain }: { curve: Curve; metric: string; isMain?: true }): JSX.Element {
  const at = newestPlace(curve)
  const [value, step] = [curve.columns.last[at], curve.columns.lastStep[at]]
  const Tag = isMain ? 'b' : 'span'
  const title = step === undefined ? undefined : `${value} at step ${count(Math.floor(step))}`
  return (
    <Tag data-value={String(value ?? '')} title={title}>
      {formatValue(value, metric)}
    </Tag>
  )
}

function Details({ curve, scene, odd }: { curve: Curve } & Omit<Props, 'isComparison'>): JSX.Element | null {
  if (curve.xs.length === 0) return null
  const { axis, metric } = scene
  const at = newestPlace(curve)
  const { lastStep, rows, min, max, count: ranks, expected } = curve.columns
  // The other columns describe the last row only if it has its bucket to itself.
  const isRow = rows[at] === 1
  const about = curve.approximate?.has(at) === true ? '≈ ' : ''
  const origin = odd?.originUnknown === true ? '' : `rank ${odd?.rank}, `
  return (
    <small>
      {isRow && isDeclared(axis) && `${metricOfAxis(axis)} ${about}${formatValue(curve.xs[at])} · `}
      {`${hasExactSteps(metric) ? '' : '≈ '}step ${count(Math.floor(lastStep[at]!))}`}
      {odd !== undefined && <em>{` · first ${odd.kind}: ${origin}step ${count(odd.step)}`}</em>}
      {isRow && ranks[at]! < expected[at]! && ` · ${ranks[at]} of ${expected[at]} ranks`}
      {isRow &&
        max[at]! > min[at]! &&
        ` · ranks ${formatValue(min[at], metric)} – ${formatValue(max[at], metric)}`}
    </small>
  )
}

function Legend({ lines, metric }: { lines: readonly Line[]; metric: string }): JSX.Element {
  const kind = lines[0]!.group === null ? 'run' : 'group'
  return (
    <span class="chart-legend">
      <small>{`${count(lines.length)} ${kind}${lines.length === 1 ? '' : 's'}`}</small>
      {(lines.length > LEGEND_MAX ? leaderOf(lines, metric) : lines).map((line) => (
        <small key={line.id} data-line={line.id} title={line.name}>
          {lines.length > LEGEND_MAX && 'best last value:'}
          <Swatch line={line} />
          <MiddleCut text={shortName(line.name)} />
          {line.group === null && <Last curve={line.curves[0]!} metric={metric} />}
        </small>
      ))}
    </span>
  )
}

/** The run whose last value in view is best. None if the metric has no direction, or all runs are equal. */
function leaderOf(lines: readonly Line[], metric: string): Line[] {
  if (lines[0]!.group !== null) return []
  const { goal } = goalOf(
    lines.flatMap(({ id }) => chartedRun(id) ?? []),
    metric,
  )
  const ranked = lines
    .map((line) => ({ line, last: line.curves[0]!.columns.last[newestPlace(line.curves[0]!)]! }))
    .filter(({ last }) => Number.isFinite(last))
    .sort((a, b) => (goal === 'max' ? b.last - a.last : a.last - b.last))
  return goal === null || ranked[0]?.last === ranked.at(-1)?.last ? [] : [ranked[0]!.line]
}

/** The style of each metric: its color in one run, or its dashes in several. */
function MetricLegend({ scene: { metrics, lines } }: { scene: Scene }): JSX.Element {
  const merged = lines.filter(({ id }) => id !== RANK_LINE)
  const isOneLineEach = merged.every(({ id }) => id === merged[0]!.id)
  return (
    <span class="chart-legend">
      {metrics.length > LEGEND_MAX && <small>{count(metrics.length)} metrics</small>}
      {metrics.map((metric) => {
        const line = merged.find((one) => one.metric === metric)
        return (
          line !== undefined && (
            <small key={metric} data-metric={metric} title={metric}>
              <Swatch line={isOneLineEach ? line : { colour: 'currentcolor', dash: line.dash }} />
              <MiddleCut text={metric} />
              {isOneLineEach && line.group === null && <Last curve={line.curves[0]!} metric={metric} />}
            </small>
          )
        )
      })}
    </span>
  )
}
