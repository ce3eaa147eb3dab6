/** Rows and points of a ledger, one object at a time: tables.ts for who wants them so. */
import type { Ledger } from '../../ledger/index.ts'
import type { Point, Row } from '../../state/types.ts'
import { SPARSE } from '../core-rows.ts'
import { objectsOf } from './core-table.ts'
import type { TableOptions } from './plans.ts'
import { pointTables, rowTables } from './tables.ts'

export { audit } from '../status/audit.ts'

/** Merged rows, sorted by metric and step. */
export function* rows(ledger: Ledger, options: TableOptions = {}): Generator<Row> {
  for (const table of rowTables(ledger, options)) yield* objectsOf(table) as Iterable<never>
}

/** Every point of every life, sorted by metric, step, rank, attempt, seq. */
export function* points(ledger: Ledger, options: TableOptions = {}): Generator<Point> {
  for (const table of pointTables(ledger, options)) {
    yield* objectsOf(table, undefined, SPARSE) as Iterable<never>
  }
}
