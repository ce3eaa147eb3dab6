/** The Sweep page: how the hyperparameters of the filtered runs relate to a target metric. */
import { useSignal } from '@preact/signals'
import type { JSX } from 'preact'
import { useMemo } from 'preact/hooks'
import { partsOf } from '../../../reader/core-filter-fields.ts'
import { brushedRuns, brushesOf, type Brush } from '../../model/core-brush.ts'
import type { View } from '../../model/core-link.ts'
import { sweepOf, targetsOf, type Sweep } from '../../model/core-sweep.ts'
import { METRIC_NAMES_SENT_MAX, SWEEP_AXES_MAX } from '../../limits.ts'
import { Menu } from '../menu.tsx'
import { useMetricNames } from '../metric-names.ts'
import { preference } from '../preferences.ts'
import { RunFilter } from '../run-filter.tsx'
import { filteredRuns, go, isLoaded, isPaging, view } from '../store.ts'
import { ParamChoices } from '../workspace/param-choices.tsx'
import { ImportanceList } from './importance.tsx'
import { Legend, Parallel } from './parallel.tsx'
import { countOf } from './parts.tsx'
import { Ranking } from './ranking.tsx'
import { Scatter } from './scatter.tsx'

export function SweepPage(): JSX.Element {
  const runs = filteredRuns.value
  const { target, runFilter, axes, param } = view.value
  const targets = useMemo(() => targetsOf(runs), [runs])
  const all = [...targets.declared, ...targets.others]
  const column = all.includes(target) ? target : all[0]
  // A direction belongs to the target that it was chosen for.
  const goal = target === '' || target === column ? view.value.goal : ''
  const sweep = useMemo(
    () => (column ? sweepOf(runs, column, goal || null, [...axes, param]) : null),
    [runs, column, goal, axes, param],
  )
  const skipped = runs.length - (sweep?.runs.length ?? runs.length)
  return (
    <main class="sweep">
      <div class="bar">
        <RunFilter />
        {sweep && <TargetSelect sweep={sweep} {...targets} />}
        <span class="spacer" />
        {isPaging.value && <small>Loading runs…</small>}
        {skipped > 0 && !isPaging.value && <small>Not shown: {countOf(skipped)} without this metric</small>}
      </div>
      {sweep && <Panels sweep={sweep} scope={JSON.stringify([column, runFilter])} />}
      {!sweep && isLoaded.value && (
        <div class="empty">
          <h2>
            {runs.length > 0 ? 'No metrics yet' : runFilter ? 'No runs match the filter' : 'No runs yet'}
          </h2>
          <p>This page relates the hyperparameters of several runs to a metric that they log.</p>
        </div>
      )}
    </main>
  )
}

function TargetSelect({
  sweep,
  declared,
  others,
}: { sweep: Sweep } & ReturnType<typeof targetsOf>): JSX.Element {
  const { names } = useMetricNames('', METRIC_NAMES_SENT_MAX)
  const loaded = new Set([...declared, ...others])
  const unloaded = names.map((name) => `metric:${name}`).filter((column) => !loaded.has(column))
  const sections = Object.entries({
    'Declared metrics': declared,
    Metrics: [...others.filter((column) => partsOf(column).kind === 'metric'), ...unloaded],
    'Summary values': others.filter((column) => partsOf(column).kind === 'summary'),
  }).filter(([, columns]) => columns.length > 0)
  return (
    <>
      <label class="field">
        Target
        <select
          aria-label="Target"
          value={sweep.target.column}
          onChange={(event) => go({ target: event.currentTarget.value, goal: '' })}
        >
          {sections.map(([label, columns]) => (
            <optgroup key={label} label={label}>
              {columns.map((column) => (
                <option key={column} value={column}>
                  {partsOf(column).name}
                </option>
              ))}
            </optgroup>
          ))}
        </select>
      </label>
      <select
        aria-label="Direction"
        value={sweep.goal ?? ''}
        onChange={(event) =>
          go({ target: sweep.target.column, goal: event.currentTarget.value as View['goal'] })
        }
      >
        {sweep.goal === null && <option value="">No direction</option>}
        <option value="max">Higher is better</option>
        <option value="min">Lower is better</option>
      </select>
    </>
  )
}

const AxesMenu = ({ shown }: { shown: string[] }): JSX.Element => (
  <Menu label="Axes" trigger="Axes">
    <button type="button" aria-current={view.value.axes.length === 0} onClick={() => go({ axes: [] })}>
      Most important
    </button>
    <ParamChoices chosen={shown} onChange={(axes) => go({ axes })} />
  </Menu>
)

/** They hold only for the target and filter in `scope`. */
const storedBrushes = preference<{ scope: string; ranges: Record<string, unknown> }>('brushes', {
  scope: '',
  ranges: {},
})

function Panels({ sweep, scope }: { sweep: Sweep; scope: string }): JSX.Element {
  const hovered = useSignal('')
  const stored = storedBrushes.value.scope === scope ? storedBrushes.value.ranges : {}
  const brushes = brushesOf([sweep.target, ...sweep.params], stored)
  const setBrushes = (next: [string, Brush][]): void => {
    storedBrushes.value = { scope, ranges: Object.fromEntries(next) }
  }
  const x = sweep.params.find(({ name }) => name === view.value.param) ?? sweep.params[0]
  const others = sweep.params.filter((param) => param !== x).slice(0, SWEEP_AXES_MAX - 1)
  const chosen = sweep.params.filter(({ name }) => view.value.axes.includes(name))
  const params =
    chosen.length > 0 ? chosen : sweep.params.filter((param) => param === x || others.includes(param))
  const shared = { sweep, params, hovered, selected: brushedRuns([sweep.target, ...params], brushes) }
  const brush = (column: string, next: Brush | undefined): void => {
    const rest = [...brushes].filter(([other]) => other !== column)
    setBrushes(next ? [...rest, [column, next]] : rest)
  }
  return (
    <div class="sweep-panels">
      {x === undefined ? (
        <div class="card empty">
          <h2>
            {sweep.runs.length === 1 ? 'Only one run to compare' : 'These runs have the same hyperparameters'}
          </h2>
          <p>
            Start runs with different values in <code>rankzero.init(config=…)</code> to see which of them
            affect {sweep.target.name}.
          </p>
        </div>
      ) : (
        <>
          <ImportanceList sweep={sweep} chosen={x.name} />
          <section class="card scatter">
            <h2 class="ellipsis">
              {sweep.target.name} ({sweep.kind}) by {x.name}
            </h2>
            <Scatter {...shared} x={x} />
          </section>
          <section class="card parallel">
            <div class="sweep-heading">
              <h2>Parallel coordinates</h2>
              <small>
                {params.length < sweep.params.length &&
                  `${params.length} of ${sweep.params.length} hyperparameters. `}
                {brushes.size === 0
                  ? 'Drag along an axis to select runs.'
                  : `${countOf(shared.selected.filter(Boolean).length)} selected`}
              </small>
              {brushes.size > 0 && <button onClick={() => setBrushes([])}>Clear selection</button>}
              <span class="spacer" />
              <Legend sweep={sweep} />
              <AxesMenu shown={params.map(({ name }) => name)} />
            </div>
            <Parallel {...shared} brushes={brushes} onBrush={brush} />
          </section>
        </>
      )}
      <Ranking {...shared} />
    </div>
  )
}
