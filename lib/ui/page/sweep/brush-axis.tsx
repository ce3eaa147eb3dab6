/** One axis of the parallel coordinates. Dragging along it, or its two sliders, selects a range. */
import type { JSX, TargetedPointerEvent } from 'preact'
import { useRef, useState } from 'preact/hooks'
import { brushAt, rangeOf, type Brush, type Range } from '../../model/core-brush.ts'
import { shortText, spacedTicks } from '../../model/core-sweep-scale.ts'
import type { Dimension } from '../../model/core-sweep.ts'
import { CHAR_PX, clipped } from './parts.tsx'

/** Sizes in pixels. A shorter drag than `DRAG_MIN` is a click, which clears the range. */
const [TOP, LENGTH, HALF, DRAG_MIN] = [48, 250, 9, 4]
export const HEIGHT = TOP + LENGTH + 16
const MOVES: Record<string, number> = {
  ArrowUp: 1,
  ArrowRight: 1,
  ArrowDown: -1,
  ArrowLeft: -1,
  PageUp: 10,
  PageDown: -10,
  End: Infinity,
  Home: -Infinity,
}

export const yOf = (at: number): number => TOP + (1 - at) * LENGTH

interface Props {
  dimension: Dimension
  x: number
  /** The distance to the next axis (px). */
  room: number
  /** The target's labels are on the right, clear of the lines. */
  isTarget: boolean
  brush: Brush | undefined
  onBrush: (brush: Brush | undefined) => void
}

export function BrushAxis({ dimension, x, room, isTarget, brush, onBrush }: Props): JSX.Element {
  const { name, scale } = dimension
  const anchor = useRef<number | null>(null)
  // A brush shrinks to the categories that it holds, but not while it is dragged.
  const [dragged, setDragged] = useState<Range>()
  const range = dragged ?? (brush && rangeOf(scale, brush))
  const select = (next: Range | undefined): void => onBrush(next && brushAt(dimension, next))
  const positionOf = (event: TargetedPointerEvent<SVGRectElement>): number => {
    const { top } = event.currentTarget.ownerSVGElement!.getBoundingClientRect()
    return Math.min(1, Math.max(0, 1 - (event.clientY - top - TOP) / LENGTH))
  }
  const drag = (event: TargetedPointerEvent<SVGRectElement>): void => {
    if (anchor.current === null) return
    const [from, to] = [anchor.current, positionOf(event)]
    const isClick = Math.abs(to - from) * LENGTH < DRAG_MIN
    const next: Range | undefined = isClick ? undefined : [Math.min(from, to), Math.max(from, to)]
    setDragged(next)
    select(next)
  }
  const release = (): void => {
    anchor.current = null
    setDragged(undefined)
  }
  return (
    <g class={range ? 'axis brushed' : 'axis'} transform={`translate(${x} 0)`}>
      <text class="title" y={14} text-anchor="middle">
        <title>{name}</title>
        {clipped(name, Math.min(room - 12, 170))}
      </text>
      {scale.kind === 'log' && (
        <text y={29} text-anchor="middle">
          log scale
        </text>
      )}
      <line class="spine" y1={yOf(1)} y2={yOf(0)} />
      {spacedTicks(scale.ticks, 16 / LENGTH).map(({ at, label }) => (
        <Tick key={at} y={yOf(at)} text={clipped(label, Math.min(room - 28, 80))} side={isTarget ? 1 : -1} />
      ))}
      {range && (
        <rect
          class="brush"
          x={-HALF}
          width={2 * HALF}
          y={yOf(range[1]) - 4}
          height={(range[1] - range[0]) * LENGTH + 8}
        />
      )}
      <rect
        class="track"
        x={-HALF - 3}
        width={2 * HALF + 6}
        y={TOP - 12}
        height={LENGTH + 24}
        onPointerDown={(event) => {
          event.currentTarget.setPointerCapture(event.pointerId)
          anchor.current = positionOf(event)
          drag(event)
        }}
        onPointerMove={drag}
        onLostPointerCapture={release}
      />
      <Handle {...{ dimension, range, select }} end={0} />
      <Handle {...{ dimension, range, select }} end={1} />
    </g>
  )
}

function Tick({ y, text, side }: { y: number; text: string; side: 1 | -1 }): JSX.Element {
  const width = text.length * CHAR_PX + 8
  const middle = side * (HALF + 1 + width / 2)
  return (
    <g class="tick" transform={`translate(0 ${y})`}>
      <line class="spine" x1={-3} x2={3} />
      <rect x={middle - width / 2} y={-7} width={width} height={14} rx={4} />
      <text x={middle} dy="0.35em" text-anchor="middle">
        {text}
      </text>
    </g>
  )
}

interface HandleProps {
  dimension: Dimension
  range: Range | undefined
  select: (range: Range | undefined) => void
  end: 0 | 1
}

/** A key moves one end of the range to the next position that a run has. */
function Handle({ dimension, range, select, end }: HandleProps): JSX.Element {
  const { name, values, scale } = dimension
  const stops = [...new Set(scale.positions)].sort((a, b) => a - b)
  const [low, high] = range ?? [0, 1]
  const within = end === 0 ? stops.findIndex((at) => at >= low) : stops.findLastIndex((at) => at <= high)
  const stop = within >= 0 ? within : end === 0 ? stops.length - 1 : 0
  const press = (event: KeyboardEvent): void => {
    const move = MOVES[event.key]
    if (move !== undefined) {
      const to = stops[Math.min(stops.length - 1, Math.max(0, stop + move))]!
      select(end === 0 ? [Math.min(to, high), high] : [low, Math.max(to, low)])
    } else if (event.key === 'Escape' && range) select(undefined)
    else return
    event.preventDefault()
    event.stopPropagation()
  }
  return (
    <rect
      class="handle"
      x={-HALF}
      width={2 * HALF}
      y={end === 0 ? yOf(low) + 3 : yOf(high) - 7}
      height={4}
      rx={2}
      tabindex={0}
      role="slider"
      aria-orientation="vertical"
      aria-label={`${end === 0 ? 'Lowest' : 'Highest'} ${name}`}
      aria-valuemin={0}
      aria-valuemax={stops.length - 1}
      aria-valuenow={stop}
      aria-valuetext={shortText(values[scale.positions.indexOf(stops[stop]!)])}
      onKeyDown={press}
    />
  )
}
