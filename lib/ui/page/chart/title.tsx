/** A chart's heading: the metric, and the exact last row of each run. It does not follow the pointer. */
import type { JSX } from 'preact'
import type { OddValue } from '../../../record/run-status.ts'
import { isDeclared, metricOfAxis } from '../../model/core-axis.ts'
import { limitsError } from '../../model/core-scale.ts'
import { hasExactSteps, newestPlace, type Curve } from '../curves.ts'
import type { Scene } from '../plot.ts'
import { count, formatValue } from '../words.ts'
import { RANK_LINE, type Line } from './lines.ts'
import { optionsFor } from './options.ts'
import { Swatch } from './swatch.tsx'

/** The legend has one line, which never has room for more entries. */
const LEGEND_MAX = 12

interface Props {
  scene: Scene
  /** Whether the page shows several runs, even if only one of them has this metric. */
  isComparison: boolean
  odd: OddValue | undefined
}

export function Title({ scene, isComparison, odd }: Props): JSX.Element {
  const { metric, axis, lines } = scene
  const only = isComparison || lines[0]?.group !== null ? undefined : lines[0].curves[0]
  const rank = lines.find(({ id }) => id === RANK_LINE)
  return (
    <h3 title={metric}>
      <span class="chart-name">
        <span class="metric">{metric}</span>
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
        {only === undefined && lines.length > 0 && <Legend lines={lines} metric={metric} />}
        <ScaleNote scene={scene} />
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
      {lines.slice(0, LEGEND_MAX).map((line) => (
        <small key={line.id} data-line={line.id} title={line.name}>
          <Swatch line={line} />
          <span class="ellipsis">{line.name}</span>
          {line.group === null && <Last curve={line.curves[0]!} metric={metric} />}
        </small>
      ))}
    </span>
  )
}

/** Options are stored, so a chart has to say when they hide data. */
function ScaleNote({ scene: { metric, isLog, lines } }: { scene: Scene }): JSX.Element | null {
  const limits = optionsFor(metric).value
  const isFixed = (limits.min ?? limits.max) !== undefined && limitsError(limits, isLog) === ''
  const hides = isLog && lines.some(({ ys, raw }) => (raw ?? ys).some((value) => value <= 0))
  const notes = [isLog && 'log', hides && 'values ≤ 0 hidden', isFixed && 'fixed y range'].filter(Boolean)
  return notes.length === 0 ? null : <span class="badge">{notes.join(' · ')}</span>
}
