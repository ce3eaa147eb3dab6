import type { JSX } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { RunStepText } from '../step/labels.tsx'
import { client, follow, go, runs } from '../store.ts'

/** How soon to ask again while the server still reads the logs (ms). */
const RETRY_MS = 500

/** Buttons that open a rank's metrics and logs, where there are any. */
export function RankLinks(props: { run: string; rank: number; role?: string; step?: number }): JSX.Element {
  const { run, rank, role: rankRole = '', step = null } = props
  const hasLogs = useHasLogs(run, rank)
  return (
    <span class="leads" aria-busy={hasLogs === null}>
      {!client.isSaved && (runs.value.get(run)?.points ?? 0) > 0 && (
        <button type="button" onClick={() => go({ tab: 'charts', rank, rankRole, filter: '' })}>
          Rank {rank} metrics
        </button>
      )}
      {hasLogs === true && (
        <button
          type="button"
          onClick={() => go({ tab: 'console', rank, rankRole, step, time: null, filter: '' })}
        >
          Rank {rank} logs
          {step !== null && (
            <>
              {' '}
              at <RunStepText run={run} role={props.role} step={step} />
            </>
          )}
        </button>
      )}
    </span>
  )
}

/** Null until it is known. */
function useHasLogs(run: string, rank: number): boolean | null {
  const [hasLogs, setHasLogs] = useState<boolean | null>(null)
  useEffect(() => {
    let isDone = false
    setHasLogs(null)
    const load = async (): Promise<void> => {
      if (isDone) return
      const { found, isPart } = await client.lines(run, { text: '', rank, first: 0, step: null, most: 1 })
      if (isDone) return
      isDone = found > 0
      if (isDone || !isPart) return setHasLogs(isDone)
      await new Promise((resolve) => setTimeout(resolve, RETRY_MS))
      await load()
    }
    const stop = follow(run, load)
    return () => {
      isDone = true
      stop()
    }
  }, [run, rank])
  return hasLogs
}
