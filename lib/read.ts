/**
 * Entry point of `rankzero/read`: reads live and finished runs, and their artifacts. Reading never modifies a
 * run or blocks training. See docs/reference/node-api.md.
 */
import { existsSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { mustAnswerSync } from './base/disk-guard.ts'
import { refuseWindows } from './base/platform.ts'
import { hasLedger } from './ledger/bucket-head.ts'
import { dirToRead } from './base/bucket-dir.ts'
import { readStatus } from './ledger/run-directory.ts'
import { refreshRun, sourceOfRun } from './ledger/source.ts'
import type { FollowOptions, RunEvent } from './query/follow/events.ts'
import { callerProject } from './reader/artifacts/open.ts'
import { Artifacts } from './reader/artifacts/reader.ts'
import { followRun } from './reader/follow.ts'
import { lookAt, withTrialEnd, type ShownStatus } from './reader/live-status.ts'
import { findRun, listRuns, noRuns, type FoundRun } from './reader/find-run.ts'
import { findRunOnceStarted } from './reader/wait-for-run.ts'
import { limitOf, queryEntries, type RunQuery } from './reader/core-run-query.ts'
import { readEdits } from './query/edits.ts'
import { loggedTable, readTable, type LoggedTable } from './reader/logged-table.ts'
import { changeRun } from './reader/manage.ts'
import { missingAssets } from './reader/missing-assets.ts'
import { listEntriesSync } from './reader/run-entries.ts'
import { findSetting } from './config/find.ts'
import { readConfig } from './config/layers.ts'
import type { Ledger } from './ledger/index.ts'
import { waitForExitedPrograms } from './reader/pending-programs.ts'
import { waitUntilReadable } from './logger/exit/ended-runs.ts'
import { waitUntilCreated } from './logger/opened-runs.ts'
import { openProject } from './logger/assets/project.ts'
import type { Table } from './query/tables/core-table.ts'
import type { ReadOptions as Options } from './query/history.ts'
import { confusionsOf, histogramsOf, type MergedConfusion, type MergedHistogram } from './query/counts.ts'
import { openToRead } from './query/index.ts'
import { Selection, type InNumbers } from './query/tables/selection.ts'
import { LedgerStatus } from './query/status/status-of-ledger.ts'
import type { TableOptions } from './query/tables/plans.ts'
import { stepsOfOptions } from './query/tables/step-options.ts'
import { withRunColumn } from './reader/core-run-column.ts'
import { pointTables, rowTables, textTables } from './query/tables/tables.ts'
import type { TextRecord } from './query/streams/texts.ts'
import { withBucketNumbers } from './reader/version-numbers.ts'
import { matrixOf } from './record/confusion.ts'
import type { LaunchRecord } from './record/launch-history.ts'
import { givenKeyOf } from './record/run-id.ts'
import { uniqueNames } from './record/role-names.ts'
import type { Finding, Goodput } from './record/diagnosis.ts'
import type { AssetStatus } from './record/run-status.ts'
import type { TimedRow } from './record/row.ts'
import type { Point } from './state/types.ts'
import { assetsIn } from './query/streams/asset-reader.ts'
import { ASSETS_SHOWN_MAX } from './state/limits.ts'

export type { ArtifactFile, AuditLine, Version } from './artifact/registry.ts'
export type { Artifacts } from './reader/artifacts/reader.ts'
export type { Pushed, RemoteArtifacts } from './reader/artifacts/remote.ts'
export { RankzeroError } from './base/errors.ts'
export type { MergedHistogram } from './query/counts.ts'
export type { Finding, FindingKind, FindingLevel, Goodput, Stack, StackFrame } from './record/diagnosis.ts'
export type { FollowOptions, RemovedRows, RunEvent } from './query/follow/events.ts'
export type { LaunchChange, LaunchRecord } from './record/launch-history.ts'
export type { LoggedTable, TableCell } from './reader/logged-table.ts'
export type { RunQuery } from './reader/core-run-query.ts'
export type { ShownStatus } from './reader/live-status.ts'
export type { TextRecord } from './query/streams/texts.ts'
export type { Selection } from './query/tables/selection.ts'

/**
 * One metric at one step, merged across ranks, with `metric`, `step`, `value` and statistics such as `mean`,
 * `min` and `max`. Missing statistics are null. All fields are described in docs/reference/rows.md.
 */
export type MergedRow = InNumbers<TimedRow>
/** One value logged by one rank. */
export type LoggedPoint = InNumbers<Omit<Point, 'superseded' | 'rejected' | 'node'>> & {
  /** Whether a later value from the same rank and step replaced this one. */
  superseded: boolean
  /** Why the point was excluded from the merged rows, or null. */
  rejected: string | null
  /** The node that a `sys/` point was sampled on, or null. */
  node: string | null
}

/** The columns that the option `x` adds to rows and points. */
export interface XColumns {
  /**
   * The value of the metric's x axis at this step, or else its latest earlier value; null if there is none.
   * For a metric without a declared axis, the step.
   */
  x: number | null
  /** The name of the axis, or null. */
  stepMetric: string | null
}

/** A confusion matrix merged across ranks, with `name`, `step`, `ranks` and `labels`. */
export type ConfusionMatrix = Omit<MergedConfusion, 'cells'> & {
  /** `matrix[i][j]` counts the samples of class `i` that were predicted as class `j`. */
  matrix: number[][]
}

/**
 * A name, a pattern (`*` matches any characters), or a list of them. If omitted, everything except the system
 * metrics (`sys/*`) is selected.
 */
export type Metrics = string | readonly string[]

/** The first and the last step of a range, both included. Null leaves that end open. */
export type Steps = readonly [first: number | null, last: number | null]

/** Options of `read()` and `runs()`. */
export interface ReadOptions {
  /**
   * Directory that contains the runs. Defaults to `RANKZERO_DIR`, then the configuration file, then
   * `./rankzero`.
   */
  dir?: string
}

/**
 * Opens a live or finished run for reading. It first waits for the runs that this process has ended, and for
 * the programs of its job that have exited.
 * @param run A run ID, a unique prefix or suffix of one, a key, name or directory, or `latest`.
 * @param options Where to look for the run.
 * @throws RankzeroError `NO_SUCH_RUN`, `NOT_READABLE`, `TIMEOUT`, or `USAGE` if several runs match.
 */
export function read(run = 'latest', options: ReadOptions = {}): RunReader {
  waitForEarlierWrites()
  waitUntilCreated(run)
  return new RunReader(findRun(dirOf(options), run))
}

/**
 * Like `read()`, but waits for a run that has not started.
 * @param run As for `read()`; usually a key or name.
 * @param options.dir As for `read()`.
 * @param options.signal Ends the wait, which then rejects with the signal's reason.
 */
export async function waitForRun(
  run: string, options: { dir?: string; signal?: AbortSignal } = {},
): Promise<RunReader> {
  waitForEarlierWrites()
  return new RunReader(await findRunOnceStarted(dirOf(options), run, options.signal))
}

/** Options of `runs()`: `dir`, `filter`, `sort`, `limit` and `archived`. */
export interface RunsOptions extends ReadOptions, RunQuery {}

/** Options of `rows()` of a list of runs. */
export interface RowsOptions<By extends string, X extends boolean, Abandoned extends boolean = false> {
  /** Include only this role. */
  role?: string
  /** A mesh dimension. Gives one row per coordinate, in a column of that name. */
  by?: By
  /** `[first, last]`: include only these steps and those between. Null is an open end. */
  steps?: Steps
  /** Include at most this many steps per run, metric and role, chosen as in `RunReader.rows`. */
  samples?: number
  /** Add the columns `x` and `stepMetric`, for the axis that `define()` declared. */
  x?: X
  /** Select the rows that rewinds and restarts have replaced, as in `RunReader.rows`. */
  abandoned?: Abandoned
}

/** A row of `rows()`, with the columns that its options add. */
export type RowWith<By extends string, X extends boolean, Abandoned extends boolean = false> =
  MergedRow & Record<By, number | null> & (X extends true ? XColumns : unknown)
  & (Abandoned extends true ? { branch: number } : unknown)

/** The array that `runs()` returns. */
export interface Runs extends Array<RunReader> {
  /**
   * Selects the rows of all these runs, run by run. The first column, `run`, is the run ID.
   * @param metric The metrics to include.
   * @param options Which rows and columns to include.
   */
  rows<By extends string = never, X extends boolean = false, Abandoned extends boolean = false>(
    metric?: Metrics, options?: RowsOptions<By, X, Abandoned>,
  ): Selection<{ run: string } & RowWith<By, X, Abandoned>>
}

/**
 * Lists runs, oldest first unless `sort` is given. If no run matches the filter, the list is empty.
 * @param options Where to look for runs, and which to list.
 * @throws RankzeroError `NO_SUCH_RUN` if the directory has none, `NOT_READABLE`, or `USAGE` if `filter`,
 * `sort` or `limit` is invalid.
 */
export function runs(options: RunsOptions = {}): Runs {
  waitForEarlierWrites()
  const readers = matching(dirOf(options), options).map((one) => new RunReader(one))
  const rows: Runs['rows'] = (metric, rowsOptions) => {
    const wanted = tableOptionsOf(metric, rowsOptions)
    return new Selection(function* () {
      for (const { id, dir } of readers) {
        yield* withRunColumn(id, eachOf(dir, (ledger) => rowTables(ledger, wanted)), wanted.by)
      }
    })
  }
  // Not enumerable, so that the list still equals a plain array.
  return Object.defineProperty(readers, 'rows', { value: rows }) as Runs
}

function matching(dir: string, query: RunQuery): FoundRun[] {
  const { filter, sort, limit, archived } = query
  if (filter || sort) {
    const entries = listEntriesSync(dir, LedgerStatus)
    if (entries.length === 0) throw noRuns(dir)
    return queryEntries(entries, query).runs
  }
  const found = listRuns(dir)
  if (found.length === 0) throw noRuns(dir)
  return found.filter((one) => archived || !readEdits(one.dir)?.archived).slice(0, limitOf(limit))
}

/** Options of `artifacts()`, in addition to `dir`. */
export interface ArtifactsOptions extends ReadOptions {
  /**
   * Project to search first for unqualified names. Defaults to the project of the open run, then the
   * `project` setting.
   */
  project?: string
}

/**
 * Opens the local artifact store.
 * @param options The directory and the default project.
 */
export function artifacts(options: ArtifactsOptions = {}): Artifacts {
  const { env } = process
  const project = options.project ?? openProject() ?? callerProject({ env, layers: readConfig(env).layers })
  return new Artifacts(dirOf(options), project)
}

function waitForEarlierWrites(): void {
  waitUntilReadable()
  const { env } = process
  waitForExitedPrograms({ env, layers: readConfig(env).layers })
}

function dirOf({ dir }: ReadOptions): string {
  refuseWindows()
  const { env } = process
  const { value } = findSetting('dir', { env, layers: readConfig(env).layers, flags: { dir } })
  mustAnswerSync(value)
  return dirToRead(value)
}

/** A view of a run, returned by `read()` and `runs()`. Every access reads the current state. */
export class RunReader {
  /** Run ID. */
  readonly id: string
  /** Run directory. */
  readonly dir: string

  constructor({ run, dir }: FoundRun) {
    this.id = run
    this.dir = dir
  }

  /**
   * The output of `rankzero status --json`, with all metrics. Throws `LEDGER` or `DAMAGED` if the run cannot
   * be read.
   */
  get status(): ShownStatus {
    const found = { run: this.id, dir: this.dir }
    refreshRun(this.dir)
    const written = withBucketNumbers(this.dir, readStatus(this.dir))
    const isWhole = written !== null && written.metricCount <= written.metrics.length
    // A run that has just begun has neither.
    if (isWhole || !hasLedger(this.dir)) return withTrialEnd(lookAt(found, written))
    const read = new LedgerStatus(this.dir).read()
    return withTrialEnd(lookAt(found, written === null ? read : { ...written, metrics: read.metrics }))
  }

  /**
   * Hyperparameters by name. If ranks disagree, this has the most common value and `status.params` has all of
   * them.
   */
  get params(): Record<string, unknown> {
    return Object.fromEntries(this.status.params.map(({ key, value }) => [key, value]))
  }

  /**
   * The last value of each metric, overridden by values assigned to `run.summary`. If several roles log one
   * name, the later ones appear as `<metric>/role/<role>`.
   */
  get summary(): Record<string, unknown> {
    const { metrics, summary = [] } = this.status
    const names = uniqueNames(metrics)
    return Object.fromEntries([
      ...metrics.flatMap(({ value, overall }, at) =>
        value === null ? [] : [[names[at], overall ?? Number(value)]]),
      ...summary.map(({ key, value }) => [key, value]),
    ]) as Record<string, unknown>
  }

  /** Diagnosed problems and alerts, oldest first. docs/reference/diagnosis.md describes their fields. */
  get findings(): Finding[] {
    return this.status.findings ?? []
  }

  /** The share of wall time in useful steps, and where the rest went. Null where it cannot be known. */
  get goodput(): Goodput | null {
    return this.status.goodput ?? null
  }

  /** Name of the run, or null if it has none. */
  get name(): string | null {
    const { name } = this.status
    return name === '' || name === this.id ? null : name
  }

  /** The run key, or null if the run was given none. */
  get key(): string | null {
    return givenKeyOf(this.status)
  }

  /** The login name of who started the run, or null if it was not recorded. */
  get user(): string | null {
    return this.status.user ?? null
  }

  /** Each start of the run's ranks, oldest first, with its config, its code and what it has changed. */
  get launches(): LaunchRecord[] {
    refreshRun(this.dir)
    return hasLedger(this.dir) ? new LedgerStatus(this.dir).launches().map(({ record }) => record) : []
  }

  /** Whether the run is hidden from lists. */
  get archived(): boolean {
    return this.status.archived === true
  }

  /** Tags of the run. */
  get tags(): string[] {
    return this.status.tags ?? []
  }

  /** Group of the run, or null. */
  get group(): string | null {
    return this.status.group ?? null
  }

  /** Description of the run, or null. */
  get notes(): string | null {
    return this.status.notes ?? null
  }

  /** Names of the metrics. */
  get metrics(): string[] {
    return [...new Set(this.status.metrics.map(({ metric }) => metric))]
  }

  /** All assets, oldest first. `path` is the local file; null for a reference or a file on another host. */
  get assets(): (AssetStatus & { path: string | null })[] {
    const missing = missingAssets(this.dir, readStatus(this.dir))
    if (missing !== null) process.emitWarning(`rankzero: ${missing}`)
    const { count = 0, newest = [] } = this.status.assets ?? {}
    const all = count <= ASSETS_SHOWN_MAX ? newest
      : [...eachOf(this.dir, assetsIn)].map(({ n: _n, time: _time, metadata: _metadata, ...one }) => one)
    sourceOfRun(this.dir).media(all)
    return all.map((asset) => {
      const path = join(dirname(this.dir), '.assets', asset.sha256 ?? '')
      return { ...asset, path: asset.sha256 !== null && existsSync(path) ? path : null }
    })
  }

  /**
   * Selects rows merged across ranks, sorted by metric, role and step.
   * @param metric The metrics to include.
   * @param options.role Include only this role.
   * @param options.by A mesh dimension. Gives one row per coordinate, in a column of that name.
   * @param options.steps `[first, last]`: include only these steps and those between. Null is an open end.
   * @param options.samples Include at most this many steps per metric and role: evenly spread, with the
   * extremes, a non-finite value, and the first and last step. The rows themselves are unchanged.
   * @param options.x Add the columns `x` and `stepMetric`, for the axis that `define()` declared.
   * @param options.abandoned Select the rows that rewinds and restarts have replaced instead. The column
   * `branch` identifies the stretch of training of each. It excludes `by`, `samples` and `x`.
   * @throws RankzeroError `USAGE` if `steps` or `samples` is invalid.
   */
  rows<By extends string = never, X extends boolean = false, Abandoned extends boolean = false>(
    metric?: Metrics,
    options: { role?: string; by?: By; steps?: Steps; samples?: number; x?: X; abandoned?: Abandoned } = {},
  ): Selection<RowWith<By, X, Abandoned>> {
    const wanted = tableOptionsOf(metric, options)
    return this.#select((ledger) => rowTables(ledger, wanted))
  }

  /**
   * Selects the individual values that ranks logged, sorted by metric, role, step and rank.
   * @param metric The metrics to include.
   * @param options.rank Include only this rank.
   * @param options.role Include only this role.
   * @param options.steps `[first, last]`, as in `rows()`.
   * @param options.samples Include the points of at most this many steps per metric and role, chosen as in
   * `rows()` by the values of the included ranks.
   * @param options.x Add the columns `x` and `stepMetric`, as in `rows()`.
   * @throws RankzeroError `USAGE` if `steps` or `samples` is invalid.
   */
  points<X extends boolean = false>(
    metric?: Metrics,
    { rank, role, steps, samples, x }: {
      rank?: number | null; role?: string; steps?: Steps; samples?: number; x?: X
    } = {},
  ): Selection<LoggedPoint & (X extends true ? XColumns : unknown)> {
    const wanted = { ...optionsFor(metric), ...stepsOfOptions({ steps, samples }), rank, role, x }
    return this.#select((ledger) => pointTables(ledger, wanted))
  }

  /**
   * Iterates over the run's events until it ends. At `end`, the events applied in order equal `rows()`.
   * @param options The metrics, a cursor to continue after, and an abort signal.
   * @throws RankzeroError `DAMAGED` if the history up to the cursor was lost.
   */
  follow(options: FollowOptions = {}): AsyncGenerator<RunEvent, void> {
    return followRun({ run: this.id, dir: this.dir }, options, warnOfDamage)
  }

  /**
   * Selects logged lines in order of arrival.
   * @param options.rank Include only this rank.
   * @param options.role Include only this role.
   */
  texts({ rank = null, role }: { rank?: number | null; role?: string } = {}): Selection<TextRecord> {
    return this.#select((ledger) => textTables(ledger, rank, role))
  }

  /**
   * Iterates over histograms merged across ranks, sorted by name and step.
   * @param name The histograms to include.
   */
  histograms(name?: Metrics): Iterable<MergedHistogram> {
    return eachOf(this.dir, (ledger) => histogramsOf(ledger, { name }))
  }

  /**
   * Iterates over confusion matrices merged across ranks, sorted by name and step.
   * @param name The matrices to include.
   */
  confusions(name?: Metrics): Iterable<ConfusionMatrix> {
    return eachOf(this.dir, function* (ledger) {
      for (const { cells, labels, ...all } of confusionsOf(ledger, { name })) {
        yield { ...all, labels, matrix: matrixOf({ labels, cells }) }
      }
    })
  }

  /**
   * Reads a logged table. Columns that hold only numbers are converted, and empty cells are null. If ranks
   * logged different tables at the step, it returns the rows of all, in rank order. It omits a table whose
   * columns differ from those of the lowest rank, and warns.
   * @param name The name that it was logged with. `.csv` or `.tsv` is optional.
   * @param step The step that it was logged at. Defaults to the newest version.
   * @throws RankzeroError `NO_SUCH_ARTIFACT` if there is no such table, or `NOT_READABLE` if its file cannot
   * be read.
   */
  table(name: string, step?: number | null): LoggedTable {
    const warn = (message: string): void => process.emitWarning(`rankzero: ${message}`)
    return loggedTable(readTable(this.dir, name, step ?? null, warn))
  }

  /**
   * Changes the name of the run. Its ID stays the same, and trackers do not see the change.
   * @param name The new name. An empty string restores the logged name.
   */
  rename(name: string): void {
    changeRun(['rename'], this.dir, [name])
  }

  /**
   * Adds or removes tags. Trackers do not see the change.
   * @param tags One tag, or several.
   * @param options.remove Remove them instead, including tags that the run logged.
   */
  tag(tags: string | readonly string[], { remove = false }: { remove?: boolean } = {}): void {
    const all = [tags].flat()
    if (all.length > 0) changeRun(remove ? ['tag', '--remove'] : ['tag'], this.dir, all)
  }

  /**
   * Replaces the notes of the run. Trackers do not see the change.
   * @param text The new notes. An empty string clears them.
   */
  note(text: string): void {
    changeRun(['note'], this.dir, [text])
  }

  /**
   * Hides the run from lists without deleting it.
   * @param options.undo Show the run again.
   */
  archive({ undo = false }: { undo?: boolean } = {}): void {
    changeRun(undo ? ['archive', '--undo'] : ['archive'], this.dir)
  }

  /**
   * Permanently deletes the run, without asking. Its artifact versions and forks are kept.
   * @throws RankzeroError `LOCK_HELD` if the run is live.
   */
  delete(): void {
    changeRun(['rm', '--yes'], this.dir)
  }

  #select<One extends object>(tables: (ledger: Ledger) => Iterable<Table>): Selection<One> {
    return new Selection(() => eachOf(this.dir, tables))
  }
}

function* eachOf<One>(dir: string, read: (ledger: Ledger) => Iterable<One>): Generator<One> {
  const ledger = openToRead(dir)
  try {
    yield* read(ledger)
  } finally {
    ledger.close()
  }
}

const tableOptionsOf = (
  metric: Metrics | undefined,
  { role, by, steps, samples, x, abandoned }: RowsOptions<string, boolean, boolean> = {},
): TableOptions => ({ ...optionsFor(metric), ...stepsOfOptions({ steps, samples }), role, by, x, abandoned })

/** What is wrong with a ledger is told as Node tells warnings: the rest of it can be read. */
const optionsFor = (metric: Metrics | undefined): Options => ({
  ...metric === undefined ? {} : { metric },
  damaged: warnOfDamage,
})

const warnOfDamage = (what: string): void => process.emitWarning(`rankzero: damaged: ${what}`)
