/** Adds the x of each row or point to tables: the value of its metric's declared axis. */
import { RankzeroError } from '../../base/errors.ts'
import type { Metric } from '../../state/model.ts'
import { lastAtMost } from '../core-ranges.ts'
import { Builder, cellsOf, type Cell, type Table } from './core-table.ts'
import type { History } from '../history.ts'

const FORM = { x: 'f64', stepMetric: 'dict' } as const

interface Axis {
  steps: number[]
  values: number[]
}

/** @throws RankzeroError `USAGE` if the column of the mesh dimension would have the name of an x column. */
export function checkXColumns(by: string | undefined): void {
  if (by === undefined || !Object.hasOwn(FORM, by)) return
  throw new RankzeroError(
    'USAGE',
    `cannot add the x columns, because the mesh dimension '${by}' has the name of one of them`,
    'read the x values in a separate query without that dimension',
  )
}

/**
 * @param tables Rows or points.
 * @param rowsOf Reads the merged rows of an axis, sorted by step.
 */
export function* withX(
  tables: Iterable<Table>,
  { metrics }: History,
  rowsOf: (axis: Metric) => Iterable<Table>,
): Generator<Table> {
  // Tables are sorted by metric, and neighbors usually share their axis, so only one is kept in memory.
  let loaded: { metric: Metric; axis: Axis } | null = null
  const axisOf = (metric: Metric | undefined): Axis => {
    if (metric === undefined) return { steps: [], values: [] }
    if (loaded?.metric !== metric) loaded = { metric, axis: collected(rowsOf(metric)) }
    return loaded.axis
  }
  for (const table of tables) {
    const [nameAt, roleAt, stepAt] = [cells(table, 'metric'), cells(table, 'role'), cells(table, 'step')]
    const added = new Builder(FORM, table.length, table.length)
    let [current, place, axis]: [Metric | undefined, number, Axis | null] = [undefined, -1, null]
    for (; added.length < table.length; added.length++) {
      const row = added.length
      const metric = metrics.get(nameAt(row) as string, roleAt(row) as string)
      if (metric !== current) {
        const name = metric === undefined ? null : metrics.stepMetricOf(metric)
        current = metric
        place = added.place('stepMetric', name)
        axis = name === null ? null : axisOf(metrics.get(name, metric!.role))
      }
      const step = stepAt(row) as number
      added.cells.x[row] = axis === null ? step : (axis.values[lastAtMost(axis.steps, step)] ?? NaN)
      added.cells.stepMetric[row] = place
    }
    yield { length: table.length, columns: [...table.columns, ...added.table().columns] }
  }
}

const cells = ({ columns }: Table, name: string): ((row: number) => Cell) =>
  cellsOf(
    columns.find((column) => column.name === name)!,
    (value) => value,
  )

export function collected(tables: Iterable<Table>): Axis {
  const axis: Axis = { steps: [], values: [] }
  for (const table of tables) {
    const [stepAt, valueAt] = [cells(table, 'step'), cells(table, 'value')]
    for (let row = 0; row < table.length; row++) {
      const value = valueAt(row) as number | null
      if (value === null) continue
      axis.steps.push(stepAt(row) as number)
      axis.values.push(Number.isFinite(value) ? value : NaN)
    }
  }
  return axis
}
