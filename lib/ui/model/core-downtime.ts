/** Where a line on the time axis is interrupted because the job was not running. Pure. */
import type { RunLine } from '../types.ts'

/**
 * The pairs of neighboring x values that have a restart between them.
 *
 * @param xs Seconds since the start of the run, ascending.
 */
export function downtimeGaps(
  { startedAt, restarts = [], metrics }: Pick<RunLine, 'startedAt' | 'restarts' | 'metrics'>,
  metric: string,
  xs: Float64Array,
): [from: number, to: number][] {
  if (startedAt === null) return []
  const role = metrics.find((one) => one.metric === metric)?.role
  const places = restarts
    .filter((restart) => role === undefined || restart.role === role)
    .map(({ at }) => xs.findIndex((x) => x >= (at - startedAt) / 1000))
  return [...new Set(places)].filter((at) => at > 0).map((at) => [xs[at - 1]!, xs[at]!])
}
