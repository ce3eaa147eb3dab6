import { Option, type Command } from 'commander'
import { extname, resolve } from 'node:path'
import { RankzeroError } from '../../base/errors.ts'
import { count, progress, say } from '../../base/terminal.ts'
import { csvLine } from '../../record/csv.ts'
import { printable } from '../../base/printable.ts'
import type { Table } from '../../query/tables/core-table.ts'
import { stepsOfFlags, type StepSelection } from '../../query/tables/step-options.ts'
import { command, dirOf, repeated, type Shared } from '../define.ts'
import { COUNTS, countsAsLines, type Counts } from './counts.ts'
import { noMatch } from './no-match.ts'
import { findRun } from '../../reader/find-run.ts'
import { findRunOnceStarted } from '../../reader/wait-for-run.ts'
import { fileSink, streamSink, type Sink } from '../io/sink.ts'

interface Flags extends Shared {
  points?: true
  histograms?: true
  confusions?: true
  format?: string
  metric?: string[]
  role?: string
  by?: string
  steps?: string
  samples?: string
  withX?: true
  abandoned?: true
  out?: string
  json?: true
  follow?: true
  cursor?: string
  wait?: true
  untilEof?: true
  runList?: string
}

const FORMATS = ['jsonl', 'csv', 'parquet'] as const
type Format = typeof FORMATS[number]

const HELP = `
Row columns:
  metric, step      metric name and step
  value             the metric's reduction over ranks (the mean, unless defined otherwise)
  count, expected   number of ranks with a finite value, and number of ranks expected
  mean, sum, std    weighted mean, sum and population standard deviation over ranks
  min, max, median, p95, last
                    other statistics over ranks
  minRank, maxRank  ranks that logged the minimum and the maximum
  nan, inf          number of ranks that logged NaN or infinity
  sealed, amended   whether the row is closed, and whether it was corrected afterwards
  role              the role whose ranks logged the row; default unless the script names one
  time              when the lowest rank logged it, in milliseconds since the Unix epoch

Point columns:
  metric, step, rank, value, weight, instance, attempt, role
  time              milliseconds since the Unix epoch
  superseded        whether a later value replaced the point
  rejected          why the point is not part of any row: rank-conflict or unmatched
  node              the node of a sys/ point

With --with-x:
  x                 the value of the metric's x axis at this step or before it; without an axis, the step
  stepMetric        the name of that axis

In CSV, text that a spreadsheet would evaluate as a formula is prefixed with '; strip one ' when you read it.
Parquet preserves types and nulls, and loads fastest in pandas, Polars, DuckDB and Spark.

Example:
  rankzero export latest --metric 'loss*' --format csv --out loss.csv`

export const exportCommand = (): Command => command('export')
  .description('Export the merged rows of a run, or the points of every rank, sorted by metric and step.')
  .argument('[RUN]', 'Run ID, key, name, directory, or latest', 'latest')
  .option('--points', 'Export the points of every rank instead of the merged rows')
  .option('--histograms', 'Export histograms merged over all ranks, one per name and step')
  .option('--confusions', 'Export confusion matrices merged over all ranks, one per name and step')
  .option('--format <F>', 'Output format: jsonl, csv or parquet', 'jsonl')
  .option('--json', 'Same as --format jsonl')
  .option('--metric <GLOB>',
    'Export only metrics that match GLOB; * also matches /; repeatable (default: all but sys/)', repeated)
  .option('--role <NAME>', 'Export only the rows or points of this role')
  .option('--by <DIM>', 'Export one row per coordinate of this mesh dimension, in a column of that name')
  .option('--steps <A:B>', 'Export only steps A to B, both included; A: and :B leave an end open')
  .option('--samples <N>', 'Export at most N steps per metric, evenly spread and including the extremes')
  .option('--with-x', 'Add the columns x and stepMetric, for the x axis that define() declared')
  .addOption(new Option('--abandoned', 'Export the rows that rewinds and restarts have replaced, by branch')
    .conflicts(['points', ...COUNTS, 'follow']))
  .option('--out <FILE>', 'Write to FILE atomically; - for stdout')
  .addOption(new Option('--follow', 'Print rows and other events until the run ends')
    .conflicts(['points', ...COUNTS, 'role', 'by', 'steps', 'samples', 'withX', 'out']))
  .addOption(new Option('--cursor <C>', 'With --follow, continue after the event that has this cursor'))
  .option('--wait', 'With --follow, wait for a run that has not started')
  // For Python, which may be killed while no event is due.
  .addOption(new Option('--until-eof').hideHelp())
  .addOption(new Option('--run-list <FD>').hideHelp())
  .addHelpText('after', HELP)
  .action(async (run: string, flags: Flags, own: Command) => {
    const format = flags.json === true ? 'jsonl' : FORMATS.find((one) => one === (flags.format ?? 'jsonl'))
    if (format === undefined) {
      throw new RankzeroError('USAGE', `--format is '${flags.format}'`, 'specify jsonl, csv or parquet')
    }
    if (flags.follow || flags.wait || flags.cursor !== undefined) return follow(run, format, flags)
    const counts = countsOf(flags)
    if (format !== 'jsonl' && counts !== null) {
      throw new RankzeroError('USAGE', `--${counts} cannot be exported as ${format}`, 'omit --format')
    }
    const selection = stepsOfFlags(flags)
    const limit = (['steps', 'samples'] as const).find((one) => flags[one] !== undefined)
    if (limit !== undefined && counts !== null) {
      throw new RankzeroError('USAGE', `--${limit} cannot be used with --${counts}`, 'omit one of them')
    }
    if (flags.withX === true && counts !== null) {
      throw new RankzeroError('USAGE', `--with-x cannot be used with --${counts}`, 'omit one of them')
    }
    if (flags.role !== undefined && counts !== null) {
      throw new RankzeroError('USAGE', `--role cannot be used with --${counts}`, 'select them with --metric')
    }
    if (flags.by !== undefined && (counts !== null || flags.points === true)) {
      throw new RankzeroError('USAGE', `--by cannot be used with --${counts ?? 'points'}`, 'omit one of them')
    }
    const toOut = flags.out === undefined || flags.out === '-'
    if (format === 'parquet' && toOut && process.stdout.isTTY) {
      throw new RankzeroError('USAGE', 'cannot write Parquet to a terminal', 'specify a file with --out FILE')
    }
    const found = findRun(dirOf(flags), run)
    const sink = toOut ? streamSink(process.stdout) : fileSink(resolve(flags.out!))
    const points = flags.points === true
    const { metric, role, by, withX: x, abandoned } = flags
    await exportRun(found.dir, { points, counts, format, metric, role, by, x, abandoned, ...selection }, sink)
    const isChosen = flags.json === true || own.getOptionValueSource('format') === 'cli'
    if (!isChosen) warnOfExtension(flags.out ?? '', counts)
  })

/** The extension does not select the format, because scripts may rely on the default. */
function warnOfExtension(path: string, counts: Counts | null): void {
  const named = FORMATS.find((one) => extname(path).toLowerCase() === `.${one}`)
  if (named === undefined || named === 'jsonl') return
  const remedy = counts === null ? `for ${named}, add --format ${named}` : `--${counts} has no other format`
  say(`${path} was written as JSON Lines, the default format; ${remedy}`)
}

async function follow(run: string, format: Format, flags: Flags): Promise<void> {
  const option = flags.wait ? '--wait' : '--cursor'
  if (flags.follow !== true) throw new RankzeroError('USAGE', `${option} needs --follow`, 'add --follow')
  if (format !== 'jsonl') throw new RankzeroError('USAGE', '--follow prints only jsonl', 'omit --format')
  if (flags.untilEof === true) process.stdin.on('end', () => process.exit(0)).resume()
  const { printEvents } = await import('./follow.ts')
  const find = flags.wait ? findRunOnceStarted : findRun
  const found = flags.runList === undefined ? await find(dirOf(flags), run) : Number(flags.runList)
  await printEvents(found, { metrics: flags.metric, cursor: flags.cursor })
}

/** Null: rows or points. */
function countsOf(flags: Flags): Counts | null {
  const [what, more] = (['points', ...COUNTS] as const).filter((one) => flags[one] === true)
  if (more !== undefined) {
    throw new RankzeroError('USAGE', `--${what} and --${more} cannot be used together`,
      'use only one of them')
  }
  return what === 'points' ? null : what ?? null
}

interface Wanted extends StepSelection {
  points: boolean
  /** In place of rows and points. */
  counts: Counts | null
  format: Format
  metric?: string[]
  role?: string
  by?: string
  x?: boolean
  abandoned?: boolean
}

async function exportRun(
  dir: string, { points, counts, format, metric, role, ...selection }: Wanted, sink: Sink,
): Promise<void> {
  const { openToRead } = await import('../../query/index.ts')
  const { pointTables, rowTables } = await import('../../query/tables/tables.ts')
  const line = progress()
  const ledger = openToRead(dir)
  try {
    const options = {
      metric, role, ...selection, damaged: (what: string) => say(`damaged: ${what}`),
      read: (entries: number) => line.show(`rankzero: ${count(entries)} batches read`),
      unmatched: (names: readonly string[]) => {
        line.clear()
        for (const glob of metric ?? [undefined]) say(printable(noMatch(glob, names, 'metric', role)))
      },
    }
    const told = (written: number): void =>
      line.show(`rankzero: ${count(written)} ${points ? 'points' : 'rows'} written`)
    const tables = counts === null ? (points ? pointTables : rowTables)(ledger, options) : []
    const parts = counts !== null ? countsAsLines(ledger, counts, metric)
      : format === 'parquet' ? asParquet(tables, told) : asLines(tables, format, told)
    for await (const data of parts) {
      const full = sink.write(data)
      if (full !== null) await full
    }
    await sink.end()
  } catch (error) {
    sink.discard()
    throw error
  } finally {
    line.clear()
    ledger.close()
  }
}

type Told = (written: number) => void

async function* asLines(
  tables: Iterable<Table>, format: 'jsonl' | 'csv', told: Told,
): AsyncGenerator<string> {
  const { csvLines, jsonLines } = await import('./text.ts')
  let written = 0
  for (const table of tables) {
    if (format === 'csv' && written === 0) yield csvLine(table.columns.map(({ name }) => name))
    yield* format === 'csv' ? csvLines(table) : jsonLines(table)
    told(written += table.length)
  }
}

async function* asParquet(tables: Iterable<Table>, told: Told): AsyncGenerator<Uint8Array> {
  const { ParquetFile } = await import('./parquet.ts')
  const file = new ParquetFile()
  let written = 0
  for (const table of tables) {
    yield file.add(table)
    told(written += table.length)
  }
  yield file.end()
}
