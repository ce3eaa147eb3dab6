/** Which point of which line the mouse or the arrow keys are on, and what the other lines have there. */
import { least } from '../../../base/extremes.ts'
import { type Hit, hitsOf, type Projection } from '../../model/core-pointer.ts'
import { nearestPlace, readingsAt, type ReadingOf } from '../../model/core-readings.ts'
import { hasExactSteps, placeOf } from '../curves.ts'
import type { Drawn } from '../drawing.ts'
import { drawnLines } from '../plot.ts'
import { ABANDONED_LINE, type Line } from './lines.ts'
import { topOf } from './paint.ts'

/** There are more buckets than pixels, so the mouse also reaches those within this distance (CSS pixels). */
const REACH_PX = 3
/** Where envelopes overlap other runs' lines, a line wins unless it is this much farther away. */
const ENVELOPE_PENALTY_PX = 12
const PAGE_POINTS = 50

/** It has `x` as well as `at`, because the points of a live run move when its buckets are merged. */
export interface Pointer {
  line: string
  at: number
  x: number
  /** The y value under the mouse; NaN on the marker of a non-finite value. */
  y?: number
}

export type Reading = ReadingOf<Line>

/** Whether the line's points are steps of one run, which the step panel can show. */
export const canInspect = ({ id, group, metric }: Line): boolean =>
  group === null && id !== ABANDONED_LINE && hasExactSteps(metric)

const pointerAt = ({ line, at }: Reading): Pointer => ({ line: line.key, at, x: line.xs[at]! })

/** A line is interrupted while its job was down. */
function isDrawnWithin({ xs, restarts }: Line, from: number, to: number): boolean {
  const at = placeOf(xs, to)
  const [before = NaN, after] = [xs[at], xs[at + 1]]
  return before <= to && (before >= from || (after !== undefined && !restarts.includes(after)))
}

/** @param left, top The mouse position, in CSS pixels from the corner of the plot area. */
export function pointerNear({ plot, scene }: Drawn, left: number, top: number): Pointer | null {
  const [from, x, to] = [-REACH_PX, 0, REACH_PX].map((by) => plot.posToVal(left + by, 'x'))
  const projection: Projection = {
    left: (one) => plot.valToPos(one, 'x'),
    top: (value) => topOf(plot, value),
    height: plot.over.clientHeight,
  }
  let best: (Reading & Hit) | null = null
  // The end of a short run may be the nearest point, but it is at another x.
  const reaching = drawnLines(scene).filter((line) => isDrawnWithin(line, from!, to!))
  for (const line of reaching.length > 0 ? reaching : drawnLines(scene)) {
    const { xs, group, curves } = line
    if (xs.length === 0) continue
    const nearest = xs[nearestPlace(xs, x!)]!
    const last = placeOf(xs, Math.max(to!, nearest))
    let first = last
    while (xs[first - 1]! >= Math.min(from!, nearest)) first--
    const odd = group === null ? curves[0]?.columns.odd : undefined
    const hits = hitsOf(line, [first, last], projection, [left, top], odd)
    const distance = least(hits.map((hit) => hit.distance + (hit.part === 'band' ? ENVELOPE_PENALTY_PX : 0)))
    if (hits[0] && (best === null || distance < best.distance)) best = { ...hits[0], line, distance }
  }
  return best && { ...pointerAt(best), y: best.part === 'odd' ? NaN : plot.posToVal(top, 'y') }
}

export function readingOf(lines: readonly Line[], pointer: Pointer | null): Reading | null {
  const line = lines.find(({ key, xs }) => key === pointer?.line && xs.length > 0)
  if (line === undefined || pointer === null) return null
  return { line, at: line.xs[pointer.at] === pointer.x ? pointer.at : nearestPlace(line.xs, pointer.x) }
}

/** Where a key moves the pointer; undefined if it is no key for that. */
export function pointerAfter(
  key: string,
  scene: Drawn['scene'],
  pointer: Pointer | null,
): Pointer | undefined {
  const [lines, { axis }] = [drawnLines(scene), scene]
  const drawn = lines.filter(({ xs }) => xs.length > 0)
  if (drawn.length === 0) return undefined
  const longest = drawn.reduce((most, line) => (line.xs.at(-1)! > most.xs.at(-1)! ? line : most))
  const near = readingOf(lines, pointer) ?? { line: longest, at: longest.xs.length - 1 }
  const along = { ArrowLeft: -1, ArrowRight: 1, PageUp: -PAGE_POINTS, PageDown: PAGE_POINTS }[key]
  const by = along ?? { Home: -Infinity, End: Infinity }[key]
  if (by !== undefined)
    return pointerAt({ ...near, at: Math.max(0, Math.min(near.line.xs.length - 1, near.at + by)) })
  const across = { ArrowUp: -1, ArrowDown: 1 }[key]
  if (across === undefined || drawn.length === 1) return undefined
  const readings = readingsAt(lines, near, axis)
  return pointerAt(readings[readings.indexOf(near) + across] ?? near)
}
