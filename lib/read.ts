/**
 * rankzero/read: the door for reading runs, live or ended.
 *
 * In: a run and a directory, as the command line takes them. Out: what the run has told so far, as objects or
 * by column; versions of artifacts. Invariants: each call tells the present state; nothing of a run is
 * written, and no trainer waits for a reader.
 */
import { existsSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { ledgerPath, readStatus } from './backend/local.ts'
import { callerProject } from './reader/artifacts/open.ts'
import { Artifacts } from './reader/artifacts/reader.ts'
import { lookAt, type ShownStatus } from './reader/live-status.ts'
import { findRun, listRuns, noRuns, type FoundRun } from './reader/find-run.ts'
import { findSetting } from './config/find.ts'
import { readConfig } from './config/layers.ts'
import type { Ledger } from './ledger/index.ts'
import { openProject } from './logger/project.ts'
import type { Table } from './query/core-table.ts'
import type { ReadOptions as Options } from './query/history.ts'
import { confusionsOf, histogramsOf, type MergedConfusion, type MergedHistogram } from './query/counts.ts'
import { openToRead } from './query/index.ts'
import { Selection, type InNumbers } from './query/selection.ts'
import { LedgerStatus } from './query/status-of-ledger.ts'
import { pointTables, rowTables, textTables } from './query/tables.ts'
import type { TextRecord } from './query/texts.ts'
import { matrixOf } from './record/confusion.ts'
import type { AssetStatus } from './record/run-status.ts'
import type { Row } from './record/row.ts'
import type { Point } from './state/types.ts'

export type { ArtifactFile, AuditLine, Version } from './artifact/registry.ts'
export type { Artifacts } from './reader/artifacts/reader.ts'
export type { Pushed, RemoteArtifacts } from './reader/artifacts/remote.ts'
export { RankzeroError } from './base/errors.ts'
export type { MergedHistogram } from './query/counts.ts'
export type { Selection } from './query/selection.ts'

/** Values of one metric and step, merged over ranks; null where there is none. */
export type MergedRow = InNumbers<Row>
/** A value as a rank logged it. */
export type LoggedPoint = InNumbers<Omit<Point, 'superseded' | 'rejected' | 'node'>> & {
  /** A later value of the same rank and step replaced it. */
  superseded: boolean
  /** Why it is in no row. */
  rejected: string | null
  /** Of `sys/` points. */
  node: string | null
}

/** How often samples of one class (a row) were taken for another (a column), over all ranks. */
export type ConfusionMatrix = Omit<MergedConfusion, 'cells'> & { matrix: number[][] }

/** A name, a glob (`*` matches any characters), or several; default: all but `sys/*`, which nodes measure. */
export type Metrics = string | readonly string[]

export interface ReadOptions {
  /** Parent of the run directories; default: RANKZERO_DIR, a configuration file, `./rankzero`. */
  dir?: string
}

/**
 * A run by its id, the beginning or end of that, its directory, or `latest`.
 * @throws RankzeroError NO_SUCH_RUN, USAGE (several fit), NOT_READABLE.
 */
export const read = (run = 'latest', options: ReadOptions = {}): RunReader =>
  new RunReader(findRun(dirOf(options), run))

/** All runs of a directory, the newest last. @throws RankzeroError NO_SUCH_RUN, NOT_READABLE. */
export function runs(options: ReadOptions = {}): RunReader[] {
  const dir = dirOf(options)
  const found = listRuns(dir)
  if (found.length === 0) throw noRuns(dir)
  return found.map((one) => new RunReader(one))
}

export interface ArtifactsOptions extends ReadOptions {
  /** The project in which a bare name is looked up first; default: that of the open run, else the setting. */
  project?: string
}

/** The versions of a directory. */
export function artifacts(options: ArtifactsOptions = {}): Artifacts {
  const { env } = process
  const project = options.project ?? openProject() ?? callerProject({ env, layers: readConfig(env).layers })
  return new Artifacts(dirOf(options), project)
}

function dirOf({ dir }: ReadOptions): string {
  const { env } = process
  return findSetting('dir', { env, layers: readConfig(env).layers, flags: { dir } }).value
}

/** One run, as far as it has told. */
export class RunReader {
  /** Run id. */
  readonly id: string
  /** Run directory. */
  readonly dir: string

  constructor({ run, dir }: FoundRun) {
    this.id = run
    this.dir = dir
  }

  /** What `rankzero status --json` prints, with all metrics. @throws RankzeroError LEDGER, DAMAGED. */
  get status(): ShownStatus {
    const found = { run: this.id, dir: this.dir }
    const written = readStatus(this.dir)
    const isWhole = written !== null && written.metricCount <= written.metrics.length
    // A run that has just begun has neither.
    if (isWhole || !existsSync(ledgerPath(this.dir))) return lookAt(found, written)
    const read = new LedgerStatus(this.dir).read()
    return lookAt(found, written === null ? read : { ...written, metrics: read.metrics })
  }

  /** Values by name. Where ranks disagree it is the value of most; `status.params` has all. */
  get params(): Record<string, unknown> {
    return Object.fromEntries(this.status.params.map(({ key, value }) => [key, value]))
  }

  /** The last value of each metric, and what was assigned to `run.summary`, which takes precedence. */
  get summary(): Record<string, unknown> {
    const { metrics, summary = [] } = this.status
    return Object.fromEntries([
      ...metrics.filter(({ value }) => value !== null).map(({ metric, value }) => [metric, Number(value)]),
      ...summary.map(({ key, value }) => [key, value]),
    ]) as Record<string, unknown>
  }

  /** For people: what `init` and `rankzero run` were given. */
  get tags(): string[] {
    return this.status.tags ?? []
  }

  get group(): string | null {
    return this.status.group ?? null
  }

  get notes(): string | null {
    return this.status.notes ?? null
  }

  /** Names of the metrics. */
  get metrics(): string[] {
    return this.status.metrics.map(({ metric }) => metric)
  }

  /** The newest, each with the path of its content; null: that is on another host, or is a reference. */
  get assets(): (AssetStatus & { path: string | null })[] {
    return (this.status.assets?.newest ?? []).map((asset) => {
      const path = join(dirname(this.dir), '.assets', asset.sha256 ?? '')
      return { ...asset, path: asset.sha256 !== null && existsSync(path) ? path : null }
    })
  }

  /** Merged over ranks: a row per metric and step, sorted by both. */
  rows(metric?: Metrics): Selection<MergedRow> {
    return this.#select((ledger) => rowTables(ledger, optionsFor(metric)))
  }

  /** Every value that a rank has logged, sorted by metric, step and rank. */
  points(metric?: Metrics, { rank = null }: { rank?: number | null } = {}): Selection<LoggedPoint> {
    return this.#select((ledger) => pointTables(ledger, { ...optionsFor(metric), rank }))
  }

  /** Lines that ranks have logged, in order of arrival; `time` says when, in ms since the epoch. */
  texts({ rank = null }: { rank?: number | null } = {}): Selection<TextRecord> {
    return this.#select((ledger) => textTables(ledger, rank))
  }

  /** Of `run.histogram`, merged over ranks: one per name and step, sorted by both. */
  histograms(name?: Metrics): Iterable<MergedHistogram> {
    return this.#each((ledger) => histogramsOf(ledger, { name }))
  }

  /** Of `run.confusion`, merged over ranks: one per name and step, sorted by both. */
  confusions(name?: Metrics): Iterable<ConfusionMatrix> {
    return this.#each(function* (ledger) {
      for (const { cells, labels, ...all } of confusionsOf(ledger, { name })) {
        yield { ...all, labels, matrix: matrixOf({ labels, cells }) }
      }
    })
  }

  #select<One extends object>(tables: (ledger: Ledger) => Iterable<Table>): Selection<One> {
    return new Selection(() => this.#each(tables))
  }

  * #each<One>(read: (ledger: Ledger) => Iterable<One>): Generator<One> {
    const ledger = openToRead(this.dir)
    try {
      yield* read(ledger)
    } finally {
      ledger.close()
    }
  }
}

/** What is wrong with a ledger is told as Node tells warnings: the rest of it can be read. */
const optionsFor = (metric: Metrics | undefined): Options => ({
  ...metric === undefined ? {} : { metric },
  damaged: (what) => process.emitWarning(`rankzero: damaged: ${what}`),
})
