/** The run sidebar: which runs are listed, how they are grouped, and which are drawn. */
import type { JSX } from 'preact'
import { useMemo, useState } from 'preact/hooks'
import { partsOf } from '../../../reader/core-filter-fields.ts'
import { nextSort } from '../../model/core-run-table.ts'
import { DEFAULT_SELECTION } from '../../model/core-workspace.ts'
import { RUNS_VISIBLE_AT_FIRST, RUNS_VISIBLE_MAX, TABLE_NAMES_SHOWN } from '../../limits.ts'
import { metricsWithGoal } from '../best-step.tsx'
import { Menu } from '../menu.tsx'
import { RunFilter } from '../run-filter.tsx'
import {
  allRuns,
  filteredRuns,
  go,
  groupBy,
  isLoaded,
  isPaging,
  unreadRuns,
  select,
  showArchived,
  sort,
  visibleRuns,
} from '../store.ts'
import { GroupBy } from '../sweep/group-by.tsx'
import { count } from '../words.ts'
import { LabelBy } from './label-by.tsx'
import { Resizer, sidebarWidth } from './resizer.tsx'
import { RunList } from './run-list.tsx'

/** `metrics`: those of the visible runs. */
export function Sidebar({ metrics }: { metrics: readonly string[] }): JSX.Element {
  const [isVisibleOnly, setVisibleOnly] = useState(false)
  const [listed, visible] = [filteredRuns.value, visibleRuns.value]
  const isLoading = !isLoaded.value || isPaging.value
  const loading = unreadRuns.value > 1 ? `Loading ${count(unreadRuns.value)} more runs…` : 'Loading runs…'
  const archived = allRuns.value.filter((run) => run.archived === true).length
  return (
    <aside class="sidebar" aria-label="Runs" style={{ width: `${sidebarWidth.value}px` }}>
      <div class="sidebar-head">
        <RunFilter />
        <GroupBy runs={listed} value={groupBy.value} onChange={(key) => go({ groupBy: key })} />
        <LabelBy />
        <SortBy metrics={metrics} />
      </div>
      <div class="selection">
        <small class="ellipsis spacer" role="status">
          {isLoading ? loading : `${count(visible.length)} of ${count(listed.length)} visible`}
        </small>
        <button
          type="button"
          class="quiet"
          aria-label="Show all"
          onClick={() => select({ others: 'all', runs: {} })}
        >
          All
        </button>
        <button
          type="button"
          class="quiet"
          aria-label="Show none"
          onClick={() => select({ others: 'none', runs: {} })}
        >
          None
        </button>
        <Menu label="List options">
          <button type="button" onClick={() => select(DEFAULT_SELECTION)}>
            {groupBy.value === '' ? `Show the first ${RUNS_VISIBLE_AT_FIRST}` : 'Reset visibility'}
          </button>
          <hr />
          <label>
            <input type="checkbox" checked={isVisibleOnly} onChange={() => setVisibleOnly(!isVisibleOnly)} />
            List only visible runs
          </label>
          <label>
            <input
              type="checkbox"
              checked={showArchived.value}
              onChange={(event) => go({ showArchived: event.currentTarget.checked })}
            />
            List archived runs ({count(archived)})
          </label>
        </Menu>
      </div>
      {visible.length === RUNS_VISIBLE_MAX && listed.length > RUNS_VISIBLE_MAX && (
        <small class="sidebar-note">
          Charts and group means use at most {RUNS_VISIBLE_MAX} runs. Filter to choose which.
        </small>
      )}
      <RunList isVisibleOnly={isVisibleOnly} />
      <Resizer />
    </aside>
  )
}

/** The run table has the same order, and can sort by any column. */
function SortBy({ metrics }: { metrics: readonly string[] }): JSX.Element {
  const column = sort.value.replace(/^-/, '')
  const isDescending = column !== sort.value
  const names = useMemo(
    () => [...metricsWithGoal(visibleRuns.peek(), metrics), ...metrics.slice(0, TABLE_NAMES_SHOWN)],
    [metrics],
  )
  const offered = new Set(['startedAt', 'name', ...names.map((name) => `metric:${name}`), column])
  const titles = new Map(Object.entries({ startedAt: 'Start time', name: 'Name', durationMs: 'Duration' }))
  return (
    <div class="sort-by">
      <span aria-hidden="true">Sort by</span>
      <select
        aria-label="Sort runs"
        value={column}
        onChange={(event) => go({ sort: nextSort('', event.currentTarget.value, filteredRuns.value) })}
      >
        {[...offered].map((one) => (
          <option key={one} value={one}>
            {titles.get(one) ?? partsOf(one).name}
            {/^(min|max):/.test(one) && ` (${partsOf(one).kind})`}
          </option>
        ))}
      </select>
      <button
        type="button"
        class="icon"
        title="Reverse the order"
        aria-label={`Reverse the ${isDescending ? 'descending' : 'ascending'} order`}
        onClick={() => go({ sort: nextSort(sort.value, column, []) })}
      >
        {isDescending ? '↓' : '↑'}
      </button>
    </div>
  )
}
