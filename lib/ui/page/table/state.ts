/** The rows and columns that the run table shows. Nothing is computed while the table is closed. */
import { computed, signal } from '@preact/signals'
import { partsOf } from '../../../reader/core-filter-fields.ts'
import { parseFilter, sortRuns } from '../../../reader/core-filter.ts'
import { bestOf, type BestOf } from '../../model/core-best.ts'
import type { RunGroup } from '../../model/core-groups.ts'
import { columnsOf, inOrder, sortedGroups, statisticsOf } from '../../model/core-run-table.ts'
import { RUNS_VISIBLE_MAX } from '../../limits.ts'
import type { RunLine } from '../../types.ts'
import { preference } from '../preferences.ts'
import { labelBy } from '../run-name.tsx'
import { allRuns, baselineRun, filteredRuns, go, groupBy, runs, sort, view } from '../store.ts'

/** The baseline is pinned above the other rows. */
export type TableRow = { run: RunLine } | { group: RunGroup }

// A signal of one field, so that selecting a run does not parse the filter again.
const runFilter = computed(() => view.value.runFilter)

/** The columns that the user has shown or hidden. */
export const columnChoices = preference<Record<string, boolean>>('columns', {})
const columnOrder = preference<string[]>('columnOrder', [])
export const availableColumns = computed(() => columnsOf(filteredRuns.value))
const filteredColumns = computed(() => parseFilter(runFilter.value, allRuns.value).columns)
/** Columns that the filter or the order refers to are shown too, unless the user has hidden them. */
export const columns = computed(() => {
  const used = new Set([...filteredColumns.value, sort.value.replace(/^-/, '')])
  const shown = availableColumns.value.filter(
    ({ id, isDefault }) => columnChoices.value[id] ?? (isDefault || used.has(id)),
  )
  return inOrder(shown, columnOrder.value)
})

/** Moves a shown column to the place of another. */
export function moveColumn(column: string, to: string | undefined): void {
  const ids = columns.peek().map(({ id }) => id)
  if (to === undefined || !ids.includes(column) || !ids.includes(to)) return
  columnOrder.value = ids.filter((id) => id !== column).toSpliced(ids.indexOf(to), 0, column)
}

export const hasOwnColumns = computed(
  () => Object.keys(columnChoices.value).length + columnOrder.value.length > 0,
)

export function resetColumns(): void {
  columnChoices.value = {}
  columnOrder.value = []
}

export const groups = computed(() =>
  groupBy.value === '' ? [] : sortedGroups(filteredRuns.value, groupBy.value, sort.value, labelBy.value),
)
export const sortedRuns = computed(() =>
  groups.value.length === 0
    ? sortRuns(filteredRuns.value, sort.value)
    : groups.value.flatMap((group) => group.runs),
)
/** The keys of the collapsed groups. */
export const collapsed = signal<ReadonlySet<string>>(new Set())
export const rows = computed((): TableRow[] => {
  const baseline = baselineRun.value
  const pinned = baseline === undefined ? [] : [{ run: baseline }]
  const rowsOf = (some: readonly RunLine[]): TableRow[] =>
    some.filter((run) => run !== baseline).map((run) => ({ run }))
  if (groups.value.length === 0) return [...pinned, ...rowsOf(sortedRuns.value)]
  const grouped = groups.value.flatMap((group) => [
    { group },
    ...(collapsed.value.has(group.key) ? [] : rowsOf(group.runs)),
  ])
  return [...pinned, ...grouped]
})

/** For each `metric:` column, its goal, and the best value and best group mean among the listed runs. */
export const winners = computed(() => {
  const found = new Map<string, BestOf & { bestMean: number | null }>()
  for (const { id } of columns.value) {
    const { kind, name } = partsOf(id)
    if (kind !== 'metric') continue
    const best = bestOf(filteredRuns.value, name)
    const means = groups.value.map((group) => statisticsOf(group.runs, id).mean).filter(Number.isFinite)
    const { goal } = best
    const bestMean = goal && new Set(means).size > 1 ? means.reduce((a, b) => Math[goal](a, b)) : null
    found.set(id, { ...best, bestMean })
  }
  return found
})

/** The IDs of the selected runs that still exist. */
export const selected = computed(() => new Set(view.value.chosen.filter((id) => runs.value.has(id))))

/** Whether selecting these runs again would change nothing. */
const areSelected = (some: readonly RunLine[]): boolean =>
  some.slice(0, RUNS_VISIBLE_MAX).every(({ id }) => selected.value.has(id))

/** Selects the runs, up to the number that the workspace can draw, or deselects them if they are selected. */
export function toggleSelected(some: readonly RunLine[]): void {
  const ids = new Set(some.map(({ id }) => id))
  const others = [...selected.value].filter((id) => !ids.has(id))
  go({ chosen: areSelected(some) ? others : [...others, ...[...ids].slice(0, RUNS_VISIBLE_MAX)] })
}

export function toggleGroup({ key }: Pick<RunGroup, 'key'>): void {
  const next = new Set(collapsed.value)
  if (!next.delete(key)) next.add(key)
  collapsed.value = next
}

export const openRuns = (ids: string[]): void => go({ runs: ids, filter: '' })
