/** What a consumer of `follow()` holds. */
import type { RunEvent } from '../../lib/read.ts'

type Keyed = { role: string; metric: string; step: number }

const keyOf = ({ role, metric, step }: Keyed): string => `${role} ${metric} ${step}`

export const byKey = (rows: Iterable<object>): Map<string, object> =>
  new Map([...rows].map((row) => [keyOf(row as Keyed), row]))

export function applied(events: readonly RunEvent[]): Map<string, object> {
  const rows = new Map<string, Keyed>()
  for (const event of events) {
    if (event.type === 'row') rows.set(keyOf(event.row), event.row)
    for (const { role, metric, ranges } of event.type === 'rewind' ? event.removed : []) {
      for (const [key, row] of rows) {
        const isRemoved = ranges.some(([first, last]) => first <= row.step && row.step <= last)
        if (isRemoved && row.role === role && row.metric === metric) rows.delete(key)
      }
    }
  }
  return rows
}
