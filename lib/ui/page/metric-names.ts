import { useEffect, useState } from 'preact/hooks'
import type { MetricNames } from '../types.ts'
import { runQueries } from './client.ts'
import { loadedMetrics } from './store.ts'

const NONE: MetricNames = { names: [], matching: 0 }

/** Searches the server's metric names. It finds none if the page already has all metrics. */
export function useMetricNames(search: string, limit: number): MetricNames {
  const [found, setFound] = useState(NONE)
  const isNeeded = loadedMetrics.value !== null
  useEffect(() => {
    let isCurrent = isNeeded
    // The request for the run list reports connection problems.
    if (isNeeded)
      runQueries.names(search, limit).then(
        (answer) => isCurrent && setFound(answer),
        () => {},
      )
    return () => {
      isCurrent = false
    }
  }, [search, limit, isNeeded])
  return isNeeded ? found : NONE
}
