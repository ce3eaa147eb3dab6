/** A heatmap as a PNG and as CSV. */
import { csvLine } from '../../../record/csv.ts'
import type { Heatmap } from '../../model/core-heatmap.ts'
import type { Field } from '../../model/core-series.ts'
import { styleOf } from '../chart/lines.ts'
import { nameOfRun } from '../run-name.tsx'
import { hasExactSteps } from '../curves.ts'
import { paintPicture, type Picture } from './picture.ts'

/** In CSS pixels. */
const [WIDTH, MARGIN, TITLE_HEIGHT] = [1000, 24, 60]
const ROW: Readonly<Record<string, Field>> = { step: 'step', value: 'last' }
const SUMMARY: typeof ROW = {
  firstStep: 'step',
  lastStep: 'lastStep',
  minOfSteps: 'low',
  maxOfSteps: 'high',
  valueAtLastStep: 'last',
}

export function pngOf(picture: Picture, title: string, subtitle: string): Promise<Blob> {
  const height = TITLE_HEIGHT + picture.height + MARGIN / 2
  const canvas = new OffscreenCanvas(WIDTH * devicePixelRatio, height * devicePixelRatio)
  const ctx = canvas.getContext('2d')!
  ctx.scale(devicePixelRatio, devicePixelRatio)
  ctx.fillStyle = styleOf('--ground')
  ctx.fillRect(0, 0, WIDTH, height)
  ctx.fillStyle = styleOf('--text')
  ctx.font = '600 18px system-ui'
  ctx.fillText(title, MARGIN, 30, WIDTH - 2 * MARGIN)
  ctx.font = '12px system-ui'
  ctx.fillText(subtitle, MARGIN, 50, WIDTH - 2 * MARGIN)
  ctx.translate(MARGIN, TITLE_HEIGHT)
  paintPicture(ctx, picture, WIDTH - 2 * MARGIN)
  return canvas.convertToBlob()
}

/** The columns are named as in the CSV of a line chart. */
export function csvOf({ series }: Heatmap): string {
  const isExact = series.every(({ width, metric }) => width === 1 && hasExactSteps(metric))
  const columns = isExact ? ROW : SUMMARY
  const fields = Object.values(columns)
  const rows = series.flatMap((one) =>
    Array.from(one.columns.step, (_, at) =>
      csvLine([one.run, nameOfRun(one.run), one.metric, ...fields.map((field) => one.columns[field][at])]),
    ),
  )
  return csvLine(['run', 'name', 'metric', ...Object.keys(columns)]) + rows.join('')
}
