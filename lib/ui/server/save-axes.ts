/** The exact x values that a saved page needs for its points of one row. */
import { SERIES_ASKED_MAX } from '../limits.ts'
import { singleSteps, xInBuckets } from '../model/core-exact-x.ts'
import type { Sent } from '../model/core-frame.ts'
import type { RunData } from './run-data.ts'
import { isOfSystem } from './views.ts'

/**
 * Gives each series its own values at those steps, since the reader can choose any metric as the axis.
 *
 * @param saved All series of the run, and the `most` that they were read with.
 * @param axes The axes in use, which always get their values. Other metrics do until there are `valuesMax`.
 */
export async function withAxisValues(
  data: RunData,
  run: Parameters<RunData['status']>[0],
  saved: { series: readonly Sent[]; most: number },
  axes: ReadonlySet<string | undefined>,
  valuesMax: number,
): Promise<Sent[]> {
  const logged = saved.series.filter(({ metric }) => !isOfSystem(metric))
  const steps = [...new Set(logged.flatMap(({ columns }) => singleSteps(columns)))]
  const wanted: [string, number[]][] = []
  let room = valuesMax
  for (const { metric, width, columns } of logged) {
    const isUsed = axes.has(metric)
    if (!isUsed && (width === 1 || room <= 0)) continue
    // In a live run, the axis may have later rows that still wait for ranks.
    const end = isUsed ? (columns.lastStep.at(-1) ?? -1) : Infinity
    const missing = steps.filter((step) => step > end || xInBuckets(columns, step) === undefined)
    if (missing.length > 0) wanted.push([metric, missing])
    room -= missing.length
  }
  const asked = { metrics: [], from: 0, to: Infinity, most: saved.most, rank: null }
  const exact = new Map<string, Sent['exactX']>()
  for (let from = 0; from < wanted.length; from += SERIES_ASKED_MAX) {
    const batch = new Map(wanted.slice(from, from + SERIES_ASKED_MAX))
    for (const [metric, values] of await data.axisValues(run, batch, asked)) exact.set(metric, values)
  }
  return saved.series.map((one) => ({ ...one, exactX: exact.get(one.metric) }))
}
