import type { Command } from 'commander'
import { findSetting } from '../../config/find.ts'
import { RankzeroError } from '../../base/errors.ts'
import { say } from '../../base/terminal.ts'
import type { Ledger } from '../../ledger/index.ts'
import type { Table } from '../../query/tables/core-table.ts'
import { stepsOfFlags } from '../../query/tables/step-options.ts'
import { globMatcher } from '../../record/glob.ts'
import { printable } from '../../base/printable.ts'
import { command, dirOf, type Exit, repeated, type Shared } from '../define.ts'
import { answerMore } from './columns-loop.ts'
import { COUNTS, countsFrom } from './counts.ts'
import { endFrame, jsonFrame, tableFrame } from './frames.ts'
import { noMatch } from './no-match.ts'
import { withRunColumn } from '../../reader/core-run-column.ts'
import { packedRunFrames } from './run-frames.ts'
import { queryOf, withQueryOptions, type QueryFlags } from '../options/run-query.ts'
import { sourceOfRun } from '../../ledger/source.ts'
import { findRun, listRuns, parentOf, type FoundRun } from '../../reader/find-run.ts'
import { findRunOnceStarted } from '../../reader/wait-for-run.ts'
import { withLabels, type Labels } from '../../reader/labels.ts'
import { FOLLOW_STATUS_MS } from '../../reader/limits.ts'
import { commandSources } from '../options/sources.ts'
import { isCut, Viewer } from '../../reader/status-watcher.ts'
import { lookAt } from '../../reader/live-status.ts'
import { lookWithAssets } from '../../reader/missing-assets.ts'

interface Flags extends Shared, QueryFlags {
  what?: string
  metric?: string[]
  brief?: true
  wait?: true
  rank?: string
  role?: string
  by?: string
  name?: string
  step?: string
  steps?: string
  samples?: string
  withX?: true
  abandoned?: true
  column?: string[]
  project?: string
  of?: string[]
  agent?: string
  journal?: string
  otherNode?: true
}

/** They fit into the pipe that frames.py makes: it reads them while the next ones are worked out. */
const ROWS_AT_ONCE = 8192
const KINDS = [
  'rows', 'points', 'texts', ...COUNTS, 'packed-runs', 'run-rows', 'status', 'use', 'version', 'assets',
  'saved-files', 'labels', 'search', 'table', 'versions', 'launches',
]

/** What `rankzero.read` of Python starts: hidden, since its output is for programs (frames.ts). */
export const columnsCommand = (exit: Exit): Command => readCommand()
  .option('--stay', 'Then answer further requests from stdin')
  .hook('postAction', async (done) => {
    if (!done.getOptionValue('stay')) return write(endFrame())
    exit(await answerMore(readCommand, (stays) => write(endFrame(stays))))
  })

const readCommand = (): Command => withQueryOptions(command('columns'))
  .description('Write a run in the internal columnar format that rankzero.read() uses.')
  .argument('[RUN]', 'Run ID, key, name, directory, or latest', 'latest')
  .requiredOption('--what <W>', KINDS.join(', '))
  .option('--metric <GLOB>', 'Include only metrics that match GLOB; repeatable', repeated)
  .option('--journal <PATH>', 'With --what use or version, the journal of the calling run')
  .option('--other-node', 'With --journal, the run may be stored on another node')
  .option('--brief', 'With --what status, give metrics as null if the status file omits some')
  .option('--wait', 'Wait for a run that has not started')
  .option('--rank <N>', 'Include only points or texts from rank N')
  .option('--role <NAME>', 'Include only rows, points or texts of this role')
  .option('--by <DIM>', 'With --what rows, split them by this mesh dimension')
  .option('--name <NAME>', 'With --what table, the name of the table')
  .option('--step <N>', 'With --what table, the step at which it was logged')
  .option('--steps <A:B>', 'Include only rows or points of steps A to B')
  .option('--samples <N>', 'Include rows or points of at most N steps per metric')
  .option('--with-x', 'Add the columns x and stepMetric to rows or points')
  .option('--abandoned', 'With --what rows, those that rewinds and restarts have replaced')
  .option('--column <NAME>', 'Include only this column of rows or points; repeatable', repeated)
  .option('--of <RUN>', 'With --what run-rows, a run directory; repeatable', repeated)
  .option('--project <P>', 'With --what use, the project of the calling run')
  .option('--agent <ID>', 'With --what search, who takes the trial')
  .action(async (run: string, flags: Flags) => {
    const { what = '', metric } = flags
    if (!KINDS.includes(what)) {
      throw new RankzeroError('USAGE', `--what is '${what}'`, `specify one of: ${KINDS.join(', ')}`)
    }
    const rank = rankOf(what, flags.rank)
    if (what === 'packed-runs') return write(await packedRunFrames(dirOf(flags), queryOf(flags)))
    if (what === 'labels') return write(jsonFrame(labelsIn(dirOf(flags))))
    if (what === 'search') {
      const { shareSearch } = await import('../../bucket/searches.ts')
      return write(jsonFrame(await shareSearch(dirOf(flags), run, flags.agent)))
    }
    if (what === 'run-rows') return writeRowsOfRuns(flags)
    if (what === 'use' || what === 'version') {
      const { describeVersion, useVersion } = await import('../../artifact/use.ts')
      const { value } = findSetting('project', { ...commandSources(), flags: { project: flags.project } })
      const answer = what === 'use' ? useVersion : describeVersion
      const by = { holder: process.ppid, journal: flags.journal ?? '', isRemote: flags.otherNode === true }
      return write(jsonFrame(answer(dirOf(flags), run, value ?? undefined, by)))
    }
    const found = await (flags.wait ? waitWhileCallerLives : findRun)(dirOf(flags), run)
    if (what === 'status') return write(await (flags.brief ? brief(found) : shown(found, metric)))
    if (what === 'launches') return writeLaunches(found)
    if (what === 'versions') return writeVersions(found)
    if (what === 'table') return writeLoggedTable(found, flags)
    const { openToRead } = await import('../../query/index.ts')
    const ledger = openToRead(found.dir)
    try {
      if (what === 'assets' || what === 'saved-files') {
        const { assetsByLastLog } = await import('../../query/streams/asset-reader.ts')
        const { storeOf } = await import('../../artifact/index.ts')
        const assets = assetsByLastLog(ledger)
        sourceOfRun(found.dir).media(assets)
        const cutOff = what === 'assets' ? undefined : await cutOffIn(ledger, found)
        return await write(jsonFrame({ store: storeOf(parentOf(found)), assets, cutOff }))
      }
      const counts = COUNTS.find((one) => one === what)
      if (counts !== undefined) {
        for (const one of await countsFrom(ledger, counts, metric)) await write(jsonFrame(one))
        return
      }
      const tables = await tablesFrom(ledger, what, metric, rank, flags)
      for (const table of tables) await write(tableFrame(withColumns(table, flags.column)))
    } finally {
      ledger.close()
    }
  })

function waitWhileCallerLives(dir: string, run: string): Promise<FoundRun> {
  const caller = process.ppid
  const watch = setInterval(() => process.ppid === caller || process.exit(0), FOLLOW_STATUS_MS)
  return findRunOnceStarted(dir, run).finally(() => clearInterval(watch))
}

const labelsIn = (dir: string): (FoundRun & Labels)[] =>
  withLabels(listRuns(dir), dir).map(([found, labels]) => ({ ...found, ...labels }))

/** Null: all. */
function rankOf(what: string, text: string | undefined): number | null {
  if (text === undefined) return null
  if (what !== 'points' && what !== 'texts') {
    throw new RankzeroError('USAGE', `--rank cannot be used with --what ${what}`,
      'use --what points or --what texts')
  }
  if (/^\d{1,6}$/.test(text)) return Number(text)
  throw new RankzeroError('USAGE', `--rank is '${text}'`, 'specify a single rank, for example --rank 3')
}

const withColumns = (table: Table, names?: readonly string[]): Table =>
  ({ ...table, columns: table.columns.filter(({ name }) => names?.includes(name) ?? true) })

async function cutOffIn(ledger: Ledger, found: FoundRun): Promise<Record<string, number>> {
  const { cutOffFiles } = await import('../../query/streams/cut-off-files.ts')
  return Object.fromEntries(cutOffFiles(ledger, lookAt(found)))
}

async function writeVersions(found: FoundRun): Promise<void> {
  const { versionsOfRun } = await import('../../artifact/use.ts')
  await write(jsonFrame(versionsOfRun(parentOf(found), found.run)))
}

async function writeLoggedTable({ dir }: FoundRun, { name = '', step }: Flags): Promise<void> {
  const { readTable } = await import('../../reader/logged-table.ts')
  const columns = readTable(dir, name, step === undefined ? null : Number(step), say)
  for (const column of columns) await write(jsonFrame(column))
}

async function writeRowsOfRuns(flags: Flags): Promise<void> {
  const { openToRead } = await import('../../query/index.ts')
  const parent = dirOf(flags)
  for (const { run, dir } of (flags.of ?? []).map((one) => findRun(parent, one))) {
    const ledger = openToRead(dir)
    try {
      const tables = await tablesFrom(ledger, 'rows', flags.metric, null, flags, `run ${run}: `)
      for (const table of withRunColumn(run, tables, flags.by)) await write(tableFrame(table))
    } finally {
      ledger.close()
    }
  }
}

/** Opens no ledger for the metrics, which a reader of a few rows never asks for. */
async function brief(found: FoundRun): Promise<Uint8Array[]> {
  const status = lookWithAssets(found, await new Viewer(found).picture())
  const { metrics } = status
  return jsonFrame({ ...status, metrics: isCut(status) ? null : metrics, metricCount: metrics.length })
}

async function writeLaunches(found: FoundRun): Promise<void> {
  const { RunReader } = await import('../../read.ts')
  await write(jsonFrame({ launches: new RunReader(found).launches }))
}

/** All metrics, also where its status file has no room for them. */
async function shown(found: FoundRun, globs: readonly string[] = ['*']): Promise<Uint8Array[]> {
  const status = lookWithAssets(found, await new Viewer(found, '*').picture())
  const wanted = globMatcher(globs)
  return jsonFrame({
    ...status, metrics: status.metrics.filter(({ metric }) => wanted(metric)),
  })
}

/** `prefix` starts each warning. */
async function tablesFrom(
  ledger: Ledger, what: string, metric: string[] | undefined, rank: number | null, flags: Flags, prefix = '',
): Promise<Iterable<Table>> {
  const { role, by } = flags
  const { pointTables, rowTables, textTables } = await import('../../query/tables/tables.ts')
  if (what === 'texts') return textTables(ledger, rank, role)
  const options = {
    ...stepsOfFlags(flags), x: flags.withX,
    metric, role, tableRows: ROWS_AT_ONCE, damaged: (what: string) => say(`${prefix}damaged: ${what}`),
    unmatched: (names: readonly string[]) =>
      say(prefix + printable(noMatch(metric?.join(' '), names, 'metric', role))),
  }
  if (what === 'rows') return rowTables(ledger, { ...options, by, abandoned: flags.abandoned })
  return pointTables(ledger, { ...options, rank })
}

/** A frame is written when this resolves. */
async function write(parts: readonly Uint8Array[]): Promise<void> {
  const { stdout } = process
  // In one call of the system.
  stdout.cork()
  for (const part of parts.slice(0, -1)) stdout.write(part)
  await new Promise<void>((done, fail) => {
    stdout.write(parts.at(-1)!, (error) => error ? fail(error) : done())
    stdout.uncork()
  })
}
