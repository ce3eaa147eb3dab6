/** The events of `follow()`. Types only. */
import type { Finding } from '../../record/diagnosis.ts'
import type { TimedRow } from '../../record/row.ts'
import type { AssetStatus } from '../../record/run-status.ts'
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

/** Options of `follow()`. */
export interface FollowOptions {
  /** Names or patterns, as in `rows()`. Defaults to all but `sys/*`. */
  metrics?: string | readonly string[] | undefined
  /** The `cursor` of the event to continue after. */
  cursor?: string | undefined
  /** Ends the iteration, which then throws the signal's reason. */
  signal?: AbortSignal | undefined
}

/** An event of `follow()`. See docs/guide/sinks.md. */
export type RunEvent = {
  /** Pass it to `follow()` to continue after this event. */
  cursor: string
} & (
  | { type: 'row'; row: InNumbers<TimedRow> }
  | { type: 'rewind'; removed: RemovedRows[] }
  | { type: 'config'; config: Record<string, unknown> }
  | { type: 'summary'; summary: Record<string, unknown> }
  | { type: 'file'; file: AssetStatus & { path: string | null } }
  | { type: 'finding'; finding: Finding }
  | { type: 'end'; status: string }
)
