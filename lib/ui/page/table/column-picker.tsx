/** The menu that shows and hides columns of the run table. */
import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import { TABLE_NAMES_SHOWN } from '../../limits.ts'
import { Menu } from '../menu.tsx'
import { count } from '../words.ts'
import { availableColumns, columnChoices, columns } from './state.ts'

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
  const found = availableColumns.value.filter(({ title }) => title.toLowerCase().includes(wanted))
  const shown = new Set(columns.value.map(({ id }) => id))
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
        <button
          type="button"
          disabled={Object.keys(columnChoices.value).length === 0}
          onClick={() => choose({})}
        >
          Reset
        </button>
      </div>
      {found.length === 0 && <p>No column has this name.</p>}
      {SECTIONS.map((section) => {
        const own = found.filter((column) => column.section === section)
        const listed = own.filter(({ id }, at) => at < TABLE_NAMES_SHOWN || shown.has(id))
        if (own.length === 0) return null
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
                {id.startsWith('last:') && <small>last</small>}
              </label>
            ))}
            {listed.length < own.length && <p>Search to find {count(own.length - listed.length)} more.</p>}
          </fieldset>
        )
      })}
    </div>
  )
}
