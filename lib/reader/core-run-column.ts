/** Marks tables with their run, so that those of several runs can be joined. Pure. */
import { RankzeroError } from '../base/errors.ts'
import type { Table } from '../query/tables/core-table.ts'

/** @throws RankzeroError `USAGE` if `by`, the mesh dimension that names another column, is also `run`. */
export function* withRunColumn(run: string, tables: Iterable<Table>, by?: string): Generator<Table> {
  if (by === 'run') {
    const why = "cannot split the rows of several runs by 'run', which is the column of the run ID"
    throw new RankzeroError('USAGE', why, 'call rows() on each run instead')
  }
  for (const { length, columns } of tables) {
    const data = new Int32Array(length)
    yield { length, columns: [{ name: 'run', type: 'dict', data, values: [run] }, ...columns] }
  }
}
