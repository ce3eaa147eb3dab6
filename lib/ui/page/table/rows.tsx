/** The header, run rows and group rows of the run table. */
import type { ComponentChildren, HTMLAttributes, JSX } from 'preact'
import { partsOf, textOf } from '../../../reader/core-filter-fields.ts'
import { goalOf, kindLabel, unfinishedStatus } from '../../model/core-best.ts'
import type { RunGroup } from '../../model/core-groups.ts'
import { differs } from '../../../reader/core-compare.ts'
import { cellOf, isAveraged, nextSort, statisticsOf } from '../../model/core-run-table.ts'
import { RUNS_VISIBLE_MAX } from '../../limits.ts'
import type { RunLine } from '../../types.ts'
import { Badge } from '../badge.tsx'
import { BestStepDialog } from '../best-step.tsx'
import { openDialog } from '../dialog.tsx'
import { EndMark } from '../end-mark.tsx'
import { Icon } from '../icon.tsx'
import { RunActions } from '../run-actions.tsx'
import { colourOfRun } from '../run-colours.ts'
import { highlighting, labelOfRun, nameOf, RunName, spokenNameOf } from '../run-name.tsx'
import { baselineRun, filteredRuns, go, toggleBaseline, view } from '../store.ts'
import { count, dateTime, formatDuration, formatValue, since } from '../words.ts'
import {
  collapsed,
  columns,
  moveColumn,
  openRuns,
  selected,
  sortedRuns,
  toggleGroup,
  toggleSelected,
  winners,
} from './state.ts'
import {
  baselineValue,
  Delta,
  differsFromBaseline,
  MetricCell,
  shortParamLabel,
  spreadLabel,
  Star,
} from './values.tsx'
import { nameRoom } from './widths.ts'

const NUMERIC_FIELDS = new Set(['startedAt', 'durationMs', 'ranks', 'points'])
const alignmentOf = (column: string): string =>
  NUMERIC_FIELDS.has(column) || partsOf(column).kind !== 'field' ? 'number' : ''

function Selector({ runs, label }: { runs: readonly RunLine[]; label: string }): JSX.Element {
  const isAll = runs.every(({ id }) => selected.value.has(id))
  return (
    <input
      type="checkbox"
      checked={isAll}
      indeterminate={!isAll && runs.some(({ id }) => selected.value.has(id))}
      aria-label={label}
      onChange={({ currentTarget }) => {
        // The click has checked the box, even if the limit leaves some runs unselected.
        Object.assign(currentTarget, { checked: isAll, indeterminate: false })
        toggleSelected(runs)
      }}
    />
  )
}

function noteOf(column: string): string {
  const best = winners.value.get(column)
  if (best !== undefined) return kindLabel(best)
  const { kind } = partsOf(column)
  return kind === 'field' || kind === 'metric' ? '' : kind === 'param' ? 'config' : kind
}

const COLUMN_TYPE = 'application/x-rankzero-column'

/** Event handlers that move a column when its header is dragged, or with Shift and an arrow key. */
const moving = (column: string): HTMLAttributes<HTMLTableCellElement> => ({
  draggable: true,
  onDragStart: (event) => event.dataTransfer!.setData(COLUMN_TYPE, column),
  onDragOver: (event) => event.preventDefault(),
  onDrop: (event) => moveColumn(event.dataTransfer!.getData(COLUMN_TYPE), column),
  onKeyDown: ({ key, shiftKey, target }) => {
    const by = { ArrowLeft: -1, ArrowRight: 1 }[key]
    if (by === undefined || !shiftKey) return
    const ids = columns.peek().map(({ id }) => id)
    moveColumn(column, ids[ids.indexOf(column) + by])
    // Moving an element takes the focus from it.
    requestAnimationFrame(() => (target as HTMLElement).focus())
  },
})

function Heading(props: { column: string; title: string; children?: ComponentChildren }): JSX.Element {
  const { column, title, children } = props
  const { sort } = view.value
  const order = sort === column ? 'ascending' : sort === `-${column}` ? 'descending' : undefined
  const note = noteOf(column)
  return (
    <th
      scope="col"
      class={alignmentOf(column)}
      aria-sort={order}
      data-column={column}
      {...(column !== 'name' && moving(column))}
    >
      <div>
        {children}
        <button
          type="button"
          title={title}
          aria-label={`Sort by ${title}${note && `, ${note}`}`}
          onClick={() => go({ sort: nextSort(sort, column, filteredRuns.value) })}
        >
          <span>
            <span class="ellipsis">{title}</span>
            {order && (order === 'ascending' ? '↑' : '↓')}
          </span>{' '}
          {note && <small>{note}</small>}
        </button>
      </div>
    </th>
  )
}

export function HeaderRow(): JSX.Element {
  const all = sortedRuns.value
  const label = all.length > RUNS_VISIBLE_MAX ? `Select the first ${RUNS_VISIBLE_MAX} runs` : 'Select all'
  return (
    <tr aria-rowindex={1}>
      <Heading column="name" title="Name">
        <Selector runs={all} label={label} />
      </Heading>
      {columns.value.map(({ id, title }) => (
        <Heading key={id} column={id} title={title} />
      ))}
      <th scope="col" class="row-actions" aria-label="Actions" />
    </tr>
  )
}

function labelOf(value: unknown, column: string): string {
  const { kind, name } = partsOf(column)
  if (kind === 'param' || value === undefined) return shortParamLabel(value, column)
  if (value === null) return '–'
  if (typeof value !== 'number') return textOf(value)
  if (column === 'startedAt') return since(value)
  return column === 'durationMs' ? formatDuration(value) : formatValue(value, name)
}

function Cell({ run, column }: { run: RunLine; column: string }): JSX.Element {
  const best = winners.value.get(column)
  if (best !== undefined) {
    const open = (): void => openDialog(<BestStepDialog run={run} metric={best.metric} />)
    return <MetricCell run={run} of={best} onOpen={open} />
  }
  if (column === 'status') {
    return (
      <td>
        <Badge run={run} />
      </td>
    )
  }
  if (column === 'tags') {
    return (
      <td title={run.tags.join(', ')}>
        {run.tags.map((tag) => (
          <span class="tag" key={tag}>
            {tag}
          </span>
        ))}
      </td>
    )
  }
  const value = cellOf(run, column)
  const label = labelOf(value, column)
  const isDim = label === '–' || column === 'startedAt' || column === 'durationMs'
  const tone = column === 'verdict' ? `verdict ${run.verdict.is}` : isDim ? 'dim' : ''
  const exact =
    column === 'startedAt' ? dateTime(Number(value)) : column === 'durationMs' ? '' : textOf(value)
  return (
    <td class={`${alignmentOf(column)} ${tone}`} title={label === '–' ? '' : exact} data-column={column}>
      {partsOf(column).kind === 'param' && differsFromBaseline(column, run) ? <mark>{label}</mark> : label}
      <ColumnDelta value={value} column={column} run={run} />
    </td>
  )
}

function ColumnDelta({
  value,
  column,
  run,
}: {
  value: unknown
  column: string
  run?: RunLine
}): JSX.Element | null {
  const { kind, name } = partsOf(column)
  if (baselineRun.value === undefined || kind === 'field' || kind === 'param') return null
  const { goal } = winners.value.get(column) ?? goalOf([baselineRun.value], name)
  const from = baselineValue(column, run)
  return <Delta {...{ value, from, name, goal }} run={kind === 'summary' ? undefined : run} />
}

interface RowProps {
  index: number
  /** Whether the keyboard cursor is on this row. */
  isCurrent: boolean
}

export function RunRow({ run, index, isCurrent }: RowProps & { run: RunLine }): JSX.Element {
  const { id } = run
  const open = (event: MouseEvent): void => {
    if (event.ctrlKey || event.metaKey || event.shiftKey) return
    event.preventDefault()
    openRuns([id])
  }
  const isBaseline = baselineRun.value?.id === id
  return (
    <tr
      class={`${isCurrent ? 'here' : ''} ${isBaseline ? 'baseline' : ''}`}
      {...highlighting(id)}
      data-run={id}
      aria-rowindex={index + 2}
      aria-selected={selected.value.has(id)}
    >
      <th scope="row">
        <div>
          <Selector runs={[run]} label={`Select ${id}`} />
          <i class="colour" style={{ background: colourOfRun(id) }} />
          <a
            aria-label={spokenNameOf(run, nameRoom.value)}
            href={`#/run/${encodeURIComponent(id)}`}
            title={`${nameOf(run)} (${id})`}
            onClick={open}
          >
            <RunName run={run} room={nameRoom.value} />
          </a>
          <small class="spacer">
            {isBaseline
              ? 'baseline'
              : run.archived
                ? 'archived'
                : labelOfRun(id) !== id.slice(-6) && id.slice(-6)}
          </small>
          <button
            type="button"
            class="icon flag"
            title={isBaseline ? 'Remove baseline' : 'Set as baseline'}
            aria-label={`Use ${nameOf(run)} as the baseline`}
            aria-pressed={isBaseline}
            onClick={() => toggleBaseline(id)}
          >
            <Icon name="flag" />
          </button>
        </div>
      </th>
      {columns.value.map((column) => (
        <Cell key={column.id} run={run} column={column.id} />
      ))}
      <td class="row-actions">
        <RunActions run={run} />
      </td>
    </tr>
  )
}

function GroupCell({ runs, column }: { runs: readonly RunLine[]; column: string }): JSX.Element {
  if (!isAveraged(column)) {
    const isShared = (column === 'group' || partsOf(column).kind === 'param') && !differs(runs, column)
    return <td class={alignmentOf(column)}>{isShared && labelOf(cellOf(runs[0]!, column), column)}</td>
  }
  const { mean, std, count: n } = statisticsOf(runs, column)
  if (n === 0) return <td class="number dim">–</td>
  const best = winners.value.get(column)
  const spread = n > 1 ? `, sample standard deviation ${std}` : ''
  return (
    <td
      class={mean === best?.bestMean ? 'number winner' : 'number'}
      title={`Mean ${mean}${spread} (${n} of ${runs.length} runs)`}
      data-column={column}
      data-mean={mean}
      data-std={std}
    >
      <EndMark run={best && runs.find(unfinishedStatus)} of="A run of this group" />
      {mean === best?.bestMean && <Star of={best} what="mean" />}
      {labelOf(mean, column)}
      <small>{spreadLabel({ std, count: n }, runs.length, column)}</small>
      <ColumnDelta value={mean} column={column} />
    </td>
  )
}

export function GroupRow({ group, index, isCurrent }: RowProps & { group: RunGroup }): JSX.Element {
  const { key, label, runs } = group
  return (
    <tr class={isCurrent ? 'group here' : 'group'} aria-rowindex={index + 2}>
      <th scope="row">
        <div>
          <Selector runs={runs} label={`Select group ${label}`} />
          <button
            type="button"
            title={label}
            aria-expanded={!collapsed.value.has(key)}
            onClick={() => toggleGroup(group)}
          >
            <Icon name="chevron" />
            <span class="ellipsis">{group.shortLabel}</span>
          </button>
          <small>n = {count(runs.length)}</small>
        </div>
      </th>
      {columns.value.map(({ id }) => (
        <GroupCell key={id} runs={runs} column={id} />
      ))}
      <td class="row-actions" />
    </tr>
  )
}
