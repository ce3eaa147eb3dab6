/** The home page: the run sidebar beside the charts of the visible runs. */
import { computed, signal } from '@preact/signals'
import type { JSX } from 'preact'
import { useEffect, useMemo, useRef } from 'preact/hooks'
import { DEFAULT_SELECTION } from '../../model/core-workspace.ts'
import { RUNS_VISIBLE_AT_FIRST } from '../../limits.ts'
import { Chart } from '../chart.tsx'
import { Compare } from '../compare.tsx'
import { Icon } from '../icon.tsx'
import { MediaSections } from '../media.tsx'
import { preference } from '../preferences.ts'
import { storeStyles } from '../run-colours.ts'
import { metricsOf, Section, Sections, systemMetricsOf } from '../sections.tsx'
import { Rows } from '../series.ts'
import { useLoaded } from '../side-panel.tsx'
import {
  allRuns,
  client,
  dir,
  filteredRuns,
  go,
  isLoaded,
  linked,
  noMatchHint,
  project,
  runs,
  select,
  view,
  visibleRuns,
} from '../store.ts'
import { ChartControls, Search, Tabs } from '../toolbar.tsx'
import { openProject } from '../views/address.ts'
import { visibleGroups } from './groups.ts'
import { Sidebar } from './sidebar.tsx'

const TABS = { charts: 'Charts', media: 'Media', system: 'System', about: 'Differences' }
const EXAMPLE = `import rankzero

run = rankzero.init(project="demo")
run.log({"train/loss": 0.5}, step=0)`

/** As in shell.css. On a narrow screen the sidebar covers the charts, so it starts closed. */
const narrow = matchMedia('(max-width: 700px)')
const isNarrow = signal(narrow.matches)
narrow.addEventListener('change', () => {
  isNarrow.value = narrow.matches
})
const [isDocked, isDrawerOpen] = [preference('sidebar', true), signal(false)]
const metrics = computed(() => metricsOf(visibleRuns.value))
const isComparison = computed(() => view.value.runs.length > 1)
const tab = computed(() => (view.value.tab in TABS ? view.value.tab : 'charts'))

export function Workspace(): JSX.Element {
  useEffect(storeStyles, [])
  if (allRuns.value.length === 0) return <main>{isLoaded.value && <NoRuns />}</main>
  const visible = visibleRuns.value
  const missing = isLoaded.value ? linked.value.filter((id) => !runs.value.has(id)) : []
  const hasSidebar = isNarrow.value ? isDrawerOpen : isDocked
  return (
    <main class="workspace">
      {hasSidebar.value && <Sidebar metrics={metrics.value} />}
      <div class="content">
        <div class="toolbar">
          <button
            type="button"
            class="icon"
            aria-label="Run sidebar"
            title={hasSidebar.value ? 'Hide the run sidebar' : 'Show the run sidebar'}
            aria-expanded={hasSidebar.value}
            onClick={() => {
              hasSidebar.value = !hasSidebar.value
            }}
          >
            <Icon name="sidebar" />
          </button>
          <Tabs labels={TABS} current={tab.value} />
          <div class="tools">
            {tab.value !== 'about' && <Search what={tab.value === 'media' ? 'media' : 'metrics'} />}
            {['charts', 'system'].includes(tab.value) && (
              <ChartControls runs={visible} metrics={metrics.value} />
            )}
          </div>
        </div>
        {missing.length > 0 && <p class="problem">Not found in this directory: {missing.join(', ')}</p>}
        {visible.length === 0 && <NothingVisible />}
        {visible.length > 0 && tab.value === 'charts' && <Charts names={metrics.value} />}
        {visible.length > 0 && tab.value === 'system' && <SystemCharts />}
        {visible.length > 0 && tab.value === 'media' && <MediaSections runs={visible} />}
        {visible.length > 0 && tab.value === 'about' && <Compare runs={visible} />}
      </div>
    </main>
  )
}

/** The run list has no system metrics, so their names come from the statuses of the first runs. */
function SystemCharts(): JSX.Element | null {
  const ids = visibleRuns.value.slice(0, RUNS_VISIBLE_AT_FIRST).map(({ id }) => id)
  const load = async (): Promise<string[]> =>
    systemMetricsOf(await Promise.all(ids.map((id) => client.status(id, true))))
  const { value: names, note } = useLoaded(ids, load, ids)
  return names === undefined ? note : <Charts names={names} />
}

function Charts({ names }: { names: readonly string[] }): JSX.Element {
  const [visible, groups] = [visibleRuns.value, visibleGroups.value]
  const ids = visible.map(({ id }) => id)
  const previous = useRef<Rows | null>(null)
  // While a long run list arrives in parts, fetching every visible run again for each part would delay it.
  const key = JSON.stringify(isLoaded.value ? ids : ids.slice(0, RUNS_VISIBLE_AT_FIRST))
  const rows = useMemo(() => new Rows(ids, previous.current), [key])
  previous.current = rows
  useEffect(() => () => rows.close(), [rows])
  const chartOf = (metric: string): JSX.Element => (
    <Chart key={metric} metric={metric} rows={rows} odd={undefined} {...(groups.length > 0 && { groups })} />
  )
  return (
    <>
      {isComparison.value && tab.value === 'charts' && (
        <div class="sections">
          <Section id="comparison" title="Comparison" size={visible.length}>
            <Compare runs={visible} />
          </Section>
        </div>
      )}
      <Sections names={names} chartOf={chartOf} rows={rows} groups={groups} />
    </>
  )
}

function NoRuns(): JSX.Element {
  return (
    <div class="empty">
      <h2>No runs yet</h2>
      <p>
        Runs in <code>{dir.value}</code> appear here when they start. To read another directory, use{' '}
        <code>rankzero ui --dir DIR</code>.
      </p>
      <pre class="code">{EXAMPLE}</pre>
    </div>
  )
}

function NothingVisible(): JSX.Element {
  const [title, action, act] =
    filteredRuns.value.length > 0
      ? ['No run is visible', 'Show the first runs', () => select(DEFAULT_SELECTION)]
      : view.value.runFilter !== ''
        ? [`No run matches the filter${noMatchHint.value}`, 'Clear the filter', () => go({ runFilter: '' })]
        : project.value !== ''
          ? ['This project has no runs to list', 'Show all projects', () => openProject('')]
          : ['All runs are archived', 'List archived runs', () => go({ showArchived: true })]
  return (
    <div class="empty">
      <h2>{title}</h2>
      <p>
        <button type="button" onClick={act}>
          {action}
        </button>
      </p>
    </div>
  )
}
