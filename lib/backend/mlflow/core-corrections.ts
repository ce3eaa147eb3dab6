/**
 * The statistics over ranks of a corrected row. Pure.
 *
 * A row whose ranks agree has none, so MLflow would keep those of the value that it replaces. They are part
 * of the batch, whose bytes must not depend on the server, and are sent only to series that exist.
 */
import { seriesName, withdrawnOf, type Point, type SeriesRow } from '../core-series.ts'

const MARK = 'ifKnown'

interface Metric {
  key: string
  [MARK]?: true
}

/** Those that `points` lacks. */
export function correctionsOf(streamed: SeriesRow, points: readonly Point[]): Point[] {
  const { min, max, std, count, nan, inf, expected } = streamed.row
  if (min === null || max === null) return []
  const values = new Map(
    Object.entries({ min, max, std: std ?? 0, coverage: (count + nan + inf) / expected }),
  )
  return withdrawnOf(streamed, points).flatMap((name): Point[] => {
    const value = values.get(name.slice(seriesName(streamed).length + 1))
    return value === undefined ? [] : [[name, value]]
  })
}

export const optional = (metric: object): object => ({ ...metric, [MARK]: true })

/** @param batch Metrics as the items of a JSON list. */
export function withKnownOnly(batch: string, isKnown: (key: string) => boolean): string {
  if (!batch.includes(`"${MARK}":true`)) return batch
  return (JSON.parse(`[${batch}]`) as Metric[])
    .flatMap(({ [MARK]: isOptional, ...one }) => (isOptional && !isKnown(one.key) ? [] : JSON.stringify(one)))
    .join(',')
}
