import type { Command } from 'commander'
import { count, progress } from '../base/terminal.ts'
import { printableAll } from '../base/printable.ts'
import { command, dirOf, type Shared } from './define.ts'
import { brief, duration, table } from './io/output.ts'
import { summaries, type RunSummary } from '../reader/run-list.ts'
import { noRuns } from '../reader/find-run.ts'
import { short } from './status/health-text.ts'
import { roleSizes } from './status/roles-text.ts'
import { streamSink } from './io/sink.ts'

interface Flags extends Shared {
  metric?: string
  json?: true
}

/** In a line for people; --json has all. */
const VALUES_SHOWN = 3
const SUMMARY_CHARS_MAX = 24
const COLUMNS = ['run', 'state', 'name', 'group', 'time', 'ranks', 'points', 'last values', 'summary']
/** Shown only if a run has a value. */
const OPTIONAL = ['group', 'summary']

export const runsCommand = (): Command => command('runs')
  .summary('List runs with their latest metric values')
  .description('List the runs in a directory, oldest first.')
  .option('--metric <GLOB>', 'Show only metrics that match GLOB; * also matches /')
  .option('--json', 'Print one JSON object per run: run, dir, state, name, group, params, metrics, …')
  .addHelpText('after', `
Columns:
  run     run ID; other commands also accept a unique prefix or suffix
  state   live, the final status, or interrupted, recovering or silent (see rankzero status --help)
  name    project and run name
  group   run group; shown only if a run has one
  time    duration so far
  ranks   world size; for a run with roles, the size of each
  points  number of points logged by all ranks
  summary values assigned to run.summary; shown only if a run has any

Example:
  rankzero runs --metric 'val/*'`)
  .action(async (flags: Flags) => {
    const dir = dirOf(flags)
    const line = progress()
    const sink = streamSink(process.stdout)
    const rows: (string | null)[][] = []
    let found = 0
    for await (const one of summaries(dir, flags.metric ?? (flags.json === true ? '*' : null))) {
      found++
      const full = flags.json === true ? sink.write(`${JSON.stringify(one)}\n`) : null
      if (full !== null) await full
      if (flags.json !== true) rows.push(rowOf(printableAll(one)))
      line.show(`rankzero: ${count(found)} runs read`)
    }
    line.clear()
    if (found === 0) throw noRuns(dir)
    if (flags.json !== true) await sink.write(tableOf(rows))
    await sink.end()
  })

function tableOf(rows: (string | null)[][]): string {
  const shown = COLUMNS.map((name, at) => !OPTIONAL.includes(name) || rows.some((row) => row[at] !== null))
  return table(COLUMNS.filter((_, at) => shown[at]), rows.map((row) => row.filter((_, at) => shown[at])))
}

function summaryCell(summary: RunSummary['summary']): string | null {
  const all = Object.entries(summary)
  const values = all.slice(0, VALUES_SHOWN).map(([key, value]) =>
    `${key} ${typeof value === 'number' ? brief(value) : short(value, SUMMARY_CHARS_MAX)}`)
  const more = all.length > VALUES_SHOWN ? [`… ${count(all.length - VALUES_SHOWN)} more`] : []
  return [...values, ...more].join(', ') || null
}

function rowOf(one: RunSummary): (string | null)[] {
  const { run, state, status, project, name, group, durationMs, ranks, books, metrics, why } = one
  const { metricCount } = one
  const values = metrics.slice(0, VALUES_SHOWN).map(({ metric, value, best }) =>
    `${metric} ${brief(value)}${best === undefined ? '' : ` (best ${brief(best.value)})`}`)
  const more = metricCount > VALUES_SHOWN ? [`… ${count(metricCount - values.length)} more`] : []
  return [
    run, status ?? state, [project, name].filter((part) => part !== '').join(' · ') || null,
    group, durationMs === null ? null : duration(durationMs),
    one.roles !== undefined ? roleSizes(one.roles) : ranks === 0 ? null : count(ranks),
    count(books?.logged ?? 0),
    why ?? [...values, ...more].join(', '),
    summaryCell(one.summary),
  ]
}
