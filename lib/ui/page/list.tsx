/** The Runs page: a toolbar and the run table. */
import type { JSX } from 'preact'
import { tableCsv } from '../model/core-run-table.ts'
import { BulkActions } from './bulk-actions.tsx'
import { download } from './download.ts'
import { Icon } from './icon.tsx'
import { RunFilter } from './run-filter.tsx'
import {
  allRuns, baselineRun, filteredRuns, go, isLoaded, isPaging, noMatchHint, projectRuns, view,
} from './store.ts'
import { GroupBy } from './sweep/group-by.tsx'
import { ColumnPicker } from './table/column-picker.tsx'
import { unreadExtremes } from './table/extremes.ts'
import { Grid } from './table/grid.tsx'
import { collapsed, columns, groups, openRuns, selected, sortedRuns } from './table/state.ts'
import { count } from './words.ts'

export function List(): JSX.Element {
  const listed = filteredRuns.value.length
  const isLoading = isPaging.value || unreadExtremes.value > 0
  // A link or a saved view can also list runs of other projects.
  const total = Math.max(listed, projectRuns.value.length)
  return (
    <main class="list">
      <div class="bar">
        <RunFilter />
        <GroupBy
          runs={filteredRuns.value}
          value={view.value.groupBy}
          onChange={(groupBy) => go({ groupBy })}
        />
        {groups.value.length > 0 && <CollapseAll />}
        <span class="run-count dim" role="status">
          {listed < total && `${count(listed)} of `}
          {count(total)} {total === 1 ? 'run' : 'runs'}
          {isLoading && ', loading…'}
        </span>
        <div class="controls">
          <ColumnPicker />
          <button
            type="button"
            aria-label="Download CSV"
            disabled={listed === 0 || isLoading}
            onClick={downloadCsv}
          >
            <Icon name="download" /> CSV
          </button>
        </div>
      </div>
      {listed > 0 ? <Grid /> : isLoaded.value && <NoRuns total={allRuns.value.length} />}
      {selected.value.size > 0 && <Selection ids={[...selected.value]} />}
    </main>
  )
}

function downloadCsv(): void {
  const ids = columns.value.map(({ id }) => id)
  download('runs.csv', new Blob([tableCsv(sortedRuns.value, ids)], { type: 'text/csv' }))
}

/** Runs stay selected across filters, to be compared. Only those in the table can be changed. */
function Selection({ ids }: { ids: string[] }): JSX.Element {
  const inTable = new Map([...filteredRuns.value, baselineRun.value].map((run) => [run?.id, run]))
  const listed = ids.flatMap((id) => inTable.get(id) ?? [])
  return (
    <div class="bar selected-runs">
      <b role="status">{count(ids.length)} selected</b>
      {listed.length < ids.length && (
        <small>{count(ids.length - listed.length)} hidden by the filter, which no action changes</small>
      )}
      <button type="button" class="quiet" onClick={() => go({ chosen: [] })}>
        Clear selection
      </button>
      {listed.length > 0 && <BulkActions runs={listed} />}
      <button type="button" class="primary" onClick={() => openRuns(ids)}>
        {ids.length === 1 ? 'Open run' : `Compare ${ids.length} runs`}
      </button>
    </div>
  )
}

function CollapseAll(): JSX.Element {
  const keys = groups.value.map(({ key }) => key)
  const areCollapsed = keys.every((key) => collapsed.value.has(key))
  const toggle = (): void => {
    collapsed.value = new Set(areCollapsed ? [] : keys)
  }
  return (
    <button type="button" onClick={toggle}>
      {areCollapsed ? 'Expand all' : 'Collapse all'}
    </button>
  )
}

function NoRuns({ total }: { total: number }): JSX.Element {
  return (
    <div class="empty">
      <h2>{total === 0 ? 'No runs yet' : `No matching runs${noMatchHint.value}`}</h2>
      <p>
        {total === 0
          ? 'Runs appear here as soon as they start.'
          : 'Change the filter or the project. To list archived runs, add archived:true.'}
      </p>
    </div>
  )
}
