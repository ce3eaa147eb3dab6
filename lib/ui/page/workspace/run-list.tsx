/** The sidebar's list of runs. Only the rows on screen are rendered, however many runs there are. */
import type { JSX, TargetedKeyboardEvent } from 'preact'
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks'
import type { RunLine } from '../../types.ts'
import { Badge } from '../badge.tsx'
import { Icon } from '../icon.tsx'
import { isShortcut } from '../keys.tsx'
import { Link } from '../link.tsx'
import { RunActions } from '../run-actions.tsx'
import { colourOfRun, dashOfRun } from '../run-colours.ts'
import { filteredRuns, isLoaded, showRuns, toggleRun } from '../store.ts'
import { count, since, titleOf } from '../words.ts'
import { listedGroups, visibleIds } from './groups.ts'

/** The height (px) of `.run-row` in shell.css. */
const ROW_PX = 46
/** Rows rendered above and below the screen, so that scrolling and the Tab key find them. */
const SPARE_ROWS = 6

type Group = (typeof listedGroups.value)[number]
type Row = { run: RunLine; group?: Group } | { run?: undefined; group: Group }

export function RunList({ isVisibleOnly }: { isVisibleOnly: boolean }): JSX.Element {
  const box = useRef<HTMLDivElement>(null)
  const [top, setTop] = useState(0)
  const [groups, listed, visible] = [listedGroups.value, filteredRuns.value, visibleIds.value]
  const rows = useMemo((): Row[] => {
    const kept = (runs: readonly RunLine[]): RunLine[] =>
      runs.filter(({ id }) => !isVisibleOnly || visible.has(id))
    if (groups.length === 0) return kept(listed).map((run) => ({ run }))
    return groups.flatMap((group) => {
      const runs = kept(group.runs)
      return runs.length === 0 ? [] : [{ group }, ...runs.map((run) => ({ run, group }))]
    })
  }, [groups, listed, visible, isVisibleOnly])
  useLayoutEffect(() => {
    // A link can select runs far down the list.
    const at = rows.findIndex(({ run }) => run !== undefined && visible.has(run.id))
    if ((at + 1) * ROW_PX > box.current!.clientHeight) box.current!.scrollTop = at * ROW_PX
  }, [isLoaded.value])
  useEffect(() => {
    const press = (event: KeyboardEvent): void => moveFocus(event, box.current!)
    addEventListener('keydown', press)
    return () => removeEventListener('keydown', press)
  }, [])
  const onScreen = Math.ceil(Math.max(screen.height, innerHeight) / ROW_PX)
  const first = Math.max(0, Math.min(Math.floor(top / ROW_PX), rows.length - onScreen) - SPARE_ROWS)
  return (
    <div class="run-list" ref={box} onScroll={(event) => setTop(event.currentTarget.scrollTop)}>
      <ul style={{ height: `${rows.length * ROW_PX}px`, paddingTop: `${first * ROW_PX}px` }}>
        {rows
          .slice(first, first + onScreen + 2 * SPARE_ROWS)
          .map(({ run, group }) =>
            run === undefined ? (
              <GroupRow key={`group ${group.key}`} group={group} />
            ) : (
              <RunRow key={run.id} run={run} isVisible={visible.has(run.id)} group={group} />
            ),
          )}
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
  const links = [...list.querySelectorAll<HTMLElement>('a.run-name')]
  const at = links.findIndex((link) => link.closest('li')!.contains(event.target as Node))
  const listTop = list.getBoundingClientRect().top
  const next = at < 0 ? links.find((link) => link.getBoundingClientRect().top >= listTop) : links[at + by]
  next?.focus()
}

function Eye({
  name,
  isOn,
  toggle,
}: {
  name: string
  isOn: boolean | 'mixed'
  toggle: () => void
}): JSX.Element {
  return (
    <button type="button" class="icon eye" aria-label={`Show ${name}`} aria-pressed={isOn} onClick={toggle}>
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

function RunRow(props: { run: RunLine; isVisible: boolean; group: Group | undefined }): JSX.Element {
  const { run, isVisible, group } = props
  const name = run.name || run.project || run.id
  const toggleOnSpace = (event: TargetedKeyboardEvent<HTMLElement>): void => {
    if (event.key !== ' ') return
    event.preventDefault()
    toggleRun(run.id)
  }
  return (
    <li class={isVisible ? 'run-row' : 'run-row off'} data-run={run.id}>
      <Eye name={name} isOn={isVisible} toggle={() => toggleRun(run.id)} />
      <Swatch colour={group?.colour ?? colourOfRun(run.id)} dash={group?.dash ?? dashOfRun(run.id)} />
      <div class="run-text" onKeyDown={toggleOnSpace}>
        <Link class="run-name ellipsis" to={{ runs: [run.id] }} title={`${titleOf(run)}\n${run.id}`}>
          {name}
        </Link>
        <small class="ellipsis">
          <Badge run={run} /> {run.archived === true && 'Archived · '}
          {run.name === '' && `${run.id.slice(-6)} · `}
          {since(run.startedAt)}
        </small>
      </div>
      <RunActions run={run} />
    </li>
  )
}

function GroupRow({ group }: { group: Group }): JSX.Element {
  const ids = group.runs.map(({ id }) => id)
  const shown = ids.filter((id) => visibleIds.value.has(id)).length
  const isOn = shown === ids.length || (shown > 0 && 'mixed')
  return (
    <li class={shown > 0 ? 'run-row group-row' : 'run-row group-row off'}>
      <Eye name={`group ${group.label}`} isOn={isOn} toggle={() => showRuns(ids, shown === 0)} />
      <Swatch colour={group.colour} dash={group.dash} />
      <div class="run-text">
        <b class="ellipsis" title={group.label}>
          {group.label}
        </b>
        <small>
          {count(shown)} of {count(ids.length)} visible
        </small>
      </div>
    </li>
  )
}
