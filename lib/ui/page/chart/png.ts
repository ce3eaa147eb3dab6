/** A chart as a picture for slides: the same size everywhere, opaque, with its title and full legend. */
import uPlot from 'uplot'
import { greatest } from '../../../base/extremes.ts'
import { metricOfAxis } from '../../model/core-axis.ts'
import { dataOf, drawnLines, optionsOf, type Scene } from '../plot.ts'
import { styleOf, type Line } from './lines.ts'
import { notesOf } from './scene.ts'

/** In CSS pixels. */
const [WIDTH, PLOT_HEIGHT, MARGIN, TITLE_HEIGHT, ROW_HEIGHT, SWATCH] = [1000, 440, 24, 56, 20, 24]
const INNER = WIDTH - 2 * MARGIN
const LEGEND_FONT = '12px system-ui'

export async function pngOf(scene: Scene): Promise<Blob> {
  const options = optionsOf(() => scene, INNER, PLOT_HEIGHT)
  const ready = new Promise((resolve) => {
    options.hooks!.ready = [resolve]
  })
  const plot = new uPlot(options, dataOf(scene), document.createElement('div'))
  await ready
  const canvas = document.createElement('canvas')
  const ctx = canvas.getContext('2d')!
  ctx.font = LEGEND_FONT
  const widest = greatest(drawnLines(scene).map((line) => ctx.measureText(labelOf(line, scene)).width))
  const columns = Math.max(2, Math.floor(INNER / (widest + SWATCH + MARGIN)))
  const legendTop = TITLE_HEIGHT + PLOT_HEIGHT + 2 * ROW_HEIGHT
  const height = legendTop + Math.ceil(drawnLines(scene).length / columns) * ROW_HEIGHT + MARGIN / 2
  canvas.width = Math.floor(WIDTH * uPlot.pxRatio)
  canvas.height = Math.floor(height * uPlot.pxRatio)
  ctx.scale(uPlot.pxRatio, uPlot.pxRatio)
  ctx.fillStyle = styleOf('--ground')
  ctx.fillRect(0, 0, WIDTH, height)
  ctx.drawImage(plot.ctx.canvas, MARGIN, TITLE_HEIGHT, INNER, PLOT_HEIGHT)
  plot.destroy()
  ctx.textBaseline = 'middle'
  ctx.fillStyle = styleOf('--text')
  ctx.font = '600 18px system-ui'
  ctx.fillText(scene.title, MARGIN, TITLE_HEIGHT / 2 - 4, INNER)
  ctx.font = LEGEND_FONT
  for (const [at, line] of drawnLines(scene).entries()) {
    const [left, top] = [((at % columns) * INNER) / columns, Math.floor(at / columns) * ROW_HEIGHT]
    paintEntry(ctx, line, labelOf(line, scene), MARGIN + left, legendTop + top, INNER / columns)
  }
  ctx.fillStyle = styleOf('--dim')
  const smoothing = scene.smoothing > 0 ? [`smoothing ${scene.smoothing}`] : []
  ctx.fillText([...smoothing, ...notesOf(scene)].join(' · '), MARGIN, TITLE_HEIGHT / 2 + 16, INNER)
  ctx.textAlign = 'center'
  ctx.fillText(metricOfAxis(scene.axis) ?? scene.axis, WIDTH / 2, TITLE_HEIGHT + PLOT_HEIGHT + 8, INNER)
  return new Promise((resolve) => {
    canvas.toBlob((blob) => resolve(blob!), 'image/png')
  })
}

export function labelOf({ name, metric, group, curves }: Line, { metrics }: Scene): string {
  const label = group === null ? name : `${name} (mean ± std, n = ${curves.length})`
  return metrics.length > 1 ? `${metric} · ${label}` : label
}

function paintEntry(
  ctx: CanvasRenderingContext2D,
  line: Line,
  label: string,
  left: number,
  top: number,
  width: number,
): void {
  ctx.strokeStyle = line.colour
  ctx.lineWidth = 2.5
  ctx.setLineDash(line.dash)
  ctx.beginPath()
  ctx.moveTo(left, top)
  ctx.lineTo(left + SWATCH, top)
  ctx.stroke()
  ctx.fillText(label, left + SWATCH + 6, top, width - SWATCH - 12)
}
