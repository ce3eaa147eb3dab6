/** The sidebar's list of runs. Only the rows on screen are rendered, however many runs there are. */
import type { JSX, TargetedKeyboardEvent } from 'preact'
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks'
import { fieldOf, partsOf, sortRuns } from '../../../reader/core-filter-fields.ts'
import { USUAL } from '../../model/core-link.ts'
import { sortedGroups } from '../../model/core-run-table.ts'
import type { RunLine } from '../../types.ts'
import { Badge } from '../badge.tsx'
import { Icon } from '../icon.tsx'
import { isShortcut } from '../keys.tsx'
import { Link } from '../link.tsx'
import { Menu } from '../menu.tsx'
import { RunActions } from '../run-actions.tsx'
import { chooseColour, colourOfRun, dashOfRun, palette } from '../run-colours.ts'
import {
  clearHighlight,
  highlighting,
  labelOfRun,
  MiddleCut,
  nameOf,
  RunName,
  spokenNameOf,
} from '../run-name.tsx'
import { labelRoom } from './resizer.tsx'
import { baselineRun, filteredRuns, groupBy, isLoaded, showRuns, sort, toggleRun } from '../store.ts'
import { collapsed, toggleGroup } from '../table/state.ts'
import { paramLabel } from '../table/values.tsx'
import { count, formatValue, since, titleOf } from '../words.ts'
import { listedGroups, visibleIds } from './groups.ts'

/** The height (px) of `.run-row` in shell.css. */
const ROW_PX = 46
/** Rows rendered above and below the screen, so that scrolling and the arrow keys find them. */
const SPARE_ROWS = 6

type Group = (typeof listedGroups.value)[number]
type Row = { run: RunLine; group?: Group } | { run?: undefined; group: Group }

const keyOf = ({ run, group }: Row): string => run?.id ?? `group ${group!.key}`

export function RunList({ isVisibleOnly }: { isVisibleOnly: boolean }): JSX.Element {
  const box = useRef<HTMLDivElement>(null)
  const [top, setTop] = useState(0)
  const [focused, setFocused] = useState('')
  const [groups, listed, visible] = [listedGroups.value, filteredRuns.value, visibleIds.value]
  const rows = useMemo((): Row[] => {
    const kept = (runs: readonly RunLine[]): RunLine[] => {
      const some = runs.filter(({ id }) => !isVisibleOnly || visible.has(id))
      return sort.value === USUAL.sort ? some : sortRuns(some, sort.value)
    }
    if (groups.length === 0) return kept(listed).map((run) => ({ run }))
    const order = new Map(sortedGroups(listed, groupBy.value, sort.value).map(({ key }, at) => [key, at]))
    const sorted = groups.toSorted((a, b) => (order.get(a.key) ?? 0) - (order.get(b.key) ?? 0))
    return sorted.flatMap((group) => {
      const runs = kept(group.runs)
      const members = collapsed.value.has(group.key) ? [] : runs.map((run) => ({ run, group }))
      return runs.length === 0 ? [] : [{ group }, ...members]
    })
  }, [groups, listed, visible, isVisibleOnly, sort.value, collapsed.value])
  useLayoutEffect(() => {
    // A link can select runs far down the list.
    const at = rows.findIndex(({ run }) => run !== undefined && visible.has(run.id))
    if ((at + 1) * ROW_PX > box.current!.clientHeight) box.current!.scrollTop = at * ROW_PX
  }, [isLoaded.value])
  useEffect(() => {
    const press = (event: KeyboardEvent): void => moveFocus(event, box.current!)
    addEventListener('keydown', press)
    return () => {
      removeEventListener('keydown', press)
      clearHighlight()
    }
  }, [])
  const onScreen = Math.ceil(Math.max(screen.height, innerHeight) / ROW_PX)
  const first = Math.max(0, Math.min(Math.floor(top / ROW_PX), rows.length - onScreen) - SPARE_ROWS)
  const rendered = rows.slice(first, first + onScreen + 2 * SPARE_ROWS)
  // Tab stops in one row only, and the arrow keys lead to the others.
  const tabStop =
    rendered.find((row) => keyOf(row) === focused) ?? rows[Math.ceil(top / ROW_PX)] ?? rendered[0]
  return (
    <div class="run-list" ref={box} onScroll={(event) => setTop(event.currentTarget.scrollTop)}>
      <ul style={{ height: `${rows.length * ROW_PX}px`, paddingTop: `${first * ROW_PX}px` }}>
        {rendered.map((row) => {
          const { run, group } = row
          const focus = { tabIndex: row === tabStop ? 0 : -1, onFocus: () => setFocused(keyOf(row)) }
          return run === undefined ? (
            <GroupRow key={keyOf(row)} group={group} {...focus} />
          ) : (
            <RunRow key={keyOf(row)} run={run} isVisible={visible.has(run.id)} group={group} {...focus} />
          )
        })}
      </ul>
    </div>
  )
}

/** `j` and `k` work anywhere on the page, the arrow keys only within the list. */
function moveFocus(event: KeyboardEvent, list: HTMLElement): void {
  const isWithin = list.contains(event.target as Node)
  const by = { j: 1, k: -1, ...(isWithin && { ArrowDown: 1, ArrowUp: -1 }) }[event.key]
  if (by === undefined || !isShortcut(event)) return
  event.preventDefault()
  const links = [...list.querySelectorAll<HTMLElement>('a.run-name, .group-name')]
  const at = links.findIndex((link) => link.closest('li')!.contains(event.target as Node))
  const listTop = list.getBoundingClientRect().top
  const next = at < 0 ? links.find((link) => link.getBoundingClientRect().top >= listTop) : links[at + by]
  next?.focus()
}

interface FocusProps {
  tabIndex: number
  onFocus: () => void
}

function Eye(props: {
  name: string
  isOn: boolean | 'mixed'
  tabIndex: number
  toggle: () => void
}): JSX.Element {
  const { name, isOn, tabIndex, toggle } = props
  return (
    <button
      type="button"
      class="icon eye"
      aria-label={`Show ${name}`}
      aria-pressed={isOn}
      tabIndex={tabIndex}
      onClick={toggle}
    >
      <Icon name={isOn === false ? 'eyeOff' : 'eye'} />
    </button>
  )
}

/** A sample of the line in the charts. */
function Swatch({ colour, dash }: { colour: string; dash: number[] }): JSX.Element {
  return (
    <svg class="swatch" viewBox="0 0 16 4" aria-hidden="true">
      <path d="M0 2h16" stroke={colour} stroke-dasharray={dash.join(' ')} />
    </svg>
  )
}

function ColourMenu({ run, tabIndex }: { run: RunLine; tabIndex: number }): JSX.Element {
  const swatch = <Swatch colour={colourOfRun(run.id)} dash={dashOfRun(run.id)} />
  return (
    <span class="colour-menu">
      <Menu label={`Color of ${nameOf(run)}`} class="icon" trigger={swatch} tabIndex={tabIndex}>
        {palette.value.colours.map((colour, at) => (
          <button
            type="button"
            key={colour}
            aria-label={`Color ${at + 1}`}
            onClick={() => chooseColour(run.id, at)}
          >
            <i class="colour" style={{ background: colour }} />
          </button>
        ))}
        <button type="button" onClick={() => chooseColour(run.id, null)}>
          Automatic
        </button>
      </Menu>
    </span>
  )
}

/** The value that the list is sorted by, in place of a status that most runs share. */
function Facts({ run }: { run: RunLine }): JSX.Element {
  const column = sort.value.replace(/^-/, '')
  const { kind, name } = partsOf(column)
  const value = fieldOf(run, column)
  const isUneventful = run.status === 'finished' && run.verdict.is === 'good'
  return (
    <small class="ellipsis">
      {(kind === 'field' || !isUneventful) && <Badge run={run} />}{' '}
      {baselineRun.value?.id === run.id && 'Baseline · '}
      {run.archived === true && 'Archived · '}
      {run.name === '' && labelOfRun(run.id) !== run.id.slice(-6) && `${run.id.slice(-6)} · `}
      {kind === 'field' ? (
        since(run.startedAt)
      ) : (
        <>
          <b>
            {kind !== 'param' && typeof value === 'number' ? formatValue(value, name) : paramLabel(value)}
          </b>{' '}
          {name}
        </>
      )}
    </small>
  )
}

function RunRow(
  props: FocusProps & { run: RunLine; isVisible: boolean; group: Group | undefined },
): JSX.Element {
  const { run, isVisible, group, tabIndex, onFocus } = props
  const name = nameOf(run)
  const toggleOnSpace = (event: TargetedKeyboardEvent<HTMLElement>): void => {
    if (event.key !== ' ') return
    event.preventDefault()
    toggleRun(run.id)
  }
  return (
    <li
      class={isVisible ? 'run-row' : 'run-row off'}
      data-run={run.id}
      onFocusIn={onFocus}
      {...highlighting(run.id)}
    >
      <Eye name={name} isOn={isVisible} tabIndex={tabIndex} toggle={() => toggleRun(run.id)} />
      {group === undefined ? (
        <ColourMenu run={run} tabIndex={tabIndex} />
      ) : (
        <Swatch colour={group.colour} dash={group.dash} />
      )}
      <div class="run-text" onKeyDown={toggleOnSpace}>
        <Link
          class="run-name"
          to={{ runs: [run.id] }}
          title={`${titleOf(run)}\n${run.id}`}
          aria-label={spokenNameOf(run, labelRoom.value)}
          tabIndex={tabIndex}
        >
          <RunName run={run} room={labelRoom.value} />
        </Link>
        <Facts run={run} />
      </div>
      <RunActions run={run} tabIndex={tabIndex} />
    </li>
  )
}

function GroupRow({ group, tabIndex, onFocus }: FocusProps & { group: Group }): JSX.Element {
  const ids = group.runs.map(({ id }) => id)
  const shown = ids.filter((id) => visibleIds.value.has(id)).length
  const isOn = shown === ids.length || (shown > 0 && 'mixed')
  return (
    <li
      class={shown > 0 ? 'run-row group-row' : 'run-row group-row off'}
      onFocusIn={onFocus}
      {...highlighting(ids.find((id) => visibleIds.value.has(id)) ?? '')}
    >
      <Eye
        name={`group ${group.label}`}
        isOn={isOn}
        tabIndex={tabIndex}
        toggle={() => showRuns(ids, shown === 0)}
      />
      <Swatch colour={group.colour} dash={group.dash} />
      <button
        type="button"
        class="disclosure group-name"
        title={group.label}
        aria-expanded={!collapsed.value.has(group.key)}
        tabIndex={tabIndex}
        onClick={() => toggleGroup(group)}
      >
        <span class="run-text">
          <b>
            <MiddleCut text={group.shortLabel} />
          </b>
          <small>
            {count(shown)} of {count(ids.length)} visible
          </small>
        </span>
        <Icon name="chevron" />
      </button>
    </li>
  )
}
