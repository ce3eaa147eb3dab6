/** The drawn point nearest to the pointer, and the step behind it. Pure. */
import type { Columns } from './core-series.ts'
import { medianOf } from './core-step.ts'

export type Steps = readonly [from: number, to: number]

/** The parts of a line that are drawn, with one entry per x. */
export interface Shape {
  xs: Float64Array
  ys: Float64Array
  raw: Float64Array | null
  band: { low: Float64Array; high: Float64Array } | null
}

/** Converts to pixels from the top left corner of the plot area. A value that is not drawn gives NaN. */
export interface Projection {
  left: (x: number) => number
  top: (value: number) => number
  height: number
}

/** The column that a point is drawn from. `odd` is the marker of NaN and infinite values. */
export type Edge = 'low' | 'high' | 'min' | 'max' | 'odd'

export interface Hit {
  at: number
  part: 'line' | 'band' | 'odd'
  distance: number
}

/**
 * The distance in pixels from the pointer to each part of the points `first` to `last`, nearest first.
 *
 * @param odd The number of non-finite values of each point, which are marked on the x axis.
 */
export function hitsOf(
  { xs, ys, raw, band }: Shape,
  [first, last]: readonly [number, number],
  to: Projection,
  [left, top]: readonly [number, number],
  odd?: Float64Array,
): Hit[] {
  const hits: Hit[] = []
  for (let at = first; at <= last; at++) {
    const across = to.left(xs[at] ?? NaN) - left
    const add = (part: Hit['part'], a: number, b: number): void => {
      const gap = Math.max(0, Math.min(a, b) - top, top - Math.max(a, b))
      hits.push({ at, part, distance: Math.hypot(across, Number.isNaN(gap) ? to.height : gap) })
    }
    if ((odd?.[at] ?? 0) > 0) add('odd', to.height, to.height)
    for (const values of raw === null ? [ys] : [ys, raw]) {
      const own = values[at] ?? NaN
      // A peak is drawn as a vertical stroke, which reaches back to the nearer of its neighbors.
      const foot = medianOf([values[at - 1] ?? own, own, values[at + 1] ?? own])
      add('line', to.top(own), to.top(foot) || to.top(own))
    }
    if (band === null) continue
    const bottom = to.top(band.low[at] ?? NaN)
    add('band', Number.isNaN(bottom) ? to.height : bottom, to.top(band.high[at] ?? NaN))
  }
  return hits.sort((a, b) => a.distance - b.distance)
}

/** The shown points that get a marker: the first of each stretch of NaN or infinite values. */
export function nonFiniteStarts({ odd, rows, last }: Columns, isShown: (at: number) => boolean): number[] {
  const starts: number[] = []
  let isInStretch = false
  for (const [at, count] of odd.entries()) {
    const isOdd = count > 0 && isShown(at)
    if (isOdd && !isInStretch) starts.push(at)
    // A point can cover many rows, and its stretch may have ended among them.
    isInStretch = isOdd && (count >= (rows[at] ?? 0) || !Number.isFinite(last[at]))
  }
  return starts
}

/** The upper edge of a point's band if `value` is above the line between its neighbors, or else the lower. */
export function edgeAt({ ys, raw, band }: Shape, columns: Columns, at: number, value: number): Edge {
  const means = raw ?? ys
  const isBelow = value < medianOf([means[at - 1] ?? NaN, means[at + 1] ?? NaN])
  if (band?.high === columns.max && band.low === columns.min) return isBelow ? 'min' : 'max'
  return isBelow ? 'low' : 'high'
}

/** The first bucket that reaches the edge of all; -1 if none has a value. */
export function placeOfEdge(columns: Columns, edge: Edge): number {
  if (edge === 'odd') return columns.odd.findIndex((count) => count > 0)
  const sorted = columns[edge].filter(Number.isFinite).sort()
  return columns[edge].indexOf(sorted.at(edge === 'low' || edge === 'min' ? 0 : -1) ?? NaN)
}

/** Zooms into the bucket that `pick` selects, until it is one step or has no finer data. Null: none. */
export async function narrowed(
  read: (steps: Steps) => Promise<Columns | undefined>,
  steps: Steps,
  pick: (columns: Columns) => number,
): Promise<Steps | null> {
  const columns = await read(steps)
  const at = columns === undefined ? -1 : pick(columns)
  const [from, to] = [columns?.step[at], columns?.lastStep[at]]
  if (from === undefined || to === undefined) return null
  return from === to || to - from >= steps[1] - steps[0] ? [from, to] : narrowed(read, [from, to], pick)
}
