/** Rows and points of a ledger, one object at a time: tables.ts for who wants them so. */
import type { Ledger } from '../../ledger/index.ts'
import type { Point, Row } from '../../state/types.ts'
import { SPARSE } from '../core-rows.ts'
import { objectsOf } from './core-table.ts'
import type { TableOptions } from './plans.ts'
import { pointTables, rowTables } from './tables.ts'

export { audit } from '../status/audit.ts'

/** Merged rows, sorted by metric and step. Like those of the row stream, they have no `time`. */
export function* rows(ledger: Ledger, options: TableOptions = {}): Generator<Row> {
  for (const { length, columns } of rowTables(ledger, options)) {
    yield* objectsOf({ length, columns: columns.filter(({ name }) => name !== 'time') }) as Iterable<never>
  }
}

/** Every point of every life, sorted by metric, step, rank, attempt, seq. */
export function* points(ledger: Ledger, options: TableOptions = {}): Generator<Point> {
  for (const table of pointTables(ledger, options)) {
    yield* objectsOf(table, undefined, SPARSE) as Iterable<never>
  }
}
