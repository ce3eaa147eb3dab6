/**
 * Keeps the store's runs up to date.
 *
 * Groups, sweeps and colors need every run, but few metrics. In a large directory, the server therefore
 * answers the filter and sort order with the first rows and the metrics that they need. The other runs follow
 * in pages with only these metrics, and later polls carry only changes. Runs with charts get all metrics.
 */
import { batch, computed } from '@preact/signals'
import { partsOf } from '../../reader/core-filter-fields.ts'
import { pageOf } from '../model/core-link.ts'
import { RUNS_VISIBLE_AT_FIRST } from '../limits.ts'
import { extrasOf } from '../model/core-views.ts'
import type { RunLine, RunPageAsked } from '../types.ts'
import { runQueries } from './client.ts'
import { replaceLayout } from './preferences.ts'
import {
  allMetrics,
  client,
  dir,
  isLoaded,
  isPaging,
  unreadRuns,
  cachedView,
  loadedMetrics,
  news,
  NEWS_MS,
  problem,
  runs,
  serverFilterError,
  view,
  visibleRuns,
} from './store.ts'
import { columnChoices } from './table/state.ts'
import { followAddress, syncView } from './views/address.ts'
import { formatDuration } from './words.ts'

/** The pause (ms) before asking again while the server is still reading runs. */
const PART_MS = 200

/** As JSON, so that only a real change counts as one. */
const query = computed(() => {
  const { runFilter: filter, sort, showArchived: archived, target, project } = view.value
  const chosen = Object.keys(columnChoices.value).filter((column) => columnChoices.value[column])
  const metrics = [...chosen, target]
    .map(partsOf)
    .flatMap(({ kind, name }) => (['field', 'param', 'summary'].includes(kind) ? [] : name))
  return JSON.stringify({ filter, sort, archived, metrics, project })
})
const charted = computed(() => {
  const page = loadedMetrics.value === null ? null : pageOf(view.value)
  const visible = page === 'workspace' ? visibleRuns.value.map(({ id }) => id) : []
  return JSON.stringify(page === 'run' ? view.value.runs.filter((id) => runs.value.has(id)) : visible)
})

let since = 0
let server: string | undefined
let namesVersion: number | undefined
/** The query and names version that `loadedMetrics` was chosen for; null before the first answer. */
let answered: string | null = null
/** While the list is loaded from its start: the runs that have not come again. The rest are deleted. */
let unconfirmed: Set<string> | null = null
/** The runs whose entry in `allMetrics` is up to date. */
const complete = new Set<string>()

const queryKey = (asked = query.peek()): string =>
  namesVersion === undefined ? '' : `${namesVersion} ${asked}`

function restart(): void {
  since = 0
  unconfirmed = new Set(runs.peek().keys())
}

function merge(changed: readonly RunLine[], gone: readonly string[]): void {
  if (changed.length === 0 && gone.length === 0) return
  const all = new Map(runs.peek())
  for (const id of gone) all.delete(id)
  for (const run of changed) all.set(run.id, run)
  runs.value = all
}

async function loadFirstRows(): Promise<void> {
  const asked = query.peek()
  const page = await runQueries.page(JSON.parse(asked) as RunPageAsked)
  namesVersion = page.namesVersion
  answered = queryKey(asked)
  serverFilterError.value = page.error
  const loaded = loadedMetrics.peek()
  const { metrics } = page
  const hasAll = metrics && loaded ? metrics.every((one) => loaded.includes(one)) : metrics === loaded
  if (hasAll) return
  batch(() => {
    loadedMetrics.value = metrics
    isPaging.value = true
    merge(page.runs, [])
  })
  restart()
}

/** Returns whether there is more. */
async function loadChanges(isNext: boolean): Promise<boolean> {
  const answer = await client.runs(since, loadedMetrics.peek(), isNext)
  // A restarted server numbers its changes anew, and does not know which runs were deleted meanwhile.
  const isRestarted = since > 0 && answer.server !== server
  server = answer.server
  if (isRestarted) {
    restart()
    return true
  }
  since = answer.now
  namesVersion = answer.namesVersion
  for (const { id } of answer.runs) {
    unconfirmed?.delete(id)
    complete.delete(id)
  }
  batch(() => {
    dir.value = answer.dir
    unreadRuns.value = answer.unread ?? 0
    const { why, ageMs = null } = answer.cached ?? {}
    const age = ageMs === null ? '' : ` from ${formatDuration(ageMs)} ago`
    cachedView.value = why === undefined ? '' : `Showing cached data${age}: ${why}`
    merge(answer.runs, answer.isPart ? answer.gone : [...answer.gone, ...(unconfirmed ?? [])])
    if (answer.isPart) return
    unconfirmed = null
    isLoaded.value = true
    isPaging.value = false
  })
  if (answer.isPart && answer.runs.length === 0) await new Promise((done) => setTimeout(done, PART_MS))
  return answer.isPart
}

/** Loads those of a few runs, so that the first charts come early. Returns whether there are more. */
async function loadAllMetrics(): Promise<boolean> {
  const wanted = new Set(JSON.parse(charted.peek()) as string[])
  for (const id of complete) if (!wanted.has(id)) complete.delete(id)
  const missing = [...wanted].filter((id) => !complete.has(id))
  const asked = missing.slice(0, RUNS_VISIBLE_AT_FIRST)
  const answer = asked.length === 0 ? [] : await runQueries.metrics(asked)
  for (const id of asked) complete.add(id)
  const kept = [...allMetrics.peek()].filter(([id]) => wanted.has(id))
  if (answer.length > 0 || kept.length < allMetrics.peek().size) {
    allMetrics.value = new Map([...kept, ...answer.map(({ id, metrics }) => [id, metrics] as const)])
  }
  return missing.length > asked.length
}

let isBusy = false
/** What was asked for meanwhile: a poll, or only what the view needs from the server's current list. */
let pending: 'poll' | 'view' | null = null

/** Requests go one after the other, so that an older answer never replaces a newer one. */
async function update(reason: 'poll' | 'view'): Promise<void> {
  if (pending !== 'poll') pending = reason
  if (isBusy) return
  isBusy = true
  while (pending !== null) {
    const isPoll: boolean = pending === 'poll'
    pending = null
    try {
      if (isPoll && !client.isSaved) await syncView()
      if (!client.isSaved && answered !== queryKey()) await loadFirstRows()
      const hasMoreRuns = await loadChanges(!isPoll)
      const hasMoreMetrics = await loadAllMetrics()
      if (hasMoreRuns || hasMoreMetrics || (!client.isSaved && answered !== queryKey())) pending ??= 'view'
      problem.value = ''
    } catch (error) {
      problem.value = messageOf(error)
    }
    if (isPoll) news.value++
  }
  isBusy = false
}

function messageOf(error: unknown): string {
  if (error instanceof TypeError) {
    return 'Cannot reach the dashboard server. This page reconnects when rankzero ui runs on this port again.'
  }
  return error instanceof Error ? error.message : String(error)
}

export function begin(): void {
  addEventListener('popstate', followAddress)
  if (client.isSaved) replaceLayout(extrasOf(document.body.dataset['view'] ?? '').layout ?? {})
  void update('poll')
  if (client.isSaved) return
  const poll = (): void => {
    if (!document.hidden) void update('poll')
  }
  document.addEventListener('visibilitychange', poll)
  setInterval(poll, NEWS_MS)
  for (const needs of [query, charted]) {
    needs.subscribe(() => {
      if (loadedMetrics.peek() !== null) void update('view')
    })
  }
}
