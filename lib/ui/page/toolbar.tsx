/** The controls above the charts of the workspace and of a run page. */
import type { JSX } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { rolePrefix } from '../../record/role-names.ts'
import { axisOfMetric, metricOfAxis } from '../model/core-axis.ts'
import type { View } from '../model/core-link.ts'
import type { RunLine } from '../types.ts'
import { LayoutMenu } from './arrange/menus.tsx'
import { mayHaveAbandoned } from './series.ts'
import { client, go, view } from './store.ts'

/** Up to this many metrics are offered as the x axis from the start. */
const EAGER_OPTIONS = 100
/** Each change redraws all charts, so they follow the slider only when it has rested this long (ms). */
const DRAG_PAUSE_MS = 80

interface TabsProps {
  /** The label of each tab, in order. */
  labels: Partial<Record<View['tab'], string>>
  current: View['tab']
}

export function Tabs({ labels, current }: TabsProps): JSX.Element {
  return (
    <nav class="tabs" aria-label="Views">
      {Object.entries(labels).map(([tab, label]) => (
        <button
          type="button"
          key={tab}
          aria-current={tab === current}
          onClick={() => go({ tab: tab as View['tab'], filter: '' })}
        >
          {label}
        </button>
      ))}
    </nav>
  )
}

/** Edits `View.filter`. The `/` key focuses it. */
export function Search({ what }: { what: string }): JSX.Element {
  return (
    <input
      type="search"
      class="search"
      data-search
      placeholder={`Search ${what}`}
      title={what === 'metrics' ? 'Words, or a pattern such as layers/*/grad_norm' : undefined}
      aria-label={`Search ${what}`}
      value={view.value.filter}
      onInput={(event) => go({ filter: event.currentTarget.value })}
    />
  )
}

interface ControlsProps {
  runs: readonly RunLine[]
  /** The metrics that can serve as the x axis. */
  metrics: readonly string[]
}

export function ChartControls({ runs, metrics }: ControlsProps): JSX.Element {
  const { isLog, ignoresOutliers, showsAbandoned, groupBy, from, to, rank, rankRole } = view.value
  const isGrouped = groupBy !== '' && view.value.runs.length !== 1
  const offersAbandoned = client.hasAbandoned && !isGrouped && runs.some(mayHaveAbandoned)
  return (
    <>
      <AxisSelect runs={runs} metrics={metrics} />
      <Smoothing />
      <button type="button" aria-pressed={isLog} onClick={() => go({ isLog: !isLog })}>
        Log scale
      </button>
      <button
        type="button"
        title="Fit the y axes to the bulk of the values"
        aria-pressed={ignoresOutliers}
        onClick={() => go({ ignoresOutliers: !ignoresOutliers })}
      >
        Ignore outliers
      </button>
      {offersAbandoned && (
        <button
          type="button"
          title="Draw the values that rewinds and restarts have replaced, in gray"
          aria-pressed={showsAbandoned}
          onClick={() => go({ showsAbandoned: !showsAbandoned })}
        >
          Abandoned
        </button>
      )}
      <button
        type="button"
        disabled={from === null && to === null}
        onClick={() => go({ from: null, to: null })}
      >
        Reset zoom
      </button>
      <LayoutMenu />
      {rank !== null && runs.length === 1 && (
        <button type="button" class="single" title="Hide this rank's line" onClick={() => go({ rank: null })}>
          {rolePrefix(rankRole || undefined) === '' ? 'Rank' : `${rankRole} rank`} {rank} ✕
        </button>
      )}
    </>
  )
}

function AxisSelect({ runs, metrics }: ControlsProps): JSX.Element {
  const { x, tab } = view.value
  const isByTime = tab === 'system'
  // A run can have thousands of metrics, so their options are made only once the select is in use.
  const [isUsed, setUsed] = useState(false)
  const hasAxes = runs.some((run) => run.metrics.some(({ stepMetric }) => stepMetric !== undefined))
  const chosen = ['', 'step', 'time'].includes(x) ? [] : [x]
  const offered = isUsed || metrics.length <= EAGER_OPTIONS ? metrics : []
  return (
    <label class="field">
      X axis
      <select
        aria-label="X axis"
        value={x === (isByTime ? 'time' : !hasAxes && 'step') ? '' : x}
        onFocus={() => setUsed(true)}
        onPointerEnter={() => setUsed(true)}
        onChange={(event) => go({ x: event.currentTarget.value })}
      >
        <option value="">{isByTime ? 'Time' : hasAxes ? 'Declared' : 'Step'}</option>
        {(hasAxes || isByTime) && <option value="step">Step</option>}
        {!isByTime && <option value="time">Time</option>}
        {[...new Set([...offered.map(axisOfMetric), ...chosen])].map((axis) => (
          <option key={axis} value={axis}>
            {metricOfAxis(axis)}
          </option>
        ))}
      </select>
    </label>
  )
}

function Smoothing(): JSX.Element {
  const { smooth } = view.value
  const [dragged, setDragged] = useState<number | null>(null)
  useEffect(() => {
    if (dragged === null) return undefined
    const timer = setTimeout(() => {
      go({ smooth: dragged })
      setDragged(null)
    }, DRAG_PAUSE_MS)
    return () => clearTimeout(timer)
  }, [dragged])
  return (
    <label class="field smoothing">
      Smoothing
      <input
        type="range"
        aria-label="Smoothing"
        min={0}
        max={0.99}
        step={0.01}
        value={dragged ?? smooth}
        onInput={(event) => setDragged(event.currentTarget.valueAsNumber)}
      />
      <span aria-hidden="true">{(dragged ?? smooth).toFixed(2)}</span>
    </label>
  )
}
