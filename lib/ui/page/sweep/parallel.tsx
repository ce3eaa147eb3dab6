/** Parallel coordinates: a line per run across the hyperparameters, ending at the target. */
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import type { Brush, Brushes } from '../../model/core-brush.ts'
import type { Sweep } from '../../model/core-sweep.ts'
import { formatValue } from '../../model/core-units.ts'
import { BrushAxis, HEIGHT, yOf } from './brush-axis.tsx'
import { openRun, RunTooltip, shadeOf, useWidth, type PlotProps } from './parts.tsx'

/** Room for the labels of the outer axes (px). */
const MARGIN = 96
/** More lines than this are drawn thinner. */
const FEW_LINES = 40
/** Lines through the same value are this far apart, within a bundle of at most this height (px). */
const [LINE_GAP, BUNDLE] = [2.5, 14]

/** The y of each run on an axis. Without the offsets, the best runs of a grid would hide all others. */
function fanned(positions: readonly number[]): number[] {
  const sizes = new Map<number, number>()
  const places = positions.map((at) => sizes.set(at, (sizes.get(at) ?? 0) + 1).get(at)!)
  return positions.map((at, run) => {
    const size = sizes.get(at)!
    return yOf(at) + (places[run]! - (size + 1) / 2) * Math.min(LINE_GAP, BUNDLE / size)
  })
}

interface Props extends PlotProps {
  brushes: Brushes
  onBrush: (column: string, brush: Brush | undefined) => void
}

export function Parallel({ sweep, params, selected, hovered, brushes, onBrush }: Props): JSX.Element {
  const [box, width] = useWidth()
  const [pointer, setPointer] = useState<{ x: number; y: number } | null>(null)
  const { runs, target } = sweep
  // The most important hyperparameter is next to the target, where its effect is easiest to see.
  const axes = [...params.toReversed(), target]
  const room = Math.max(0, width - 2 * MARGIN) / params.length
  const heights = axes.map((axis) =>
    axis === target ? axis.scale.positions.map(yOf) : fanned(axis.scale.positions),
  )
  const pathOf = (run: number): string =>
    heights
      .map((ys, at) => {
        const [x, y] = [MARGIN + at * room, ys[run]!]
        if (at === 0) return `M${x} ${y}`
        return `C${x - room * 0.6} ${heights[at - 1]![run]!} ${x - room * 0.4} ${y} ${x} ${y}`
      })
      .join('')
  const run = runs.findIndex(({ id }) => id === hovered.value)
  const point = (id: string, event: PointerEvent): void => {
    const { left, top } = box.current!.getBoundingClientRect()
    hovered.value = id
    setPointer(id === '' ? null : { x: event.clientX - left, y: event.clientY - top })
  }
  const lines = runs.map((one, at) => (
    <g key={one.id} data-run={one.id} class={selected[at] ? 'line' : 'line faded'}>
      <path
        d={pathOf(at)}
        class={Number.isFinite(target.values[at]) ? '' : 'nan'}
        style={{ color: shadeOf(sweep, at) }}
      />
      <path
        class="hit"
        d={pathOf(at)}
        onPointerEnter={(event) => point(one.id, event)}
        onPointerLeave={(event) => point('', event)}
        onClick={() => openRun(one)}
      />
    </g>
  ))
  return (
    <div class="sweep-plot" ref={box}>
      <svg width={width} height={HEIGHT} role="group" aria-label="Parallel coordinates">
        <g class={`lines ${runs.length > FEW_LINES ? 'many' : ''} ${run >= 0 ? 'muted' : ''}`}>
          {lines.reverse()}
        </g>
        {run >= 0 && <path class="highlight" d={pathOf(run)} style={{ color: shadeOf(sweep, run) }} />}
        {axes.map((dimension, at) => (
          <BrushAxis
            key={dimension.column}
            {...{ dimension, room }}
            x={MARGIN + at * room}
            isTarget={dimension === target}
            brush={brushes.get(dimension.column)}
            onBrush={(brush) => onBrush(dimension.column, brush)}
          />
        ))}
      </svg>
      {pointer !== null && run >= 0 && <RunTooltip {...{ sweep, params, run, width }} {...pointer} />}
    </div>
  )
}

/** The colour scale, from the worst finite value to the best. */
export function Legend({ sweep: { target, goal } }: { sweep: Sweep }): JSX.Element | null {
  const finite = target.values.filter(Number.isFinite)
  if (finite[0] === finite.at(-1)) return null
  return (
    <small class="sweep-legend">
      <span class="ellipsis">Ranked by {target.name}</span>
      {formatValue(finite.at(-1), target.name)}
      <i />
      {formatValue(finite[0], target.name)}
      {goal !== null && ' (best)'}
    </small>
  )
}
