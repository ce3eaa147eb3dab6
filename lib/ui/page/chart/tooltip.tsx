/** The values at the pointer: those of one step, or the summary of a step range, labeled as such. */
import type { JSX } from 'preact'
import { useLayoutEffect, useRef } from 'preact/hooks'
import { axisText, isDeclared, metricOfAxis, numberText } from '../../model/core-axis.ts'
import { positionColumns, readingsAt, stepsOf, xOf } from '../../model/core-readings.ts'
import { readoutAt } from '../../model/core-readout.ts'
import { distinctFormat, timeLabels } from '../../model/core-units.ts'
import { hasExactSteps } from '../curves.ts'
import type { Drawn } from '../drawing.ts'
import { drawnLines, type Scene } from '../plot.ts'
import { labelWithin } from '../run-name.tsx'
import { count, formatDuration, formatValue } from '../words.ts'
import type { Line } from './lines.ts'
import { canInspect, type Reading } from './pointer.ts'
import { Swatch } from './swatch.tsx'

/** Of more lines, the tooltip lists the nearest one and its neighbors by value. */
const ROWS_MAX = 12
/** From the pointer and from the edges of the window (CSS pixels). */
const GAP_PX = 14
const SMALL_PLOT_PX = 300

const stepText = (reading: Reading): string => [...new Set(stepsOf(reading))].map(count).join('–')
/** Null unless the line is one run on the axis of a metric. */
const xTextOf = (reading: Reading): string | null =>
  axisText(reading.line.curves[0]?.axis, ...stepsOf(reading))
/** On the axis of a metric or of the time. */
const positionOf = (reading: Reading, axis: string): string =>
  axis === 'time' ? timeText(xOf(reading)) : (xTextOf(reading) ?? numberText(xOf(reading)))
const timeText = (seconds: number): string => timeLabels([seconds])[0] || formatDuration(1000 * seconds)
const isRange = ({ line: { group, curves, firstSteps, lastSteps }, at }: Reading): boolean =>
  group === null ? curves[0]!.columns.rows[at]! > 1 : lastSteps[at]! > firstSteps[at]!

/** The optional columns of the table, and the format of its values. */
interface Layout {
  format: (value: number, metric: string) => string
  /** In a chart of several metrics. */
  hasMetric: boolean
  hasName: boolean
  hasRange: boolean
  hasSmooth: boolean
  hasSteps: boolean
  /** The chart's axis, if it is not the step and some values are from another x than the heading's. */
  axis: string | null
}

export function Tooltip({ drawn, near }: { drawn: Drawn; near: Reading }): JSX.Element {
  const box = useRef<HTMLDivElement>(null)
  const { plot, scene } = drawn
  const x = near.line.xs[near.at]!
  useLayoutEffect(() => {
    const move = (): void => place(box.current!, plot.over.getBoundingClientRect(), plot.valToPos(x, 'x'))
    move()
    addEventListener('scroll', move, true)
    return () => removeEventListener('scroll', move, true)
  })
  const all = readingsAt(drawnLines(scene), near, scene.axis)
  const first = Math.max(0, Math.min(all.indexOf(near) - ROWS_MAX / 2, all.length - ROWS_MAX))
  const shown = all.slice(first, first + ROWS_MAX)
  const below = all.length - first - shown.length
  const isGrouped = near.line.group !== null
  const { hasSteps, hasX } = positionColumns(shown, near, scene.axis)
  const layout: Layout = {
    axis: hasX ? scene.axis : null,
    format: distinctFormat([shown.map(valueOf), shown.map(drawnValueOf)], scene.y, scene.metric),
    hasMetric: scene.metrics.length > 1,
    hasName: scene.metrics.length === 1 || scene.lines.some(({ id }) => id !== near.line.id),
    hasRange: !isGrouped && shown.some(isRange),
    hasSmooth: !isGrouped && near.line.raw !== null,
    hasSteps,
  }
  return (
    <div ref={box} class="tooltip" role="tooltip">
      <Heading near={near} scene={scene} />
      <table>
        <Head layout={layout} isGrouped={isGrouped} isSmooth={near.line.raw !== null} />
        <tbody>
          {shown.map((one) => (
            <Row key={one.line.key} reading={one} isNear={one === near && all.length > 1} layout={layout} />
          ))}
        </tbody>
      </table>
      {isGrouped && nameIn(near.line) !== near.line.name && <p class="tooltip-group">{near.line.name}</p>}
      <Ranks reading={near} />
      {near.line.marks.map(
        ({ at, text }) =>
          at === near.at && (
            <p key={text} class="tooltip-mark">
              {text}
            </p>
          ),
      )}
      {all.length > shown.length && (
        <p class="tooltip-more">{`Not listed: ${first} higher, ${below} lower`}</p>
      )}
      {canInspect(near.line) && <p class="tooltip-hint">Click for the ranks and logs of this step</p>}
    </div>
  )
}

/** Below a small plot, which it would cover; otherwise beside the pointer. Always inside the window. */
function place(box: HTMLElement, area: DOMRect, left: number): void {
  const { offsetWidth: width, offsetHeight: height, style } = box
  const [x, below] = [area.left + left, area.bottom + 2 * GAP_PX]
  const isBelow = area.height < SMALL_PLOT_PX && below + height <= innerHeight
  const beside = x + width + 2 * GAP_PX <= innerWidth ? x + GAP_PX : x - GAP_PX - width
  const within = (start: number, room: number): string =>
    `${Math.max(GAP_PX / 2, Math.min(start, room - GAP_PX / 2))}px`
  style.left = within(isBelow ? x - width / 2 : beside, innerWidth - width)
  style.top = within(isBelow ? below : area.top, innerHeight - height)
}

function Heading({ near, scene: { axis } }: { near: Reading; scene: Scene }): JSX.Element {
  const { line, at } = near
  const [x, by] = [line.xs[at]!, metricOfAxis(axis)]
  const hasSteps = !Number.isNaN(line.firstSteps[at])
  const isSummary = hasSteps
    ? isRange(near)
    : line.curves.some(({ columns }) => columns.rows.some((n) => n > 1))
  const declared = isDeclared(axis) ? xTextOf(near) : null
  if (declared !== null) {
    return (
      <p class="tooltip-head">
        <b class="tooltip-step">{`${isSummary ? 'Mean of ' : ''}${by} ${declared}`}</b>
        <span class="dim">{`${isSummary ? 'steps' : 'step'} ${stepText(near)}`}</span>
      </p>
    )
  }
  const steps = `${hasExactSteps(line.metric) ? '' : '≈ '}${stepText(near)}`
  const isRough = line.curves.some(({ approximate }) => (hasSteps ? approximate?.has(at) : approximate?.size))
  // Without a step, the x alone identifies the values, so it has all its digits.
  const short = by === null ? formatDuration(1000 * x) : formatValue(x, by)
  const value = hasSteps ? short : positionOf(near, axis)
  const xText = `${by ?? 'time'} ${isRough && !(hasSteps && isSummary) ? '≈ ' : ''}${value}`
  return (
    <p class="tooltip-head">
      <b class="tooltip-step">{hasSteps ? `${isSummary ? 'Mean of steps' : 'Step'} ${steps}` : xText}</b>
      {hasSteps && axis !== 'step' && <span class="dim">{isSummary ? `around ${xText}` : xText}</span>}
      {!hasSteps && isSummary && <span class="dim">means of step ranges</span>}
    </p>
  )
}

const valueOf = ({ line, at }: Reading): number =>
  line.group?.mean[at] ?? readoutAt(line.curves[0]!.columns, at).value

const drawnValueOf = ({ line, at }: Reading): number => line.ys[at] ?? NaN

function Head(props: { layout: Layout; isGrouped: boolean; isSmooth: boolean }): JSX.Element | null {
  const { layout, isGrouped, isSmooth } = props
  const { hasMetric, hasName, hasRange, hasSmooth, hasSteps, axis } = layout
  if (!(isGrouped || hasRange || hasSmooth || hasSteps || axis !== null)) return null
  const names = [
    !hasName ? 'Metric' : isGrouped ? 'Group' : 'Run',
    hasName && hasMetric && 'Metric',
    isGrouped || hasRange ? 'Mean' : 'Value',
    ...(isGrouped ? ['Std', 'n'] : hasRange ? ['Min', 'Max'] : []),
    isSmooth && 'Smoothed',
    hasSteps && 'Step',
    axis !== null && (metricOfAxis(axis) ?? 'Time'),
  ].filter((name) => name !== false)
  return (
    <thead>
      <tr>
        {names.map((name) => (
          <th key={name}>{name}</th>
        ))}
      </tr>
    </thead>
  )
}

function Row(props: { reading: Reading; isNear: boolean; layout: Layout }): JSX.Element {
  const { reading, isNear, layout } = props
  const { line, at } = reading
  const { group } = line
  const [first, last] = stepsOf(reading)
  const { low, high, odd } = line.curves[0]!.columns
  const cell = (kind: string, value: number | undefined): JSX.Element => (
    <td class={kind} data-value={value}>
      {value === undefined ? '' : layout.format(value, line.metric)}
    </td>
  )
  const id = { [group === null ? 'data-run' : 'data-group']: group === null ? line.id : line.name }
  return (
    <tr class={isNear ? 'near' : ''} {...id} data-metric={line.metric} data-first={first} data-last={last}>
      <th scope="row">
        <span>
          <Swatch line={line} />
          <span class="name">{layout.hasName ? nameIn(line) : line.metric}</span>
          {group === null && odd[at]! > 0 && <em>{`${count(odd[at]!)} NaN or Inf`}</em>}
        </span>
      </th>
      {layout.hasName && layout.hasMetric && (
        <td>
          <span class="name">{line.metric}</span>
        </td>
      )}
      {cell('value', valueOf(reading))}
      {layout.hasRange && cell('low', isRange(reading) ? low[at] : undefined)}
      {layout.hasRange && cell('high', isRange(reading) ? high[at] : undefined)}
      {group !== null && (
        <>
          <td class="std">{group.count[at]! > 1 ? `± ${formatValue(group.std[at], line.metric)}` : '–'}</td>
          <td class="n">
            {group.count[at]}
            {group.interpolated[at]! > 0 && <small>{` (${group.interpolated[at]} interpolated)`}</small>}
          </td>
        </>
      )}
      {line.raw !== null && cell('smooth', drawnValueOf(reading))}
      {layout.hasSteps && <td class="dim step">{stepText(reading)}</td>}
      {layout.axis !== null && <td class="dim x">{positionOf(reading, layout.axis)}</td>}
    </tr>
  )
}

/** The rank band at the pointer. Comparisons do not load it. */
function Ranks({ reading }: { reading: Reading }): JSX.Element | null {
  const { line, at } = reading
  const { min, max, minRank, maxRank, count: ranks, expected } = line.curves[0]!.columns
  if (line.group !== null || !(expected[at]! > 1)) return null
  const of = (value: number, rank: number): string =>
    formatValue(value, line.metric) + (rank < 0 ? '' : ` (rank ${rank})`)
  const notes = [
    max[at]! > min[at]! && `Ranks: ${of(min[at]!, minRank[at]!)} – ${of(max[at]!, maxRank[at]!)}`,
    ranks[at]! < expected[at]! &&
      `${isRange(reading) ? 'as few as ' : ''}${ranks[at]} of ${expected[at]} ranks`,
  ].filter(Boolean)
  return notes.length === 0 ? null : <p class="tooltip-ranks">{notes.join(' · ')}</p>
}

/** As in charts.css. A longer name wraps, since a cut could remove the part that differs. */
const NAME_PX = 280
const nameIn = ({ id, name, shortName }: Line): string =>
  shortName ?? labelWithin(id, NAME_PX, '600 12px', name)
