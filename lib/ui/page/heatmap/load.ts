/** Loads the heatmap of one run's metrics, and keeps it current while the run is live. */
import { useEffect, useState } from 'preact/hooks'
import { messageOf } from '../../../base/errors.ts'
import { HEATMAP_COLUMNS_MAX, SERIES_ASKED_MAX } from '../../limits.ts'
import type { AxisSeries } from '../../model/core-axis.ts'
import type { Sent } from '../../model/core-frame.ts'
import { HEATMAP_FIELDS, heatmapOf, withExactOnsets, type Heatmap } from '../../model/core-heatmap.ts'
import { loadAxisOfMap } from '../step/axis.tsx'
import { client, isLive, runs, view } from '../store.ts'

/** Pauses (ms): for the next keystroke of a search, while the server reads, and between live updates. */
const [TYPING_MS, PART_MS, LIVE_MS] = [200, 100, 10_000]

export type LabeledHeatmap = Heatmap & { axis: AxisSeries | null }

export interface Loaded {
  /** The previous one stays while another search or zoom loads. */
  map: LabeledHeatmap | null
  isLoading: boolean
  error: string
}

/** @param isWanted False: it is off screen, and loads nothing. */
export function useHeatmap(run: string, metrics: readonly string[], isWanted: boolean): Loaded {
  const { from, to, x } = view.value
  const line = runs.value.get(run)
  const isGrowing = isLive(line)
  // An ended run can be resumed and end again between two polls.
  const ending = isGrowing ? null : `${line?.points} ${line?.durationMs}`
  // A whole attempt can pass while the tab is hidden.
  const key = JSON.stringify([run, metrics, from, to, x, isGrowing || runs.value.get(run)?.points])
  const [state, setState] = useState({ key: '', map: null as LabeledHeatmap | null, error: '', ending })
  useEffect(() => {
    if (!isWanted || (state.key === key && state.ending === ending && !isGrowing)) return undefined
    const stop = new AbortController()
    const load = (names: readonly string[], first: number, last: number): Promise<Sent[]> =>
      seriesOf(run, names, [first, last], stop.signal)
    const update = async (): Promise<void> => {
      let next = { key, map: null as LabeledHeatmap | null, error: '', ending }
      try {
        if (document.hidden && isGrowing) return void (timer = setTimeout(() => void update(), LIVE_MS))
        const series = await load(metrics, Math.floor(from ?? 0), Math.ceil(to ?? Infinity))
        const map = await withExactOnsets(heatmapOf(series), load)
        next.map = { ...map, axis: await loadAxisOfMap(run, metrics, map) }
      } catch (error) {
        next = { ...next, error: messageOf(error), ending: null }
      }
      if (stop.signal.aborted) return
      setState(next)
      if (next.ending === null) timer = setTimeout(() => void update(), LIVE_MS)
    }
    let timer = setTimeout(() => void update(), TYPING_MS)
    return () => {
      stop.abort()
      clearTimeout(timer)
    }
  }, [key, isWanted, ending])
  return { map: state.map, isLoading: state.key !== key, error: state.key === key ? state.error : '' }
}

/** One batch at a time, so that other charts get their turn and a new search stops the rest. */
async function seriesOf(
  run: string,
  names: readonly string[],
  [from, to]: [number, number],
  signal: AbortSignal,
): Promise<Sent[]> {
  const all: Sent[] = []
  for (let at = 0; at < names.length;) {
    signal.throwIfAborted()
    const metrics = names.slice(at, at + SERIES_ASKED_MAX)
    const asked = { metrics, from, to, most: HEATMAP_COLUMNS_MAX, rank: null }
    const { series, isPart } = await client.series([run], asked, HEATMAP_FIELDS)
    if (isPart) await new Promise((resolve) => setTimeout(resolve, PART_MS))
    else {
      for (const one of series) if (one.length > 0) all.push(one)
      at += SERIES_ASKED_MAX
    }
  }
  return all
}
