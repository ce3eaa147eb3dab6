/** The menus that arrange all charts, one section and one chart. */
import type { JSX } from 'preact'
import { useContext } from 'preact/hooks'
import { isOwnSection, moved, withChartAt, withSectionAt } from '../../model/core-sections.ts'
import { pinned, toggled } from '../chart/options.ts'
import { Menu } from '../menu.tsx'
import { go } from '../store.ts'
import {
  addSection,
  arrange,
  arrangement,
  chartColumns,
  edited,
  hiddenCharts,
  PINNED,
  Place,
  refocus,
  type Placed,
} from './state.ts'

const COLUMNS = [0, 1, 2, 3, 4, 5, 6]

const item = (label: string, act: (() => unknown) | false): JSX.Element => (
  <button type="button" key={label} disabled={!act} onClick={() => act && act()}>
    <bdi class="ellipsis">{label}</bdi>
  </button>
)

export function LayoutMenu(): JSX.Element {
  const hidden = hiddenCharts.value
  const label = hidden.length > 0 ? `Layout (${hidden.length} hidden)` : 'Layout'
  const add = (): void => {
    go({ filter: '', tab: 'charts' })
    addSection()
  }
  return (
    <Menu label={label} trigger={label} class="layout-menu">
      <label>
        Columns
        <select
          value={chartColumns.value}
          onChange={(event) => (chartColumns.value = Number(event.currentTarget.value))}
        >
          {COLUMNS.map((columns) => (
            <option key={columns} value={columns}>
              {columns || 'Auto'}
            </option>
          ))}
        </select>
      </label>
      {item('Add section', add)}
      {hidden.length > 0 && <hr />}
      {hidden.map((name) => item(`Show ${name}`, () => (hiddenCharts.value = toggled(hidden, name))))}
    </Menu>
  )
}

export function SectionItems({ section, shown }: Placed): JSX.Element {
  const { id } = section
  const move = (label: string, by: number): JSX.Element => {
    const other = shown[shown.indexOf(section) + by]
    return item(
      label,
      other !== undefined &&
        (() => {
          arrange(withSectionAt(arrangement.peek(), shown, id, other.id))
          refocus(id)
        }),
    )
  }
  const remove = (): void => {
    arrange(arrangement.peek().filter((one) => one.id !== id))
    refocus(id)
  }
  return (
    <>
      {item('Edit title and text', () => (edited.value = id))}
      {move('Move up', -1)}
      {move('Move down', 1)}
      {isOwnSection(section) && item('Delete section', remove)}
    </>
  )
}

export function ChartItems({ name }: { name: string }): JSX.Element | null {
  const place = useContext(Place)
  if (place === null) return null
  const { section, shown } = place
  const moveTo = (id: string, other?: string) => (): void => {
    if (id === PINNED) pinned.value = moved(pinned.peek(), name, other ?? name)
    else arrange(withChartAt(arrangement.peek(), shown, name, id, other))
    refocus(id, name)
  }
  const move = (label: string, by: number): JSX.Element => {
    const other = section.names[section.names.indexOf(name) + by]
    return item(label, other !== undefined && moveTo(section.id, other))
  }
  const hide = (): void => {
    hiddenCharts.value = [...hiddenCharts.peek(), name]
    refocus(section.id)
  }
  return (
    <>
      <hr />
      {move('Move earlier', -1)}
      {move('Move later', 1)}
      {section.id !== PINNED && (
        <label>
          Section
          <select
            aria-label="Section"
            value={section.id}
            onChange={(event) => moveTo(event.currentTarget.value)()}
          >
            {shown.map(({ id, title }) => (
              <option key={id} value={id}>
                {title}
              </option>
            ))}
          </select>
        </label>
      )}
      {item('Hide chart', hide)}
    </>
  )
}
