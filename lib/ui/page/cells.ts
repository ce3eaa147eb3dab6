/** How a map of ranks becomes a picture. */
import type { RankMap } from '../model/core-frame.ts'
import { highestRow, type MapLine } from '../model/core-rank-lines.ts'
import type { Basis } from '../model/core-rank-map.ts'

/** Cividis, from low to high: the same order of lightness for everybody. */
const COLOURS = [
  [0, 32, 77],
  [49, 68, 107],
  [102, 104, 112],
  [149, 143, 120],
  [203, 186, 105],
  [255, 234, 70],
] as const

export function colourOf(part: number): [number, number, number] {
  const at = Math.min(1, Math.max(0, part)) * (COLOURS.length - 1)
  const [from, to] = [COLOURS[Math.floor(at)]!, COLOURS[Math.min(COLOURS.length - 1, Math.floor(at) + 1)]!]
  const mix = (i: 0 | 1 | 2): number => from[i] + (to[i] - from[i]) * (at % 1)
  return [mix(0), mix(1), mix(2)]
}

/** The rows of a map, by descending mean. */
export function highestFirst({ ranks, steps: { length }, cells }: RankMap): number[] {
  const rows = ranks.map((_, row) => row)
  const means = rows.map((row) => {
    const known = cells.subarray(row * length, (row + 1) * length).filter((one) => !Number.isNaN(one))
    return known.reduce((sum, one) => sum + one, 0) / (known.length || 1)
  })
  return rows.sort((a, b) => means[b]! - means[a]!)
}

/** What the darkest and the lightest colour stand for. What is usual stays dark, however quiet a run is. */
export function rangeOf({ cells }: RankMap, basis: Basis): [low: number, high: number] {
  const known = cells.filter((one) => !Number.isNaN(one)).sort()
  const at = (part: number): number => known[Math.floor(part * (known.length - 1))] ?? 0
  if (basis === 'ratio') return [0.8, Math.max(1.5, at(0.995))]
  return basis === 'late' ? [0, Math.max(5, at(0.995))] : [at(0.01), at(0.99)]
}

/** One pixel per line and column. */
export function paint(
  canvas: HTMLCanvasElement,
  map: RankMap,
  lines: readonly MapLine[],
  [low, high]: [number, number],
): void {
  const columns = map.steps.length
  canvas.width = columns
  canvas.height = lines.length
  const image = new ImageData(columns, lines.length)
  for (const [line, { rows }] of lines.entries()) {
    for (let at = 0; at < columns; at++) {
      const value = map.cells[highestRow(map, rows, at) * columns + at]!
      if (Number.isNaN(value)) continue
      image.data.set([...colourOf((value - low) / (high - low || 1)), 255], 4 * (line * columns + at))
    }
  }
  canvas.getContext('2d')!.putImageData(image, 0, 0)
}
