/** The events of `follow()`. Types only. */
import type { Finding } from '../../record/diagnosis.ts'
import type { Row } from '../../record/row.ts'
import type { InNumbers } from '../tables/selection.ts'

/** Steps of one metric whose rows a rewind has removed. */
export interface RemovedRows {
  /** The role of the metric. */
  role: string
  /** Its name. */
  metric: string
  /** Ranges of steps, with both ends included. */
  ranges: [first: number, last: number][]
}

/** An event of `follow()`. See docs/guide/launcher-api.md. */
export type RunEvent = {
  /** Pass it to `follow()` to continue after this event. */
  cursor: string
} & (
  | { type: 'row'; row: InNumbers<Row> }
  | { type: 'rewind'; removed: RemovedRows[] }
  | { type: 'finding'; finding: Finding }
  | { type: 'end'; status: string }
)
