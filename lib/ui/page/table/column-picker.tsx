/** The menu that shows and hides columns of the run table. */
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import { partsOf } from '../../../reader/core-filter-fields.ts'
import { TABLE_NAMES_SHOWN } from '../../limits.ts'
import { parseSearch } from '../../model/core-search.ts'
import { Menu } from '../menu.tsx'
import { useMetricNames } from '../metric-names.ts'
import { count } from '../words.ts'
import { availableColumns, columnChoices, columns, hasOwnColumns, resetColumns } from './state.ts'

const SECTIONS = ['Metrics', 'Hyperparameters', 'Summary', 'Run'] as const

export function ColumnPicker(): JSX.Element {
  return (
    <Menu label="Columns" trigger="Columns">
      <Choices />
    </Menu>
  )
}

function Choices(): JSX.Element {
  const [search, setSearch] = useState('')
  const wanted = search.trim().toLowerCase()
  const { matches } = parseSearch(wanted)
  const loaded = availableColumns.value.filter(({ title }) => matches(title))
  const { names, matching } = useMetricNames(wanted, TABLE_NAMES_SHOWN)
  const ids = new Set(loaded.map(({ id }) => id))
  const unloaded = names
    .map((title) => ({ id: `metric:${title}`, title, section: 'Metrics' }))
    .filter(({ id }) => !ids.has(id))
  const found = [...loaded, ...unloaded]
  const shown = new Set(columns.value.map(({ id }) => id))
  // A chosen column is checked while its values load.
  for (const { id } of unloaded) if (columnChoices.value[id] === true) shown.add(id)
  const choose = (choices: Record<string, boolean>): void => {
    columnChoices.value = choices
  }
  return (
    <div class="column-picker">
      <div>
        <input
          type="search"
          placeholder="Search columns"
          aria-label="Search columns"
          value={search}
          onInput={(event) => setSearch(event.currentTarget.value)}
        />
        <button type="button" disabled={!hasOwnColumns.value} onClick={resetColumns}>
          Reset
        </button>
      </div>
      {found.length === 0 && <p>No column has this name.</p>}
      {SECTIONS.map((section) => {
        const own = found.filter((column) => column.section === section)
        const listed = own.filter(({ id }, at) => at < TABLE_NAMES_SHOWN || shown.has(id))
        if (own.length === 0) return null
        const more = Math.max(own.length, section === 'Metrics' ? matching : 0) - listed.length
        return (
          <fieldset key={section}>
            <legend>{section}</legend>
            {listed.map(({ id, title }) => (
              <label class="item" key={id} title={title}>
                <input
                  type="checkbox"
                  checked={shown.has(id)}
                  onChange={() => choose({ ...columnChoices.value, [id]: !shown.has(id) })}
                />
                <span class="ellipsis">{title}</span>
                {/^(last|min|max):/.test(id) && <small>{partsOf(id).kind}</small>}
              </label>
            ))}
            {more > 0 && <p>Search to find {count(more)} more.</p>}
          </fieldset>
        )
      })}
    </div>
  )
}
