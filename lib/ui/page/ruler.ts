/** Measures text without laying it out. */
import { greatest } from '../../base/extremes.ts'

let ruler: CanvasRenderingContext2D | undefined

/** The width in pixels of the widest label in a CSS font, or 0 without labels. */
export function widestOf(labels: readonly string[], font: string): number {
  const context = (ruler ??= document.createElement('canvas').getContext('2d')!)
  context.font = font
  return greatest(
    labels.map((label) => context.measureText(label).width),
    0,
  )
}
