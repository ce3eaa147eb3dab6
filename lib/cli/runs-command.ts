import type { Command } from 'commander'
import { brief, count, say } from '../base/terminal.ts'
import { printable } from '../base/printable.ts'
import { command, dirOf, repeated, type Shared } from './define.ts'
import { duration, table } from './io/output.ts'
import {
  ALL_METRICS, declaredFirst, oncePerLayout, unpack, type PackedMetrics, type Selector,
} from '../reader/catalog/core-packed.ts'
import { listEntries, type ListEntry } from '../reader/run-entries.ts'
import type { RunSummary } from '../reader/run-summary.ts'
import { assignedValue, fieldOf, nestedHint, partsOf } from '../reader/core-filter-fields.ts'
import { titleOf } from '../reader/core-labels.ts'
import { queryEntries } from '../reader/core-run-query.ts'
import { globMatcher } from '../record/glob.ts'
import { queryOf, withQueryOptions, type QueryFlags } from './options/run-query.ts'
import { noRuns } from '../reader/find-run.ts'
import { short } from './status/health-text.ts'
import { keyCell, ranksCell, stateCell, userCellOf, valueCell, type Cells } from './runs-cells.ts'
import { streamSink } from './io/sink.ts'

interface Flags extends Shared, QueryFlags {
  metric?: string[]
  json?: true
}

/** In a line for people; --json has all. */
const VALUES_SHOWN = 3
/** On a terminal, each gets a column if there is room. */
const METRIC_COLUMNS_MAX = 8
const SUMMARY_CHARS_MAX = 24
const COLUMNS = ['run', 'state', 'name', 'key', 'user', 'group', 'time', 'ranks', 'points', 'last values',
  'summary']
/** Shown only if a run has a value. */
const OPTIONAL = ['key', 'user', 'group', 'summary']

export const runsCommand = (): Command => withQueryOptions(command('runs'))
  .description('List the runs in a directory, oldest first unless --sort is given.')
  .option('--metric <GLOB>', 'Show only metrics that match GLOB; * also matches /; repeatable', repeated)
  .option('--json', 'Print one JSON object per run: run, dir, state, name, key, user, params, metrics, …')
  .addHelpText('after', `
Columns:
  run     run ID; other commands also accept a unique prefix or suffix
  state   live, the final status, or interrupted, recovering or silent (see rankzero status --help)
  name    project, and run name or else key
  key     run key; shown only if a run has both a name and a key
  user    who started the run; shown only if that differs between the runs
  group   run group; shown only if a run has one
  time    duration so far, without the time between the jobs of a resumed run
  ranks   world size; for a run with roles, the size of each
  points  number of points logged by all ranks
  summary values assigned to run.summary; shown only if a run has any

Hyperparameters, metrics and summary values named in --filter or --sort get a column each. Metrics with a
goal, from run.define(), come first. On a terminal, or if COLUMNS is set, the table is fitted to the width,
with short IDs and a column for each metric and for each hyperparameter that differs. Names that do
not fit lose the words that they share; --json has the full names.

Filters (terms that are separated by spaces must all match):
  lr=3e-3  val/acc>0.9     compare with =, !=, <, <=, > or >=; metrics use their summary, best or last value
  seed in (1, 2)           match any of several values; also seed=1,2
  a=1 or (b=2 and c=3)     combine terms; also ||, && and not
  tag:baseline             has this tag; name:, group:, notes: and status: match a part of the text
  warmup  -debug           contains or lacks a word; - negates any term
  name:"my run"            quote text that contains spaces or operators
  metrics.lr<1e-5          choose params., metrics., last., summary. or run. for an ambiguous name

Examples:
  rankzero runs --metric 'val/*'
  rankzero runs --filter 'lr<0.01 status:finished' --sort -val/acc --limit 5`)
  .action(listRuns)

async function listRuns(flags: Flags): Promise<void> {
  const [dir, query] = [dirOf(flags), queryOf(flags)]
  // A query can refer to any metric and needs all runs. Without one, each run is printed as it is read.
  const hasQuery = Boolean(query.filter || query.sort) || query.limit !== undefined
  const isJson = flags.json === true
  const hasAllMetrics = Boolean(query.filter || query.sort) || flags.metric !== undefined || isJson
  const matching = flags.metric === undefined ? null : metricsMatching(flags.metric)
  const wanted = matching ?? ALL_METRICS
  const kept = terminalWidth() > 0 ? METRIC_COLUMNS_MAX : VALUES_SHOWN
  const shown = isJson ? wanted : oncePerLayout((layout) =>
    declaredFirst(matching?.(layout) ?? layout.leading(kept), ([one]) => one).slice(0, kept))
  const sink = streamSink(process.stdout)
  const rows: [RunSummary, Cells][] = []
  const print = (one: RunSummary, packed: PackedMetrics, cells: Cells): Promise<unknown> | null => {
    const metricCount = matching?.(packed.layout).length ?? one.metricCount
    const metrics = unpack(packed, shown)
    if (isJson) return sink.write(`${JSON.stringify({ ...one, packed: undefined, metrics, metricCount })}\n`)
    rows.push([{ ...one, metrics, metricCount }, cells])
    return null
  }
  const held: ListEntry[] = []
  let found = 0
  for await (const one of listEntries(dir, hasAllMetrics)) {
    if (hasQuery) held.push(one)
    else if (query.archived || !one.facts.archived) await print(one.facts, one.metrics, [])
    found++
  }
  if (found === 0) throw noRuns(dir)
  const { runs, columns } = queryEntries(held, query)
  const added = columns.filter((column) => partsOf(column).kind !== 'field')
  const cellsOf = (one: RunSummary): Cells => added.map((column) => valueCell(fieldOf(one, column)))
  for (const one of runs) await print(one, one.packed, cellsOf(one))
  const heads = added.map((column) => headerOf(column, runs))
  if (rows.length > 0) await sink.write(await tableOf(rows, heads, matching !== null))
  else if (flags.json !== true && query.limit !== 0) {
    say(query.filter ? `no run matches the filter${nestedHint(columns, held.map(({ facts }) => facts))}`
      : 'all runs are archived; --archived lists them')
  }
  await sink.end()
}

/** 0: the output goes to a file or a pipe. */
const terminalWidth = (): number =>
  Number(process.env['COLUMNS']) || (process.stdout.isTTY ? process.stdout.columns : 0)

function metricsMatching(globs: readonly string[]): Selector {
  const wanted = globMatcher(globs)
  return oncePerLayout((layout) => layout.all().filter(([{ metric, role }]) =>
    wanted(metric)
    || metric.endsWith(`/role/${role}`) && wanted(metric.replace(/\/role\/.*/s, ''))))
}

function headerOf(column: string, runs: readonly RunSummary[]): string {
  const { kind, name } = partsOf(column)
  if (kind !== 'metric') return printable(kind === 'last' ? `${name} (last)` : name)
  const kinds = runs.flatMap((run) => assignedValue(run, name) !== undefined ? ['summary']
    : run.metrics.filter(({ metric }) => metric === name)
      .map(({ best }) => best === undefined ? 'last' : 'best'))
  return printable(`${name} (${[...new Set(kinds)].sort().join(' or ') || 'last'})`)
}

/** `added`: the headers of the columns that the query refers to. They follow the name. */
async function tableOf(
  runs: readonly [RunSummary, Cells][], added: readonly string[], isNamed: boolean,
): Promise<string> {
  const width = terminalWidth()
  if (width > 0) {
    // Its Unicode tables are slow to load.
    const { fittedTable } = await import('./runs-fitted.ts')
    const asked = added.map((head, at) => ({ head, cells: runs.map(([, cells]) => cells[at] ?? null) }))
    return fittedTable(runs.map(([one]) => one), asked, width, isNamed)
  }
  const userCell = userCellOf(runs.map(([one]) => one))
  const rows = runs.map(([one, cells]) => rowOf(one, [...cells, keyCell(one), userCell(one)]))
  const head = COLUMNS.toSpliced(COLUMNS.indexOf('name') + 1, 0, ...added)
  const shown = head.map((name, at) => !OPTIONAL.includes(name) || rows.some((row) => row[at] !== null))
  return table(head.filter((_, at) => shown[at]), rows.map((row) => row.filter((_, at) => shown[at])))
}

function summaryCell(summary: RunSummary['summary']): string | null {
  const all = Object.entries(summary)
  const values = all.slice(0, VALUES_SHOWN).map(([key, value]) =>
    `${key} ${typeof value === 'number' ? brief(value) : short(value, SUMMARY_CHARS_MAX)}`)
  const more = all.length > VALUES_SHOWN ? [`… ${count(all.length - VALUES_SHOWN)} more`] : []
  return [...values, ...more].join(', ') || null
}

function rowOf(one: RunSummary, added: readonly (string | null)[]): (string | null)[] {
  const { run, project, group, durationMs, books, metrics, why } = one
  const { metricCount } = one
  const values = metrics.slice(0, VALUES_SHOWN).map(({ metric, value, best }) =>
    `${metric} ${brief(value)}${best === undefined ? '' : ` (best ${brief(best.value)})`}`)
  const more = metricCount > VALUES_SHOWN ? [`… ${count(metricCount - values.length)} more`] : []
  return [
    run, stateCell(one),
    [project, titleOf(one)].filter((part) => part !== '').join(' · ') || null,
    ...added, group, durationMs === null ? null : duration(durationMs),
    ranksCell(one),
    count(books?.logged ?? 0),
    why ?? [...values, ...more].join(', '),
    summaryCell(one.summary),
  ].map((cell) => cell && printable(cell))
}
