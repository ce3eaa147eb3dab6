/** The data of a chart as CSV: rows as in `rankzero export`, or summaries whose columns say so. */
import { csvLine } from '../../../record/csv.ts'
import { metricOfAxis } from '../../model/core-axis.ts'
import type { Field } from '../../model/core-series.ts'
import { hasExactSteps } from '../curves.ts'
import type { Scene } from '../plot.ts'
import { nameOfRun } from '../run-name.tsx'
import { RANK_LINE } from './lines.ts'

const SUMMARY: Readonly<Record<string, Field>> = {
  firstStep: 'step',
  lastStep: 'lastStep',
  rows: 'rows',
  meanOfSteps: 'value',
  minOfSteps: 'low',
  maxOfSteps: 'high',
  valueAtLastStep: 'last',
}

export const isExact = ({ lines }: Scene): boolean =>
  lines.every(({ curves }) => curves.every(({ columns }) => columns.rows.every((rows) => rows === 1)))

/** A group contributes the rows of its runs, so that any statistic can be computed from the file. */
export function csvOf(scene: Scene): string {
  const { metrics, axis, lines } = scene
  const row = { [metrics.every(hasExactSteps) ? 'step' : 'approximateStep']: 'step', value: 'last' } as const
  const columnsOf = isExact(scene) ? row : SUMMARY
  const fields = Object.values(columnsOf)
  const isGrouped = lines.some(({ group }) => group !== null)
  const xName = metricOfAxis(axis)
  const isRough = lines.some(({ curves }) => curves.some(({ approximate }) => (approximate?.size ?? 0) > 0))
  const xHead =
    axis === 'step' ? [] : xName === null ? ['seconds'] : [isRough ? 'approximateX' : 'x', 'stepMetric']
  const rows = lines.flatMap(({ id, name, metric, curves }) =>
    curves.flatMap(({ run, xs, columns }) => {
      const lead = [run, id === RANK_LINE ? name : nameOfRun(run), ...(isGrouped ? [name] : []), metric]
      return Array.from(xs, (x, at) =>
        csvLine([
          ...lead,
          ...fields.map((field) => columns[field][at]),
          ...[x, xName].slice(0, xHead.length),
        ]),
      )
    }),
  )
  const head = ['run', 'name', ...(isGrouped ? ['group'] : []), 'metric', ...Object.keys(columnsOf), ...xHead]
  return csvLine(head) + rows.join('')
}
