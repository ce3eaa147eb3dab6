/** Answers what the page asks about artifacts, for the server and for a saved page. It only reads. */
import { dirname, resolve } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { withBucketUrls } from '../../base/bucket-dir.ts'
import { endsWithin } from '../../base/clock.ts'
import { resolveReference, scopeOf } from '../../artifact/core-projects.ts'
import { filesIn } from '../../artifact/oci/manifests.ts'
import { messageOf } from '../../base/errors.ts'
import { sourceOf } from '../../ledger/source.ts'
import type { RunStatus } from '../../record/run-status.ts'
import { ARTIFACT_ROWS_SHOWN, FILE_LISTS_KEPT_MAX, UI_READ_MS, VERSION_GOAL_RUNS } from '../limits.ts'
import type { Goal } from '../model/core-best.ts'
import { refreshed } from '../server/refreshed.ts'
import type { RunSource } from '../server/run-index.ts'
import type { Catalog, Entry } from './core-catalog.ts'
import { Lineages } from './core-graph.ts'
import { filtered, FIRST_PAGE, paged, pageOf, type Paging } from './core-paging.ts'
import { GROUPINGS } from './core-usage.ts'
import { bestVersions, columnsOf, sortVersions, type Figures } from './core-versions.ts'
import { piecesOf } from './download.ts'
import { Pace } from './pace.ts'
import { RegistryReader } from './registry-reader.ts'
import { RunFiles, type RunFacts } from './run-files.ts'
import { StorageCount, type Store } from './storage-count.ts'
import type {
  ArtifactAnswers, ArtifactsAsked, Change, FileRow, Overview, Paged, Problem, StorageReport, VersionDetails,
  VersionRow, Versions,
} from './types.ts'

export class ArtifactData {
  readonly #source: RunSource
  readonly #store: Store
  #count: StorageCount | null = null
  #counting: Promise<void> | null = null
  #report: StorageReport | Problem | null = null
  /** The files of the versions that were opened last, by digest: an open page asks again and again. */
  readonly #opened = new Map<string, FileRow[]>()
  #indexed: { catalog: Catalog; runs: RunFacts[]; lineages: Lineages } | null = null
  #table: { catalog: Catalog; key: string; figures: Figures } & Pick<Versions, 'columns' | 'omitted'> | null =
    null
  /** By digest. A browser shows no reason when a download breaks off, so the version's page does. */
  readonly #failedDownloads = new Map<string | null, string>()

  constructor(source: RunSource) {
    this.#source = source
    // A run that was named by its path has its store beside it, wherever the command was typed.
    const [first] = source.list()
    const parent = resolve(first === undefined ? source.dir : dirname(first.dir))
    const pace = new Pace()
    this.#store = { parent, pace, registry: new RegistryReader(parent), runs: new RunFiles(pace) }
  }

  /** Never throws. With `hasFiles` false, the manifest of a version is not read. */
  async answer<Show extends keyof ArtifactAnswers>(
    asked: ArtifactsAsked<Show>, hasFiles = true,
  ): Promise<ArtifactAnswers[Show] | Problem> {
    try {
      const source = sourceOf(this.#store.parent)
      source.registry()
      await refreshed(source)
      const catalog = await this.#store.registry.catalog()
      const answers: { [Key in keyof ArtifactAnswers]: () => Promise<ArtifactAnswers[Key] | Problem> } = {
        overview: () => this.#overview(catalog, asked),
        name: () => this.#name(catalog, asked),
        version: () => this.#version(catalog, asked, hasFiles),
        run: () => this.#run(catalog, asked),
      }
      return await answers[asked.show]()
    } catch (error) {
      return { problem: messageOf(error) }
    }
  }

  /** One file of a version. Only what the version lists can be read, so no path comes from the request. */
  async file(
    reference: string,
    path: string,
  ): Promise<{ size: number; pieces: AsyncGenerator<Uint8Array> } | Problem> {
    const { parent, registry } = this.#store
    const entry = resolveReference(reference, (await registry.catalog()).lookup)
    if (entry === null || entry.isRemoved) return { problem: `version ${reference} not found` }
    const {
      sha256 = null,
      size = null,
      uri,
    } = this.#filesOf(entry.digest).find((one) => one.path === path) ?? {}
    if (sha256 === null || size === null || uri !== undefined)
      return { problem: `${entry.id} stores no such file` }
    const pieces = piecesOf(parent, { sha256, size })
    if (pieces !== null) return { size, pieces: this.#watched(pieces, sha256) }
    const problem = 'the file is not in the store of this machine'
    this.#failedDownloads.set(sha256, problem)
    return { problem }
  }

  async *#watched(pieces: AsyncGenerator<Uint8Array>, sha256: string): AsyncGenerator<Uint8Array> {
    this.#failedDownloads.delete(sha256)
    try {
      for (;;) {
        const next = await pieces.next().catch((error: unknown) => {
          this.#failedDownloads.set(sha256, withBucketUrls(messageOf(error)))
          throw error
        })
        if (next.done === true) return
        yield next.value
      }
    } finally {
      await pieces.return(undefined)
    }
  }

  close(): void {
    this.#store.pace.stop()
  }

  async #overview(catalog: Catalog, asked: Paging): Promise<Overview | Problem> {
    // A large store takes longer than a request waits; the last report is shown until there is a new one.
    this.#counting ??= this.#countStorage(catalog)
      .catch((error: unknown) => { this.#report = { problem: messageOf(error) } })
      .finally(() => { this.#counting = null })
    await endsWithin(UI_READ_MS, this.#counting)
    if (this.#report !== null && 'problem' in this.#report) return this.#report
    const storage = this.#report && { ...this.#report, by: { ...this.#report.by } }
    if (storage !== null) {
      for (const by of GROUPINGS) storage.by[by] = storage.by[by].slice(0, ARTIFACT_ROWS_SHOWN)
    }
    const names = paged(catalog.names(), asked, ({ name, type, aliases }) =>
      [name, type, ...aliases.map(({ alias }) => alias)].join(' '))
    return { names, storage, history: historyOf(catalog.history, asked) }
  }

  async #countStorage(catalog: Catalog): Promise<void> {
    const runs = await this.#runs()
    const count = this.#count?.canContinue(catalog, runs)
      ? this.#count : new StorageCount(this.#store, catalog)
    // A count that fails halfway must not be continued.
    this.#count = null
    this.#report = await count.update(catalog, runs)
    this.#count = count
  }

  async #name(catalog: Catalog, asked: ArtifactsAsked): Promise<ArtifactAnswers['name'] | Problem> {
    const { name, projects } = scopeOf(asked.of, catalog.lookup)
    const isOwn = (entry?: Entry): boolean => entry?.name === name && projects.includes(entry.project)
    const entries = catalog.versions.filter(isOwn)
    if (entries.length === 0) return { problem: `Artifact ${asked.of} was not found.` }
    const changes = catalog.history.filter(({ subject }) => isOwn(catalog.entries.get(subject)))
    return { versions: await this.#rows(catalog, entries, asked), history: historyOf(changes, asked) }
  }

  async #version(
    catalog: Catalog, asked: ArtifactsAsked, hasFiles: boolean,
  ): Promise<VersionDetails | Problem> {
    const entry = resolveReference(asked.of, catalog.lookup)
    if (entry === null) return { problem: `Version ${asked.of} was not found.` }
    const { id, name, digest, isRemoved } = entry
    if (isRemoved) return { problem: `${id} was removed by gc. See the history of ${name} for details.` }
    const [values] = await this.#store.registry.valuesOf([entry])
    const changes = catalog.history.filter(({ subject, what, detail }) =>
      subject === id || (what === 'alias' && detail.endsWith(`, before ${id}`)))
    return {
      ...rowOf(entry), ...values!, digest, history: historyOf(changes, FIRST_PAGE),
      lineage: (await this.#lineagesOf(catalog)).graphOf(entry),
      listed: hasFiles ? this.#files(digest, asked) : { problem: 'This report omits the file list.' },
    }
  }

  async #lineagesOf(catalog: Catalog): Promise<Lineages> {
    const runs = await this.#runs()
    if (this.#indexed?.catalog !== catalog || !isDeepStrictEqual(this.#indexed.runs, runs)) {
      this.#indexed = { catalog, runs, lineages: new Lineages(catalog, runs) }
    }
    return this.#indexed.lineages
  }

  #files(digest: string, asked: Paging): Paged<FileRow> | Problem {
    try {
      const page = paged(this.#filesOf(digest), asked, ({ path }) => path)
      const rows = page.rows.map((row) => ({ ...row, problem: this.#failedDownloads.get(row.sha256) }))
      return { ...page, rows }
    } catch (error) {
      return { problem: messageOf(error) }
    }
  }

  #filesOf(digest: string): FileRow[] {
    const files = this.#opened.get(digest) ?? filesIn(this.#store.parent, digest)
    this.#opened.set(digest, files)
    for (const old of [...this.#opened.keys()].slice(0, -FILE_LISTS_KEPT_MAX)) this.#opened.delete(old)
    return files
  }

  async #run(catalog: Catalog, asked: ArtifactsAsked): Promise<ArtifactAnswers['run'] | Problem> {
    const dir = this.#source.list({ only: [asked.of] }).find(({ id }) => id === asked.of)?.dir
    if (dir === undefined) return { problem: `Run ${asked.of} was not found.` }
    if (!this.#isInStore(dir)) {
      return { problem: 'This run is in another directory. Open it with rankzero ui --dir.' }
    }
    const [facts] = await this.#store.runs.factsOf([dir])
    const { run = asked.of, used = [] } = facts ?? {}
    const made = catalog.versions.filter(({ loggedBy }) => loggedBy.some((one) => one.run === run))
    return {
      made: await this.#rows(catalog, made, asked),
      read: used.map((id) => ({ id, kind: catalog.kindOf(id) })),
    }
  }

  async #rows(catalog: Catalog, entries: readonly Entry[], asked: ArtifactsAsked): Promise<Versions> {
    const found = filtered(entries, asked.filter, ({ id, project, run, step, aliases, tags, missing }) => [
      id, project, run, `step=${step}`, missing && 'incomplete', ...aliases,
      ...Object.entries(tags).map((tag) => tag.join('=')),
    ].join(' '))
    const key = JSON.stringify([asked.show, asked.of, asked.filter, asked.all])
    // An open page asks every 2 s, and reading the metrics of thousands of versions takes a while.
    if (this.#table?.catalog !== catalog || this.#table.key !== key) {
      const newest = await this.#store.registry.valuesOf(pageOf(found, FIRST_PAGE).rows)
      const names = new Set(newest.flatMap(({ metrics }) => Object.keys(metrics)))
      const columns = columnsOf(names, await this.#goalsOf(found), asked.all ? Infinity : undefined)
      const figures = await this.#store.registry.figuresOf(found, columns.map(({ name }) => name))
      this.#table = { catalog, key, columns, figures, omitted: names.size - columns.length }
    }
    const { columns, figures, omitted } = this.#table
    const best = bestVersions(found, columns, figures)
    const page = pageOf(sortVersions(found, asked.sort ?? '', figures), asked)
    const rows = page.rows.map((entry) => ({
      ...rowOf(entry),
      metrics: Object.fromEntries([...figures.get(entry.id) ?? []]
        .map(([name, value]) => [name, Number.isFinite(value) ? value : String(value)])),
      bestIn: best.get(entry.id) ?? [],
    }))
    return { ...page, rows, columns, omitted }
  }

  /** As the runs of the newest versions have declared them. A run may have been deleted since. */
  async #goalsOf(entries: readonly Entry[]): Promise<Map<string, Goal>> {
    const only = [...new Set(entries.map(({ run }) => run))].slice(0, VERSION_GOAL_RUNS)
    const runs = this.#source.list({ only }).filter(({ id }) => only.includes(id))
    const statuses = await Promise.allSettled(runs.map(({ id }) => this.#source.status(id, false)))
    const metrics = statuses.flatMap((one) =>
      one.status === 'fulfilled' ? (one.value as RunStatus).metrics : [],
    )
    return new Map(metrics.flatMap(({ metric, goal }) => (goal === undefined ? [] : [[metric, goal]])))
  }

  #runs(): Promise<RunFacts[]> {
    const dirs = this.#source.list().map(({ dir }) => dir)
    return this.#store.runs.factsOf(dirs.filter((dir) => this.#isInStore(dir)))
  }

  #isInStore(dir: string): boolean {
    return resolve(dirname(dir)) === this.#store.parent
  }
}

function rowOf(entry: Entry): Omit<VersionRow, 'metrics'> {
  const { id, project, type, aliases, tags, run, step, at, files, bytes, missing } = entry
  return { id, project, type, aliases, tags, run, step, at, files, bytes, missing }
}

const historyOf = (changes: readonly Change[], { filter }: Paging): Paged<Change> =>
  paged(changes, { filter, page: 0 }, ({ who, what, subject, detail }) => [who, what, subject, detail].join())
