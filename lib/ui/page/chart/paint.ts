/** Paints lines, bands and markers inside uPlot's axes. Each line has its own x values. */
import type uPlot from 'uplot'
import { nonFiniteStarts } from '../../model/core-pointer.ts'
import { exitsOf } from '../../model/core-scale.ts'
import { RANK_LINE, styleOf, type Line } from './lines.ts'

/** Points get markers if they are at least this far apart on average (CSS pixels). */
const SPARSE_PX = 14
const MARK_PX = 4
const BASELINE_PX = 3
/** Beyond this many lines, everything is drawn thinner and lighter. */
const CROWD = 20

type Point = readonly [left: number, top: number]

/** The drawable points of a line between its restarts, in CSS pixels from the corner of the plot area. */
export function piecesOf(plot: uPlot, { xs, restarts }: Line, ys: Float64Array): Point[][] {
  const pieces: Point[][] = [[]]
  for (const [at, x] of xs.entries()) {
    if (restarts.includes(x)) pieces.push([])
    const top = topOf(plot, ys[at]!)
    if (!Number.isNaN(top)) pieces.at(-1)!.push([plot.valToPos(x, 'x'), top])
  }
  return pieces
}

/** NaN for a value that has no position: one that is not finite, or not positive on a log scale. */
export function topOf(plot: uPlot, value: number): number {
  const top = plot.valToPos(value, 'y')
  // Canvas and SVG drop a path with huge coordinates, such as a spike far beyond a fixed y range.
  return Number.isFinite(top) ? Math.max(-1e6, Math.min(1e6, top)) : NaN
}

/** @param listed Newest first. Each line is painted over those after it, a rank or baseline over all. */
export function paint(plot: uPlot, listed: readonly Line[], ratio: number): void {
  const isOnTop = ({ id, isBaseline }: Line): number => Number(id === RANK_LINE || isBaseline === true)
  const lines = listed.toReversed().sort((a, b) => isOnTop(a) - isOnTop(b))
  const { ctx, bbox } = plot
  const [width, height] = [bbox.width / ratio, bbox.height / ratio]
  const isCrowded = lines.length > CROWD
  ctx.save()
  ctx.translate(bbox.left, bbox.top)
  ctx.scale(ratio, ratio)
  ctx.save()
  ctx.beginPath()
  ctx.rect(-1, -1, width + 2, height + 2)
  ctx.clip()
  ctx.lineJoin = 'bevel'
  // The raw values of several noisy runs would merge into one area.
  const faint = lines.length > 3 && lines.some(({ raw }) => raw !== null) ? 0.25 : isCrowded ? 0.5 : 1
  for (const line of lines) {
    ctx.strokeStyle = ctx.fillStyle = line.colour
    if (line.band !== null) paintBand(plot, line, (lines.length > 2 ? 0.12 : 0.16) * faint, isCrowded)
    if (line.raw !== null) stroke(ctx, piecesOf(plot, line, line.raw), 1, 0.3 * faint)
  }
  const paths = lines.map((line) => ({ line, pieces: piecesOf(plot, line, line.ys) }))
  for (const { line, pieces } of paths) {
    if (line.isBaseline === true) {
      ctx.strokeStyle = styleOf('--ground')
      stroke(ctx, pieces, BASELINE_PX + 2, 0.9)
    }
    ctx.strokeStyle = line.colour
    const thickness = line.isBaseline === true ? BASELINE_PX : isCrowded ? 1 : 1.5
    stroke(ctx, pieces, thickness, isCrowded && line.isBaseline !== true ? 0.8 : 1, line.dash)
  }
  // Markers on the edge of the plot area stay whole.
  ctx.restore()
  const isInside = ([left, top]: Point): boolean =>
    left > -1 && left < width + 1 && top > -1 && top < height + 1
  for (const { line, pieces } of paths) {
    const points = pieces.flat()
    if (points.length * SPARSE_PX > width || (isCrowded && points.length > 1)) continue
    ctx.fillStyle = line.colour
    paintMarkers(ctx, points.filter(isInside), points.length === 1 ? MARK_PX - 0.5 : 2.2)
  }
  for (const line of lines) paintExits(plot, line, width, height)
  paintMarks(plot, lines, width, height)
  paintNonFinite(plot, lines, width, height)
  ctx.restore()
}

function trace(ctx: CanvasRenderingContext2D, pieces: readonly Point[][]): void {
  ctx.beginPath()
  for (const points of pieces) {
    if (points.length > 0) ctx.moveTo(...points[0]!)
    for (const [left, top] of points) ctx.lineTo(left, top)
  }
}

function stroke(
  ctx: CanvasRenderingContext2D,
  pieces: readonly Point[][],
  width: number,
  alpha: number,
  dash: readonly number[] = [],
): void {
  ctx.lineWidth = width
  ctx.globalAlpha = alpha
  ctx.setLineDash(dash)
  trace(ctx, pieces)
  ctx.stroke()
}

function paintBand(plot: uPlot, line: Line, alpha: number, isCrowded: boolean): void {
  const { ctx } = plot
  const { low, high } = line.band!
  // On a log scale, a band that reaches zero ends at the bottom of the plot.
  const floors = low.map((one, at) =>
    Number.isNaN(topOf(plot, one)) && high[at]! > 0 ? plot.scales['y']!.min! : one,
  )
  const lower = piecesOf(plot, line, floors)
  const outlines = piecesOf(plot, line, high).map((upper, at) => upper.concat(lower[at]!.toReversed()))
  // Among many runs, the fill of one is too faint to see, and it is the slowest part to paint.
  if (!isCrowded || line.group !== null) {
    ctx.globalAlpha = line.group === null ? alpha : 0.16
    trace(ctx, outlines)
    ctx.fill()
  }
  // A spike is one bucket wide, so the fill alone would be invisible.
  stroke(ctx, outlines, 1, line.group !== null && line.xs.length > 1 ? 0.16 : 3 * alpha)
}

function paintMarkers(ctx: CanvasRenderingContext2D, points: readonly Point[], radius: number): void {
  ctx.beginPath()
  for (const [left, top] of points) {
    ctx.moveTo(left + radius, top)
    ctx.arc(left, top, radius, 0, 2 * Math.PI)
  }
  ctx.fill()
}

/** An arrow at the edge where a line or its band leaves the y range. */
function paintExits(plot: uPlot, line: Line, width: number, foot: number): void {
  const { ctx } = plot
  ctx.fillStyle = line.colour
  ctx.globalAlpha = 1
  const { min = -Infinity, max = Infinity } = plot.scales['y'] ?? {}
  const edges = [
    [0, -1, line.band?.high ?? line.ys],
    [foot, 1, line.band?.low ?? line.ys],
  ] as const
  for (const [edge, outwards, values] of edges) {
    if (!values.some((value) => value < min || value > max)) continue
    const lefts = exitsOf(piecesOf(plot, line, values).flat(), edge, outwards)
    const arrows = lefts.filter((left) => left > -1 && left < width + 1)
    const tip = edge + 1.6 * MARK_PX * outwards
    trace(
      ctx,
      arrows.map((left) => [
        [left - MARK_PX, edge],
        [left + MARK_PX, edge],
        [left, tip],
      ]),
    )
    ctx.fill()
  }
}

/** A flag at the top for each restart and rewind. A single run has room to name them. */
function paintMarks(plot: uPlot, lines: readonly Line[], width: number, foot: number): void {
  const { ctx } = plot
  const isOneRun = new Set(lines.map(({ curves }) => curves[0]!.run)).size === 1
  const painted = new Set<string>()
  let labelEnd = -Infinity
  ctx.font = '10px system-ui'
  ctx.textAlign = 'left'
  ctx.textBaseline = 'top'
  for (const { id, colour, marks } of lines) {
    for (const { x, kind } of marks.toSorted((a, b) => a.x - b.x || a.kind.localeCompare(b.kind))) {
      const left = Math.floor(plot.valToPos(x, 'x')) + 0.5
      if (left < 0 || left > width + 1 || painted.has(`${id} ${left}`)) continue
      painted.add(`${id} ${left}`)
      ctx.strokeStyle = ctx.fillStyle = isOneRun ? styleOf('--dim') : colour
      if (lines.length <= CROWD)
        stroke(
          ctx,
          [
            [
              [left, 0],
              [left, foot],
            ],
          ],
          1,
          0.7,
          [2, 3],
        )
      ctx.globalAlpha = 1
      trace(ctx, [
        [
          [left - MARK_PX, -MARK_PX],
          [left + MARK_PX, -MARK_PX],
          [left, MARK_PX / 2],
        ],
      ])
      ctx.fill()
      const end = left + MARK_PX + ctx.measureText(kind).width
      if (!isOneRun || left < labelEnd || end > width) continue
      ctx.fillText(kind, left + MARK_PX, 2)
      labelEnd = end
    }
  }
}

/** Marks each stretch of NaN or infinite values on the x axis, so that it is not mistaken for a gap. */
function paintNonFinite(plot: uPlot, lines: readonly Line[], width: number, foot: number): void {
  const { ctx } = plot
  ctx.fillStyle = styleOf('--bad')
  ctx.beginPath()
  for (const { xs, columns } of lines.flatMap(({ curves }) => curves)) {
    const leftOf = (at: number): number => plot.valToPos(xs[at] ?? NaN, 'x')
    const isShown = (at: number): boolean => leftOf(at) > -1 && leftOf(at) < width + 1
    for (const left of nonFiniteStarts(columns, isShown).map(leftOf)) {
      ctx.moveTo(left - MARK_PX, foot)
      ctx.lineTo(left + MARK_PX, foot)
      ctx.lineTo(left, foot - 1.6 * MARK_PX)
    }
  }
  ctx.fill()
}
