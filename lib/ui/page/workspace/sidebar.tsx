/** The run sidebar: which runs are listed, how they are grouped, and which are drawn. */
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import { DEFAULT_SELECTION } from '../../model/core-workspace.ts'
import { RUNS_VISIBLE_AT_FIRST, RUNS_VISIBLE_MAX } from '../../limits.ts'
import { Menu } from '../menu.tsx'
import { RunFilter } from '../run-filter.tsx'
import {
  allRuns,
  filteredRuns,
  go,
  groupBy,
  isLoaded,
  isPaging,
  select,
  showArchived,
  visibleRuns,
} from '../store.ts'
import { GroupBy } from '../sweep/group-by.tsx'
import { count } from '../words.ts'
import { RunList } from './run-list.tsx'

export function Sidebar(): JSX.Element {
  const [isVisibleOnly, setVisibleOnly] = useState(false)
  const [listed, visible] = [filteredRuns.value, visibleRuns.value]
  const isLoading = !isLoaded.value || isPaging.value
  const archived = allRuns.value.filter((run) => run.archived === true).length
  return (
    <aside class="sidebar" aria-label="Runs">
      <div class="sidebar-head">
        <RunFilter />
        <GroupBy runs={listed} value={groupBy.value} onChange={(key) => go({ groupBy: key })} />
      </div>
      <div class="selection">
        <small class="ellipsis spacer" role="status">
          {isLoading ? 'Loading runs…' : `${count(visible.length)} of ${count(listed.length)} visible`}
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
            {groupBy.value === '' ? `Show the newest ${RUNS_VISIBLE_AT_FIRST}` : 'Reset visibility'}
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
    </aside>
  )
}
