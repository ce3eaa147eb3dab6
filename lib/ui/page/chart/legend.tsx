/** Says which line of a chart is which. */
import type { ComponentChildren, JSX } from 'preact'
import { useEffect, useRef, useState } from 'preact/hooks'
import { sortRuns } from '../../../reader/core-filter-fields.ts'
import { stepsText } from '../../model/core-axis.ts'
import { goalOf } from '../../model/core-best.ts'
import { type Curve, declaredOf, newestPlace } from '../curves.ts'
import { EndMark } from '../end-mark.tsx'
import { Icon } from '../icon.tsx'
import type { Scene } from '../plot.ts'
import { highlighting, labelWithin, MiddleCut, nameOfRun } from '../run-name.tsx'
import { chartedRun, runs as runsById, sort } from '../store.ts'
import { count, formatValue } from '../words.ts'
import { RANK_LINE, type Line } from './lines.ts'
import { Swatch } from './swatch.tsx'

/** With more lines, entries have no room for their last value. */
export const VALUES_MAX = 3
/** Beyond as many entries as there are line styles, only hovering tells lines apart. */
const ENTRIES_MAX = 40
/** What an entry has beside its label: the swatch, marks and gaps, and the last value with the status. */
const [MARKS_PX, VALUE_PX] = [50, 100]

function lastOf(curve: Curve | undefined): { value: number; step: number } {
  const at = curve === undefined ? 0 : newestPlace(curve)
  return { value: curve?.columns.last[at] ?? NaN, step: Math.floor(curve?.columns.lastStep[at] ?? NaN) }
}

export function Last(props: { curve: Curve | undefined; metric: string; isMain?: true }): JSX.Element {
  const { value, step } = lastOf(props.curve)
  const Tag = props.isMain ? 'b' : 'span'
  if (Number.isNaN(step)) return <Tag data-value="">–</Tag>
  return (
    <Tag data-value={String(value)} title={`${value} at ${stepsText(declaredOf(props.curve), step)}`}>
      {formatValue(value, props.metric)}
    </Tag>
  )
}

/** With the run's status, unless it has finished. */
export function LastOfRun({ line }: { line: Line }): JSX.Element {
  return (
    <>
      <Last curve={line.curves[0]} metric={line.metric} />
      <EndMark run={runsById.value.get(line.id)} />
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

/** If not all entries fit, those of the sidebar's first runs do. Groups keep their order. */
function inListOrder(lines: readonly Line[]): Line[] {
  const runs = lines.flatMap(({ id }) => chartedRun(id) ?? [])
  const places = new Map(sortRuns(runs, sort.value).map(({ id }, at) => [id, at]))
  return lines.toSorted((a, b) => (places.get(a.id) ?? 0) - (places.get(b.id) ?? 0))
}

interface Props {
  scene: Scene
  /** Whether the page shows several runs, even if only one of them has this metric. */
  isComparison: boolean
  /** Expands the chart. Null if it is expanded. */
  showAll: (() => void) | null
}

export function Legend({ scene, isComparison, showAll }: Props): JSX.Element | null {
  const [width, setWidth] = useState(0)
  const lines = scene.lines.filter(({ id }) => id !== RANK_LINE)
  const isOverlay = scene.metrics.length > 1
  const runs = [...new Map(lines.map((line) => [line.id, line])).values()]
  const namesRuns = isComparison || lines.some(({ group }) => group !== null)
  if (lines.length === 0 || !(namesRuns || isOverlay)) return null
  const leader = isOverlay || runs.length <= VALUES_MAX ? undefined : leaderOf(runs, scene.metric)
  const hasValues = !isOverlay && runs.length <= VALUES_MAX
  const perRow = Math.ceil((runs.length + (isOverlay ? scene.metrics.length : 0)) / 2)
  const room = width / perRow - MARKS_PX - (hasValues ? VALUE_PX : 0)
  return (
    <TwoLines omitted={Math.max(0, runs.length - ENTRIES_MAX)} showAll={showAll} onWidth={setWidth}>
      {isOverlay && <MetricEntries metrics={scene.metrics} lines={lines} isOneRun={runs.length === 1} />}
      {namesRuns &&
        inListOrder(runs)
          .slice(0, ENTRIES_MAX)
          .map((line) => (
            <small
              key={line.id}
              role="listitem"
              class={line.isBaseline && 'baseline'}
              data-line={line.id}
              title={line.group === null ? nameOfRun(line.id) : line.name}
              {...highlighting(line.curves[0]?.run ?? '')}
            >
              {!(isOverlay && runs.length === 1) && (
                <Swatch line={isOverlay ? { ...line, dash: [] } : line} />
              )}
              <MiddleCut text={line.shortName ?? labelWithin(line.id, room, '600 11px', line.name)} />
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
              {hasValues && line.group === null && <LastOfRun line={line} />}
            </small>
          ))}
    </TwoLines>
  )
}

/** Counts the entries that the style sheet has no room for. */
function TwoLines(props: {
  omitted: number
  showAll: Props['showAll']
  onWidth: (width: number) => void
  children: ComponentChildren
}): JSX.Element {
  const list = useRef<HTMLDivElement>(null)
  const [hidden, setHidden] = useState(0)
  useEffect(() => {
    const box = list.current
    if (box === null) return undefined
    const observer = new ResizeObserver(() => {
      props.onWidth(box.parentElement?.clientWidth ?? 0)
      const { bottom } = box.getBoundingClientRect()
      setHidden([...box.children].filter((entry) => entry.getBoundingClientRect().top > bottom - 1).length)
    })
    observer.observe(box)
    return () => observer.disconnect()
  }, [props.children])
  const { omitted, showAll } = props
  return (
    <div class="legend-box">
      <div class="chart-legend" ref={list} role="list" aria-label="Legend">
        {props.children}
      </div>
      {showAll === null
        ? omitted > 0 && <small>{count(omitted)} more in the sidebar</small>
        : hidden + omitted > 0 && (
            <button type="button" class="quiet" title="Show the whole legend" onClick={showAll}>
              +{count(hidden + omitted)}
            </button>
          )}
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
