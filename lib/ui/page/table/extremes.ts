/** Reads the `min:` and `max:` columns. A run's status has only its last and declared best values. */
import { effect, signal, untracked } from '@preact/signals'
import { greatest, least } from '../../../base/extremes.ts'
import { partsOf } from '../../../reader/core-filter-fields.ts'
import type { RunLine } from '../../types.ts'
import { client, extremes, filteredRuns, news, sort } from '../store.ts'
import { columnChoices } from './state.ts'

/** Each request opens this many runs. */
const RUNS_PER_REQUEST = 16

/** How many listed runs have not been read yet. */
export const unreadExtremes = signal(0)

/** By run: the metrics that were read, and the run's line at that time. */
const known = new Map<string, { metrics: string; version: string }>()

const versionOf = ({ points, state, rewinds }: RunLine): string => JSON.stringify([points, state, rewinds])

function wantedMetrics(): string[] {
  const chosen = Object.keys(columnChoices.value).filter((column) => columnChoices.value[column])
  const columns = [...chosen, sort.value.replace(/^-/, '')].map(partsOf)
  return [
    ...new Set(columns.flatMap(({ kind, name }) => (kind === 'min' || kind === 'max' ? name : []))),
  ].sort()
}

async function read(some: readonly RunLine[], metrics: readonly string[]): Promise<void> {
  const asked = { metrics, from: 0, to: Infinity, most: 16, rank: null }
  const ids = some.map(({ id }) => id)
  const { series, isPart } = await client.series(ids, asked, ['last', 'low', 'high'])
  if (isPart) return
  const next = new Map(extremes.peek())
  for (const run of some) {
    const own = series.filter((one) => one.run === run.id && one.columns.low.some(Number.isFinite))
    const values = own.map(({ metric, columns: { low, high } }) => {
      const [min, max] = [least(low.filter(Number.isFinite)), greatest(high.filter(Number.isFinite))]
      return [metric, { min, max }] as const
    })
    next.set(run.id, new Map(values))
    known.set(run.id, { metrics: JSON.stringify(metrics), version: versionOf(run) })
  }
  extremes.value = next
}

/** Keeps the listed runs' values up to date. Returns what stops it. */
export function followExtremes(): () => void {
  let isReading = false
  const update = async (listed: readonly RunLine[], metrics: readonly string[]): Promise<void> => {
    const isUnread = ({ id }: RunLine): boolean => known.get(id)?.metrics !== JSON.stringify(metrics)
    const stale = listed.filter((run) => isUnread(run) || known.get(run.id)?.version !== versionOf(run))
    unreadExtremes.value = stale.filter(isUnread).length
    if (isReading) return
    isReading = true
    for (let at = 0; at < stale.length; at += RUNS_PER_REQUEST) {
      // The run list reports connection problems, and its next poll retries.
      await read(stale.slice(at, at + RUNS_PER_REQUEST), metrics).catch(() => null)
      unreadExtremes.value = stale.filter(isUnread).length
    }
    isReading = false
  }
  return effect(() => {
    const metrics = news.value > 0 || client.isSaved ? wantedMetrics() : []
    const listed = metrics.length > 0 ? filteredRuns.value : []
    untracked(() => void update(listed, metrics))
  })
}
