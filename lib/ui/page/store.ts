/** What the page knows: the view, which is also its link, and the runs, which it asks for again and again. */
import { batch, computed, signal, untracked } from '@preact/signals'
import { nestedHint } from '../../reader/core-filter-fields.ts'
import { parseFilter } from '../../reader/core-filter.ts'
import { linkOf, viewOf, type View } from '../model/core-link.ts'
import { isFixed, runsOfReport } from '../model/core-report.ts'
import {
  DEFAULT_SELECTION, newestFirst, selectionOf, visibleOf, type Selection,
} from '../model/core-workspace.ts'
import type { RunLine } from '../types.ts'
import { served } from './client.ts'
import { preference, temporary, type Temporary } from './preferences.ts'
import { isSaved, saved } from './saved.ts'
import { report } from './views/report.ts'

/** How often (ms) a page that is seen asks for news. */
export const NEWS_MS = 2000

export const client = isSaved() ? saved() : served
/** A saved page that nobody has chosen anything in shows what it was saved for. */
export const viewOfLocation = (): View => viewOf(location.hash || document.body.dataset['view'] || '')

export const view = signal<View>(viewOfLocation())
/** In a large directory, they have only the metrics in `loadedMetrics`; see `withAllMetrics`. */
export const runs = signal<ReadonlyMap<string, RunLine>>(new Map())
/** Null: all. */
export const loadedMetrics = signal<readonly string[] | null>(null)
/** All metrics of the runs whose charts are shown, if `runs` lacks some. */
export const allMetrics = signal<ReadonlyMap<string, RunLine['metrics']>>(new Map())
/** The server's error for the filter. It knows the names that the page has not loaded. */
export const serverFilterError = signal('')
/** True while the pages of a large directory arrive, at first or with a new column. */
export const isPaging = signal(false)
/** See `RunsAnswer.unread`. */
export const unreadRuns = signal(0)
/** See `RunsAnswer.cached`. */
export const cachedView = signal('')
export const dir = signal('')
/** Why there is no news; '': there is. */
export const problem = signal('')
/** Grows with each look at the server: who shows a live run asks anew then. */
export const news = signal(0)

/** False until the whole run list has arrived. */
export const isLoaded = signal(false)

// Signals of single fields, so that a zoom or a change of smoothing does not filter the runs again.
const runFilter = computed(() => view.value.runFilter)
export const groupBy = computed(() => view.value.groupBy)
export const metricSearch = computed(() => view.value.filter)
export const showArchived = computed(() => view.value.showArchived)
export const project = computed(() => view.value.project)
export const sort = computed(() => view.value.sort)
/** The run that tables show differences from. No filter hides it. */
export const baselineRun = computed(() => allRuns.value.find(({ id }) => id === view.value.baseline))
const isGrouped = computed(() => view.value.groupBy !== '')
const linkedKey = computed(() =>
  JSON.stringify(view.value.runs.length > 0 ? view.value.runs : view.value.shown))
/** The runs that the link names. */
export const linked = computed(() => JSON.parse(linkedKey.value) as string[])

/** By run; see table/extremes.ts. */
export const extremes = signal<ReadonlyMap<string, NonNullable<RunLine['extremes']>>>(new Map())

function withExtremes(run: RunLine): RunLine {
  const own = extremes.value.get(run.id)
  return own === undefined ? run : { ...run, extremes: own }
}

/** Every run, newest first. */
export const allRuns = computed(() => newestFirst(runs.value.values().map(withExtremes)))
export const projectRuns = computed(() =>
  allRuns.value.filter((run) => ['', run.project].includes(project.value)))
const filter = computed(() => parseFilter(runFilter.value, allRuns.value, showArchived.value))
/** What is wrong with `View.runFilter`; '': it is valid. An invalid filter hides no run. */
export const filterError = computed(() => filter.value.error === null ? ''
  : loadedMetrics.value === null ? filter.value.error.message : serverFilterError.value)
export const noMatchHint = computed(() => nestedHint(filter.value.columns, allRuns.value))
/** Whether a report's runs are listed in place of those that match its filter now. */
export const hasFixedRuns = computed(() => isFixed(report.value, view.value))
/**
 * The project's runs that match `View.runFilter`, newest first. A run that the link names is included even
 * if it is archived or in another project.
 */
export const filteredRuns = computed(() => {
  if (hasFixedRuns.value) return runsOfReport(report.value, allRuns.value, linked.value)
  const named = new Set(linked.value)
  const { matches } = filter.value
  const chosen = project.value
  return allRuns.value.filter((run) => named.has(run.id)
    ? matches({ ...run, archived: false }) || matches(run)
    : (chosen === '' || run.project === chosen) && matches(run))
})

const stored = preference<Selection>('selection', DEFAULT_SELECTION)
/** Runs named in the link replace the stored selection. */
export const selection = computed((): Selection =>
  linked.value.length === 0 ? stored.value : selectionOf(linked.value))
/** The runs that the workspace draws, newest first. */
export const visibleRuns = computed(() =>
  visibleOf(filteredRuns.value, selection.value, isGrouped.value, sort.value).map(withAllMetrics))

export function withAllMetrics(run: RunLine): RunLine {
  const metrics = allMetrics.value.get(run.id)
  return metrics === undefined ? run : { ...run, metrics }
}

/** A run whose charts are shown. */
export const chartedRun = (id: string): RunLine | undefined => untracked(() => {
  const run = runs.value.get(id)
  return run && withAllMetrics(run)
})

export function select(next: Selection): void {
  batch(() => {
    stored.value = next
    if (linked.peek().length > 0) go({ runs: [], shown: [] })
  })
}

export function showRuns(ids: readonly string[], isVisible: boolean): void {
  const { others, runs: before } = selection.peek()
  const existing = Object.entries(before).filter(([id]) => runs.peek().has(id) || !isLoaded.peek())
  select({ others, runs: Object.fromEntries([...existing, ...ids.map((id) => [id, isVisible] as const)]) })
}

export const toggleRun = (id: string): void =>
  showRuns([id], !visibleRuns.peek().some((run) => run.id === id))

export const toggleBaseline = (id: string): void =>
  go({ baseline: view.peek().baseline === id ? '' : id })

export const opened = computed(() => view.value.runs.flatMap((id) => runs.value.get(id) ?? []))
export const isLive = (run: RunLine | undefined): boolean =>
  !client.isSaved && run !== undefined && run.state !== 'ended'

/**
 * Call it before loading data of these runs. The result tells whether it may be outdated: a run is live,
 * or its row has changed since, as when it has ended, or was resumed while the tab was hidden.
 */
export function outdatedCheck(ids: readonly string[]): () => boolean {
  const before = ids.map((id) => runs.peek().get(id))
  return () => ids.some((id, at) => isLive(before[at]) || runs.peek().get(id) !== before[at])
}

/**
 * Calls `load` now, and with each poll while its result is outdated or it has failed. Returns what stops it.
 *
 * @param load May resolve to `'again'` if its answer was incomplete.
 */
export function follow(ids: string | readonly string[], load: () => Promise<unknown>): () => void {
  let isOutdated: (() => boolean) | null = null
  let isLoading = false
  const update = async (): Promise<void> => {
    if (isLoading || isOutdated?.() === false) return
    isOutdated = outdatedCheck([ids].flat())
    isLoading = true
    // The request for the run list reports connection problems.
    if ((await load().catch(() => 'again')) === 'again') isOutdated = null
    isLoading = false
  }
  return news.subscribe(() => void update())
}

/** Another page is a step that "back" returns from; filters and zooms are not. */
export function go(change: Partial<View>): void {
  const isStep = 'runs' in change || 'tab' in change || 'artifact' in change || 'section' in change
  const reset = { ...('filter' in change && { page: 0 }), ...(isStep && { point: null }) }
  const next = { ...view.value, ...reset, ...change }
  record(isStep ? 'pushState' : 'replaceState', linkOf(next))
  view.value = next
}

/** The state of the history entries that this page made. An entry without it comes from a link. */
export interface HistoryEntry {
  temporary: Temporary | null
}

export function record(how: 'pushState' | 'replaceState', link: string): void {
  try {
    history[how]({ temporary: temporary.peek() } satisfies HistoryEntry, '', link)
  } catch {
    // A page within the cell of a notebook has no address of its own.
  }
}
