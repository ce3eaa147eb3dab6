/** Histograms over steps as a picture: steps from left to right, values from bottom to top. */
import { greatest, least } from '../../base/extremes.ts'
import type { ShownHistogram } from '../model/core-counts.ts'

/** Lines of the picture: about as many as a histogram has bins. */
const LINES = 72
/** Keeps a single outlier visible. */
const OPACITY_MIN = 0.08

export interface Reach {
  /** Steps. */
  from: number
  to: number
  /** Values. */
  low: number
  high: number
}

export function reachOf(all: readonly ShownHistogram[]): Reach {
  const [from, to] = [all[0]?.step ?? 0, all.at(-1)?.step ?? 0]
  const low = least(all.map(({ min }) => min ?? Infinity))
  const high = greatest(all.map(({ max }) => max ?? -Infinity))
  if (low > high) return { from, to, low: 0, high: 1 }
  // One value alone is in the middle.
  return low < high ? { from, to, low, high } : { from, to, low: low - 1, high: high + 1 }
}

/** Where its column begins and ends, as parts of the width: it reaches to the next step. */
export function columnOf(all: readonly ShownHistogram[], at: number): [from: number, to: number] {
  const [first, last] = [all[0]!.step, all.at(-1)!.step]
  // The last one is as wide as the others are on average.
  const width = last - first + ((last - first) / (all.length - 1) || 1)
  const next = all[at + 1]?.step ?? first + width
  return [(all[at]!.step - first) / width, (next - first) / width]
}

/** How many values of a histogram each line has: bins of all widths become the same lines. */
function linesOf({ e, first, counts, min, max }: ShownHistogram, { low, high }: Reach): Float64Array {
  const lines = new Float64Array(LINES)
  const lineAt = (value: number): number => ((value - low) / (high - low)) * LINES
  for (const [bin, count] of counts.entries()) {
    const from = lineAt(Math.max(min!, (first + bin) * 2 ** e))
    const to = Math.max(from + 1e-9, lineAt(Math.min(max!, (first + bin + 1) * 2 ** e)))
    for (let line = Math.floor(from); line < to; line++) {
      const part = (Math.min(to, line + 1) - Math.max(from, line)) / (to - from)
      lines[Math.min(LINES - 1, line)]! += count * part
    }
  }
  return lines
}

/** Draws in the canvas's CSS colour with the density as opacity, so it fades into any background. */
export function paintHeat(canvas: HTMLCanvasElement, all: readonly ShownHistogram[], reach: Reach): void {
  const width = (canvas.width = Math.max(1, canvas.clientWidth))
  canvas.height = LINES
  const context = canvas.getContext('2d')!
  context.fillStyle = getComputedStyle(canvas).color
  const columns = all.map((one) => linesOf(one, reach))
  const most = greatest(columns.map((lines) => greatest(lines)))
  for (const [at, lines] of columns.entries()) {
    const [from, to] = columnOf(all, at)
    const begin = Math.floor(from * width)
    for (const [line, count] of lines.entries()) {
      if (count === 0) continue
      // The root shows the tails, which are what people look for.
      context.globalAlpha = Math.max(OPACITY_MIN, Math.sqrt(count / most))
      context.fillRect(begin, LINES - 1 - line, Math.max(1, Math.floor(to * width) - begin), 1)
    }
  }
}

/** The bins of one histogram as the outline of its bars, in a box of 1 by 1. */
export function outlineOf({ counts }: ShownHistogram): string {
  const most = greatest(counts)
  const bars = counts.map((count, at) => `V${1 - count / most}H${(at + 1) / counts.length}`)
  return `M0 1${bars.join('')}V1Z`
}
