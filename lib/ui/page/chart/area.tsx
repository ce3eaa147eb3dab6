/** The plot of a chart, with what follows the mouse and the arrow keys: crosshair, markers and tooltip. */
import { type Signal, useComputed, useSignal } from '@preact/signals'
import type { JSX } from 'preact'
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks'
import type { Span } from '../../model/core-chart-options.ts'
import { edgeAt } from '../../model/core-pointer.ts'
import { readingsAt } from '../../model/core-readings.ts'
import { axisValueAt } from '../../model/core-readout.ts'
import { gapOf } from '../../model/core-step.ts'
import { stepsWithin } from '../curves.ts'
import { cursorOf, Drawing, type Drawn } from '../drawing.ts'
import { highlightedRun, pointedRun } from '../highlight.ts'
import { DRAG_MIN_PX, drawnLines, type Scene } from '../plot.ts'
import { inspect } from '../step/panel.tsx'
import { go, view } from '../store.ts'
import { type Line, RANK_LINE } from './lines.ts'
import { piecesOf, topOf } from './paint.ts'
import { canInspect, type Pointer, pointerAfter, pointerNear, type Reading, readingOf } from './pointer.ts'
import { Tooltip } from './tooltip.tsx'

/** Of more lines, only the nearest gets a marker at the pointer. */
const MARKED_MAX = 20
const DOUBLE_CLICK_MS = 220

function zoom({ axis, lines }: Scene, from: number, to: number): void {
  const curves = lines.flatMap((line) => line.curves)
  const steps = axis === 'step' ? [Math.round(from), Math.round(to)] : stepsWithin(curves, from, to)
  // Runs reach an x at different steps, so the steps only serve the charts on other axes.
  const short = (x: number): number => Number(x.toPrecision(12))
  const span: Span | null = axis === 'step' ? null : [axis, short(from), short(to)]
  if (steps !== null) go({ from: steps[0], to: steps[1], span })
}

function pointerUnder(drawing: Drawing | null, { clientX, clientY }: MouseEvent): Pointer | null {
  const drawn = drawing?.drawn.peek()
  if (!drawn) return null
  const { left, top } = drawn.plot.over.getBoundingClientRect()
  return pointerNear(drawn, clientX - left, clientY - top)
}

/** @param y As in `Pointer`; undefined for the keyboard. */
function inspectAt(box: HTMLElement | null, reading: Reading | null, y?: number): void {
  const curve = reading?.line.curves[0]
  if (reading === null || curve === undefined || !canInspect(reading.line)) return
  const [{ line, at }, { run, columns }] = [reading, curve]
  const value = y ?? (columns.odd[at] === 0 ? (columns.value[at] ?? NaN) : NaN)
  const edge = Number.isNaN(value) ? 'odd' : edgeAt(line, columns, at, value)
  const steps = [line.firstSteps[at] ?? 0, line.lastSteps[at] ?? 0] as const
  const rank = line.id === RANK_LINE ? view.peek().rank : null
  // An expanded chart would cover the panel.
  box?.closest('dialog')?.close()
  inspect({ run, metric: line.metric, steps, edge, rank, gap: gapOf(columns) })
}

/** Handlers that tell a click, which opens the step panel, from a drag and from a double click. */
function useClick(open: (event: MouseEvent) => () => void): Record<string, (event: MouseEvent) => void> {
  const state = useRef<{ left: number; timer?: ReturnType<typeof setTimeout> }>({ left: NaN }).current
  useEffect(() => () => clearTimeout(state.timer), [])
  return {
    onPointerDown: ({ clientX }) => {
      clearTimeout(state.timer)
      state.left = clientX
    },
    onPointerUp: (event) => {
      const isClick = event.button === 0 && Math.abs(event.clientX - state.left) < DRAG_MIN_PX
      if (isClick) state.timer = setTimeout(open(event), DOUBLE_CLICK_MS)
    },
    onDblClick: () => {
      clearTimeout(state.timer)
      go({ from: null, to: null })
    },
  }
}

export function PlotArea({ scene, isLoading }: { scene: Scene; isLoading: boolean }): JSX.Element {
  const box = useRef<HTMLDivElement>(null)
  const [drawing, setDrawing] = useState<Drawing | null>(null)
  const pointer = useSignal<Pointer | null>(null)
  const isUnderPointer = useComputed(() => pointer.value !== null).value
  const isByKey = useSignal(false)
  useLayoutEffect(() => {
    const its: Drawing = new Drawing(box.current!, {
      zoom: (from, to) => zoom(its.drawn.peek()!.scene, from, to),
    })
    setDrawing(its)
    return () => its.close()
  }, [])
  useLayoutEffect(() => drawing?.show(scene), [drawing, scene])
  const point = (next: Pointer | null): void => {
    if (next?.line === pointer.peek()?.line && next?.at === pointer.peek()?.at) return
    pointer.value = next
    pointedRun.value = readingOf(scene.lines, next)?.line.curves[0]?.run
    cursorOf(scene.axis).value = next?.x ?? null
  }
  useEffect(() => () => point(null), [scene.axis])
  const hover = (event: MouseEvent): void => {
    isByKey.value = false
    point(event.buttons === 0 ? pointerUnder(drawing, event) : null)
  }
  const clicks = useClick((event) => {
    const clicked = pointerUnder(drawing, event)
    return () => inspectAt(box.current, readingOf(scene.lines, clicked), clicked?.y)
  })
  const press = (event: KeyboardEvent): void => {
    if (event.key === 'Enter') return inspectAt(box.current, readingOf(scene.lines, pointer.peek()))
    const next = pointerAfter(event.key, scene, pointer.peek())
    if (next === undefined) return
    event.preventDefault()
    isByKey.value = true
    point(next)
  }
  const isEmpty = drawnLines(scene).every(({ xs }) => xs.length === 0)
  return (
    <div class="plot-area">
      <div
        ref={box}
        class="plot"
        role="img"
        tabIndex={0}
        aria-label={`chart of ${scene.title}`}
        onKeyDown={press}
        onMouseMove={hover}
        onMouseLeave={() => point(null)}
        onBlur={() => point(null)}
        {...clicks}
      />
      {isLoading && <p class={isEmpty ? 'plot-note' : 'plot-note partial'}>Loading…</p>}
      {!isLoading && isEmpty && <p class="plot-note">No values in this range</p>}
      {drawing !== null && <HighlightedRun drawing={drawing} isUnderPointer={isUnderPointer} />}
      {drawing !== null && <OpenStep drawing={drawing} />}
      <div aria-live={isByKey.value ? 'polite' : 'off'}>
        {drawing !== null && <Overlay drawing={drawing} pointer={pointer} />}
      </div>
    </div>
  )
}

function Overlay({
  drawing,
  pointer,
}: {
  drawing: Drawing
  pointer: Signal<Pointer | null>
}): JSX.Element | null {
  const drawn = drawing.drawn.value
  const x = drawn && cursorOf(drawn.scene.axis).value
  if (drawn === null || x === null || (drawn.scene.isLogX && x <= 0)) return null
  const { plot, scene } = drawn
  const near = readingOf(drawnLines(scene), pointer.value)
  const { left, top, width, height } = plot.over.style
  return (
    <>
      <svg class="plot-marks" style={{ left, top, width, height }} aria-hidden="true">
        <path class="crosshair" d={`M${Math.floor(plot.valToPos(x, 'x')) + 0.5} 0v${parseFloat(height)}`} />
        {near !== null && <Marks drawn={drawn} near={near} />}
      </svg>
      {near !== null && <Tooltip drawn={drawn} near={near} />}
    </>
  )
}

/** Marks the step that the step panel shows. */
function OpenStep({ drawing }: { drawing: Drawing }): JSX.Element | null {
  const [[run, , step = NaN] = [], drawn] = [view.value.point ?? undefined, drawing.drawn.value]
  const line = drawn?.scene.lines.find(({ id }) => id === run)
  const axis = line?.curves[0]?.axis
  const onAxis = axis
    ? axisValueAt(axis.parts, step, axis.exactX).x
    : line?.xs[line.lastSteps.findIndex((one) => one >= step)]
  const x = drawn?.scene.axis === 'step' ? step : onAxis
  if (drawn === null || line === undefined || x === undefined || !(x >= drawn.scene.x[0])) return null
  const { left, top, width, height } = drawn.plot.over.style
  return (
    <svg class="plot-marks" style={{ left, top, width, height }} aria-hidden="true">
      <path class="open-step" d={`M${drawn.plot.valToPos(x, 'x')} 0v${parseFloat(height)}`} />
    </svg>
  )
}

/** Redraws the lines of the run that the pointer is on, or of its group. A run list also dims the others. */
function HighlightedRun({
  drawing,
  isUnderPointer,
}: {
  drawing: Drawing
  isUnderPointer: boolean
}): JSX.Element | null {
  const [id, drawn] = [
    highlightedRun.value ?? (isUnderPointer ? undefined : pointedRun.value),
    drawing.drawn.value,
  ]
  const own = drawn?.scene.lines.filter(({ curves }) => curves.some(({ run }) => run === id)) ?? []
  if (drawn === null || own.length === 0 || own.length === drawn.scene.lines.length) return null
  const { left, top, width, height } = drawn.plot.over.style
  return (
    <svg class="plot-marks" data-highlighted={id} style={{ left, top, width, height }} aria-hidden="true">
      {id === highlightedRun.value && <rect class="veil" />}
      {own.map((line) => (
        <Highlight key={line.key} drawn={drawn} line={line} />
      ))}
    </svg>
  )
}

/** In SVG, so that moving the mouse never repaints the lines of 200 runs. */
function Highlight({ drawn, line }: { drawn: Drawn; line: Line }): JSX.Element {
  const path = useMemo(
    () =>
      piecesOf(drawn.plot, line, line.ys)
        .map((points) => (points.length > 0 ? `M${points.join(' ')}` : ''))
        .join(''),
    [drawn, line],
  )
  return (
    <>
      <path class="highlight halo" d={path} />
      <path class="highlight" d={path} stroke={line.colour} stroke-dasharray={line.dash.join(' ')} />
    </>
  )
}

function Marks({ drawn, near }: { drawn: Drawn; near: Reading }): JSX.Element {
  const { plot, scene } = drawn
  const { line } = near
  const marked = scene.lines.length > MARKED_MAX ? [near] : readingsAt(drawnLines(scene), near, scene.axis)
  return (
    <>
      {scene.lines.length > 1 && <Highlight drawn={drawn} line={line} />}
      {marked.map(({ line: { key, xs, ys, colour }, at }) => {
        const [cx, cy] = [plot.valToPos(xs[at]!, 'x'), topOf(plot, ys[at]!)]
        return (
          !Number.isNaN(cy) && (
            <circle key={key} cx={cx} cy={cy} r={key === line.key ? 4.5 : 3} fill={colour} />
          )
        )
      })}
    </>
  )
}
