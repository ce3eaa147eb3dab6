/**
 * What is seen, as the part of a link behind `#`, and back. Pure.
 *
 * Only what differs from the usual view is in it, so that links stay short. What it says wrongly is left out.
 */
import {
  type NamedOptions, type OpenPoint, parseOptions, parsePoint, parseSpan, type Span,
} from './core-chart-options.ts'

export interface View {
  /** The top-level page that is shown when no run and no artifact is open. */
  section: 'workspace' | 'runs' | 'sweep'
  /** One run opens its run page; several open the workspace with exactly these runs visible. */
  runs: string[]
  /** The visible runs of a copied workspace link; empty: the browser's own selection. */
  shown: string[]
  /** A run filter, shared by the workspace, the run table and the sweep page. */
  runFilter: string
  /** The column that runs are grouped by; '': not grouped. */
  groupBy: string
  showArchived: boolean
  /** The project whose runs are listed; '': all. */
  project: string
  /** The ID of the run that tables show differences from; '': none. */
  baseline: string
  /** The metric at whose best step the differences view shows all metrics; '': their best or last values. */
  atBest: string
  /** Part of a run page. */
  tab: 'charts' | 'ranks' | 'media' | 'console' | 'system' | 'artifacts' | 'about'
  /** Seen in place of the list of runs: a name, a version, or '' for all artifacts; null: the list. */
  artifact: string | null
  /** Of a long table of artifacts, counted from 0. */
  page: number
  /** Chosen in the list. */
  chosen: string[]
  /** The search box of the current page: metrics, log lines or artifacts. */
  filter: string
  /** Column of the list; with `-` in front the highest is first. */
  sort: string
  /** What charts go by: `step`, `time`, or a metric; '': each uses its declared axis, or the step. */
  x: string
  /** Steps that are seen; null: all, also those to come. */
  from: number | null
  to: number | null
  /** 0 to 0.99. */
  smooth: number
  isLog: boolean
  /** The y range of each chart leaves out values far from the rest. */
  ignoresOutliers: boolean
  /** The overlays and other options of single charts. */
  charts: NamedOptions[]
  /** Metric searches that are kept as combined charts. */
  patterns: string[]
  /** Refines `from` and `to` for the charts on its axis. It has no effect without them. */
  span: Span | null
  /** The role of `rank`; '': any. */
  rankRole: string
  /** Whose curves and lines are shown beside those of all, or alone; null: nobody's. */
  rank: number | null
  /** Where the console begins; null: at its end. */
  step: number | null
  /** Instead, the moment that it shows, in ms since the epoch. Metrics may count different steps. */
  time: number | null
  /** What the map of ranks shows: `own`, `late` or `metric:<name>`; '': what tells most of this run. */
  map: string
  /** The Sweep page's target, its direction, and the plotted hyperparameter; '': the default. */
  target: string
  goal: 'min' | 'max' | ''
  param: string
  /** The hyperparameters in its parallel coordinates; empty: the most important. */
  axes: string[]
  /** Of its ranks, from top to bottom. */
  order: 'rank' | 'highest'
  /** What ranks are grouped by: `role`, `host` or `mesh:<dimension>`; '': not grouped. */
  rankGroup: string
  /** The hyperparameters that label runs and groups; empty: their names. */
  labelBy: string[]
  point: OpenPoint | null
  /** Charts also draw the values that rewinds have abandoned. */
  showsAbandoned: boolean
  /** The chosen step of each media section, as `<step>:<section>`. The others show their newest. */
  mediaSteps: string[]
  /** The column of a table of artifact versions, as in `sort`; '': the newest is first. */
  versionSort: string
  /** That table has a column for each metric. */
  showsAllMetrics: boolean
}

export const USUAL: Readonly<View> = {
  rankGroup: '', labelBy: [], point: null, showsAbandoned: false, mediaSteps: [], versionSort: '',
  ignoresOutliers: false, charts: [], patterns: [], span: null, rankRole: '', time: null,
  showsAllMetrics: false,
  runs: [], tab: 'charts', chosen: [], filter: '', sort: '-startedAt', x: '', from: null, to: null,
  smooth: 0, isLog: false, rank: null, step: null, map: '', order: 'rank', artifact: null, page: 0,
  section: 'workspace', shown: [], runFilter: '', groupBy: '', showArchived: false,
  target: '', goal: '', param: '', axes: [], project: '', baseline: '', atBest: '',
}
const TABS: readonly string[] = ['charts', 'ranks', 'media', 'console', 'system', 'artifacts', 'about']
const ORDERS: readonly string[] = ['rank', 'highest']

export function linkOf(view: View): string {
  const { tab, chosen, filter, sort, x, from, to, smooth, isLog, rank, step, map, order, page } = view
  const more = new URLSearchParams()
  if (tab !== USUAL.tab) more.set('tab', tab)
  // On `#/`, the keys `chosen`, `q` and `sort` mark a link to the run table: see `viewOf`.
  const isHome = pathOf(view) === '/'
  if (!isHome) for (const run of chosen) more.append('chosen', run)
  if (filter !== '') more.set(isHome ? 'metrics' : 'q', filter)
  if (sort !== USUAL.sort) more.set(isHome ? 'by' : 'sort', sort)
  for (const run of view.shown) more.append('show', run)
  if (view.runFilter !== '') more.set('filter', view.runFilter)
  if (view.groupBy !== '') more.set('group', view.groupBy)
  if (view.showArchived) more.set('archived', '1')
  for (const key of ['target', 'goal', 'param'] as const) if (view[key] !== '') more.set(key, view[key])
  for (const key of ['project', 'baseline'] as const) if (view[key] !== '') more.set(key, view[key])
  for (const name of view.axes) more.append('axis', name)
  if (view.atBest !== '') more.set('best', view.atBest)
  if (x !== USUAL.x) more.set('x', x)
  if (from !== null) more.set('from', String(from))
  if (to !== null) more.set('to', String(to))
  if (smooth !== 0) more.set('smooth', String(smooth))
  if (isLog) more.set('log', '1')
  if (view.ignoresOutliers) more.set('outliers', '0')
  for (const options of view.charts) more.append('chart', JSON.stringify(options))
  for (const pattern of view.patterns) more.append('pattern', pattern)
  if (view.span !== null && from !== null) more.set('span', JSON.stringify(view.span))
  if (view.rankRole !== '' && rank !== null) more.set('role', view.rankRole)
  if (rank !== null) more.set('rank', String(rank))
  if (step !== null) more.set('step', String(step))
  if (view.time !== null) more.set('time', String(view.time))
  if (map !== '') more.set('map', map)
  if (order !== USUAL.order) more.set('order', order)
  if (view.rankGroup !== '') more.set('ranks', view.rankGroup)
  for (const name of view.labelBy) more.append('label', name)
  if (view.point !== null) more.set('point', JSON.stringify(view.point))
  if (view.showsAbandoned) more.set('abandoned', '1')
  for (const one of view.mediaSteps) more.append('media', one)
  if (view.versionSort !== '') more.set('versions', view.versionSort)
  if (view.showsAllMetrics) more.set('all', '1')
  if (page !== 0) more.set('page', String(page + 1))
  const query = more.toString()
  return `#${pathOf(view)}${query === '' ? '' : `?${query}`}`
}

export function pageOf({ runs, artifact, section }: View): View['section'] | 'run' | 'artifacts' {
  if (runs.length > 0) return runs.length === 1 ? 'run' : 'workspace'
  return artifact === null ? section : 'artifacts'
}

function pathOf({ runs, artifact, section }: View): string {
  if (runs.length > 0) return `/run/${runs.map(encodeURIComponent).join('+')}`
  if (artifact === null) return section === 'workspace' ? '/' : `/${section}`
  return artifact === '' ? '/artifacts' : `/artifacts/${encodeURIComponent(artifact).replace('%3A', ':')}`
}

export function viewOf(link: string): View {
  const [path = '', query = ''] = link.replace(/^#/, '').split('?', 2)
  const more = new URLSearchParams(query)
  const names = /^\/run\/(.+)$/.exec(path)?.[1] ?? ''
  const artifact = /^\/artifacts(?:\/(.*))?$/.exec(path)
  const number = (name: string): number | null => {
    const text = more.get(name) ?? ''
    return text === '' || !Number.isFinite(Number(text)) ? null : Number(text)
  }
  const [tab, order] = [more.get('tab') ?? '', more.get('order') ?? '']
  const search = more.get('q') ?? more.get('metrics') ?? ''
  return {
    section: path === '/runs' ? 'runs' : path === '/sweep' ? 'sweep' : 'workspace',
    shown: more.getAll('show'), runFilter: more.get('filter') ?? '',
    groupBy: more.get('group') ?? '', showArchived: more.get('archived') === '1',
    target: more.get('target') ?? '', param: more.get('param') ?? '', axes: more.getAll('axis'),
    goal: (['min', 'max'] as const).find((goal) => goal === more.get('goal')) ?? '',
    runs: names.split('+').filter((name) => name !== '').map(plain),
    tab: TABS.includes(tab) ? tab as View['tab'] : USUAL.tab,
    chosen: more.getAll('chosen'), filter: search,
    sort: more.get('sort') ?? more.get('by') ?? USUAL.sort,
    project: more.get('project') ?? '', baseline: more.get('baseline') ?? '', atBest: more.get('best') ?? '',
    x: more.get('x') || USUAL.x, from: number('from'), to: number('to'),
    smooth: Math.min(0.99, Math.max(0, number('smooth') ?? 0)), isLog: more.get('log') === '1',
    rank: number('rank'), step: number('step'), map: more.get('map') ?? '',
    rankGroup: more.get('ranks') ?? '', time: number('time'), showsAllMetrics: more.get('all') === '1',
    labelBy: more.getAll('label'), point: parsePoint(more.get('point') ?? ''),
    ignoresOutliers: more.get('outliers') === '0', charts: more.getAll('chart').flatMap(parseOptions),
    patterns: more.getAll('pattern'), span: parseSpan(more.get('span') ?? ''),
    rankRole: more.get('role') ?? '', showsAbandoned: more.get('abandoned') === '1',
    mediaSteps: more.getAll('media'), versionSort: more.get('versions') ?? '',
    order: ORDERS.includes(order) ? order as View['order'] : USUAL.order,
    artifact: artifact && plain(artifact[1] ?? ''), page: Math.max(0, Math.floor(number('page') ?? 1) - 1),
  }
}

function plain(name: string): string {
  try {
    return decodeURIComponent(name)
  } catch {
    return name
  }
}
