/** The columns, rows and CSV export of the run table. Pure. */
import { differs } from '../../reader/core-compare.ts'
import { fieldOf, namesOf, partsOf, sortRuns, textOf } from '../../reader/core-filter-fields.ts'
import { csvLine } from '../../record/csv.ts'
import { declaredMetrics, goalOf } from './core-best.ts'
import { groupRuns, isSeed, meanAndStd, mergedParams, type RunGroup } from './core-groups.ts'
import { importanceFor } from './core-importance.ts'
import { commonMetrics, inSight } from './core-list.ts'
import { TABLE_COLUMNS_AT_FIRST, TABLE_COLUMNS_FEW } from '../limits.ts'
import type { RunLine } from '../types.ts'

export interface TableColumn {
  /** A column of `fieldOf`, or `verdict` for the status sentence. */
  id: string
  title: string
  section: 'Run' | 'Metrics' | 'Hyperparameters' | 'Summary'
  /** Whether it is shown unless the user chooses otherwise. */
  isDefault: boolean
}

const field = (id: string, title: string, isDefault: boolean): TableColumn => ({
  id,
  title,
  section: 'Run',
  isDefault,
})

/** Importance is estimated from this many runs, since the table is rebuilt whenever a live run changes. */
const IMPORTANCE_SAMPLE = 200

/** Those that explain most of the metric come first, and seeds last. Live runs would keep reordering them. */
function byImportance(runs: readonly RunLine[], params: readonly string[], metric = ''): string[] {
  const column = `metric:${metric}`
  const sample = runs.filter(({ state }) => state === 'ended').slice(0, IMPORTANCE_SAMPLE)
  const scored = sample.filter((run) => fieldOf(run, column) !== undefined)
  const [targets, { goal }] = [scored.map((run) => Number(fieldOf(run, column))), goalOf(scored, metric)]
  const importanceOf = importanceFor(targets, goal, 0)
  const scoreOf = (name: string): number => {
    const values = scored.map((run) => fieldOf(run, `param:${name}`))
    return isSeed(name) ? -1 : (importanceOf(name, values).score ?? 0)
  }
  const scores = new Map(params.map((name) => [name, scoreOf(name)]))
  return params.toSorted((a, b) => scores.get(b)! - scores.get(a)!)
}

/** The columns in `order` change places among themselves, and the others stay where they are. */
export function inOrder(columns: readonly TableColumn[], order: readonly string[]): TableColumn[] {
  const moved = [...new Set(order)].flatMap((id) => columns.find((column) => column.id === id) ?? [])
  const queue = moved.values()
  return columns.map((column) => (moved.includes(column) ? queue.next().value! : column))
}

const extremesOf = (metric: string): string[] => [goalOf([], metric).goal ?? ['min', 'max']].flat()

/** Every column besides the name that these runs can fill, in table order. */
export function columnsOf(runs: readonly RunLine[]): TableColumn[] {
  const declared = declaredMetrics(runs)
  const others = inSight(namesOf(runs, 'metric')).filter((name) => !declared.includes(name))
  const common = commonMetrics(runs, TABLE_COLUMNS_FEW).filter((name) => !declared.includes(name))
  const leading = declared.length > 0 ? [] : common.slice(0, 2)
  const alphabetical = [...namesOf(runs, 'param')].toSorted()
  const merged = mergedParams(runs)
  const independent = byImportance(runs, [...merged.keys()].sort(), declared[0] ?? common[0])
  const varying = [...independent, ...[...merged.values()].flat()]
  const params = [...new Set([...varying, ...alphabetical])]
  const summary = [...namesOf(runs, 'summary')].toSorted()
  const named = (section: TableColumn['section'], kind: string, names: string[], shown: string[]) =>
    names.map((title) => ({ id: `${kind}:${title}`, title, section, isDefault: shown.includes(title) }))
  const shownParams =
    varying.length > 0 ? varying.slice(0, TABLE_COLUMNS_AT_FIRST) : params.slice(0, TABLE_COLUMNS_FEW)
  const hasAny = (test: (run: RunLine) => unknown): boolean => runs.some(test)
  return [
    field('status', 'Status', true),
    field('project', 'Project', differs(runs, 'project')),
    ...named('Metrics', 'metric', declared, declared.slice(0, TABLE_COLUMNS_AT_FIRST)),
    ...named('Metrics', 'last', declared, []),
    ...named('Metrics', 'metric', leading, leading),
    ...named('Hyperparameters', 'param', params, shownParams),
    ...named(
      'Metrics',
      'metric',
      others.filter((name) => !leading.includes(name)),
      common.slice(0, Math.max(1, TABLE_COLUMNS_FEW - declared.length)),
    ),
    ...others.flatMap((name) => extremesOf(name).flatMap((kind) => named('Metrics', kind, [name], []))),
    field(
      'key',
      'Key',
      hasAny(({ name, key }) => name && key && name !== key),
    ),
    field('user', 'User', new Set(runs.flatMap(({ user }) => user ?? [])).size > 1),
    field(
      'group',
      'Group',
      hasAny(({ group }) => group),
    ),
    field(
      'tags',
      'Tags',
      hasAny(({ tags }) => tags.length),
    ),
    ...named('Summary', 'summary', summary, summary.slice(0, TABLE_COLUMNS_FEW)),
    field('startedAt', 'Started', true),
    field('durationMs', 'Duration', true),
    field(
      'ranks',
      'Ranks',
      hasAny(({ ranks }) => ranks > 1),
    ),
    field('points', 'Points', false),
    field(
      'verdict',
      'Details',
      hasAny(({ verdict }) => verdict.is !== 'good'),
    ),
    field(
      'notes',
      'Notes',
      hasAny(({ notes }) => notes),
    ),
    field('id', 'ID', false),
  ]
}

/** The value of a cell; undefined or null if the run has none. */
export function cellOf(run: RunLine, column: string): unknown {
  // The number of ranks is unknown until one of them calls init().
  if (column === 'ranks' && run.ranks === 0) return null
  return column === 'verdict' ? run.verdict.text : fieldOf(run, column)
}

/** The order after a click on a header. The first click puts the best, newest or largest first. */
export function nextSort(sort: string, column: string, runs: readonly RunLine[]): string {
  if (sort === column) return `-${column}`
  if (sort === `-${column}`) return column
  const { kind, name } = partsOf(column)
  if (kind === 'min' || kind === 'max') return kind === 'min' ? column : `-${column}`
  // Runs of earlier versions may not store their goal. Without runs, `goalOf` goes by the name.
  const isAscending =
    kind === 'metric' || kind === 'last' || kind === 'summary'
      ? (goalOf(runs, name).goal ?? goalOf([], name).goal) === 'min'
      : !['startedAt', 'durationMs', 'ranks', 'points', 'verdict'].includes(column)
  return isAscending ? column : `-${column}`
}

/** Whether group rows show the mean of a column. */
export const isAveraged = (column: string): boolean =>
  column === 'durationMs' || !['field', 'param'].includes(partsOf(column).kind)

/** The mean and sample standard deviation of the finite values in a column, and their number. */
export const statisticsOf = (runs: readonly RunLine[], column: string): ReturnType<typeof meanAndStd> =>
  meanAndStd(runs.map((run) => fieldOf(run, column)).filter((value) => typeof value === 'number'))

/** Groups of sorted runs. They are ordered by their mean if the sort column has one. */
export function sortedGroups(
  runs: readonly RunLine[],
  groupBy: string,
  sort: string,
  labelBy: readonly string[] = [],
): RunGroup[] {
  const groups = groupRuns(sortRuns(runs, sort), groupBy, labelBy)
  const column = sort.replace(/^-/, '')
  if (column === 'startedAt') return groups
  if (!isAveraged(column)) {
    const byFirstRun = new Map(groups.map((group) => [group.runs[0]!, group]))
    return sortRuns([...byFirstRun.keys()], sort).map((run) => byFirstRun.get(run)!)
  }
  const direction = sort.startsWith('-') ? -1 : 1
  return groups
    .map((group) => ({ group, mean: direction * statisticsOf(group.runs, column).mean }))
    .toSorted((a, b) => Number(Number.isNaN(a.mean)) - Number(Number.isNaN(b.mean)) || a.mean - b.mean)
    .map(({ group }) => group)
}

type CsvColumn = [header: string, value: (run: RunLine) => unknown]

function csvColumnsOf(runs: readonly RunLine[], column: string): CsvColumn[] {
  const { kind, name } = partsOf(column)
  if (kind === 'metric' || kind === 'last') {
    const isOverall = runs.some((run) => run.metrics.some((one) => one.metric === name && one.isOverall))
    const last: CsvColumn = [
      `${name} (${isOverall ? 'overall' : 'last'})`,
      (run) => fieldOf(run, `last:${name}`),
    ]
    const best = (run: RunLine): unknown => run.metrics.find(({ metric }) => metric === name)?.best
    const others: CsvColumn[] = [
      [`summary.${name}`, (run) => fieldOf(run, `summary:${name}`)],
      [`${name} (best)`, best],
    ]
    const filled = others.filter(
      ([, cell]) => kind === 'metric' && runs.some((run) => cell(run) !== undefined),
    )
    return [...filled, last]
  }
  if (kind === 'min' || kind === 'max') return [[`${name} (${kind})`, (run) => fieldOf(run, column)]]
  if (column === 'startedAt') {
    return [['started', ({ startedAt }) => (startedAt === null ? null : new Date(startedAt).toISOString())]]
  }
  const prefix = { field: '', param: 'params.', summary: 'summary.' }[kind]
  return [[column === 'verdict' ? 'details' : prefix + name, (run) => cellOf(run, column)]]
}

/** One line per run, with unrounded values. A metric with a goal has a column for its best and last value. */
export function tableCsv(runs: readonly RunLine[], columns: readonly string[]): string {
  const cells = new Map(['id', 'name', ...columns].flatMap((column) => csvColumnsOf(runs, column)))
  const lines = runs.map((run) =>
    [...cells.values()]
      .map((cell) => cell(run))
      .map((value) => (typeof value === 'object' && value !== null ? textOf(value) : value)),
  )
  return [[...cells.keys()], ...lines].map((line) => csvLine(line)).join('')
}
