/**
 * The registry: names, their versions, and the aliases that move from one to another.
 *
 * In: versions as runs say them, and changes by people. Out: versions and their files.
 * Invariants: a version is there as a whole or not at all, whoever is killed when; its number is never given
 * again; what a run says twice is one version; each move of an alias is in the audit.
 * The truth is in `registry.sqlite` (registry-file.ts); files are listed in manifests, which are contents as
 * all others. Calls wait for the disk, and for other processes.
 */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { atMost, wallMs } from '../base/clock.ts'
import { RankzeroError } from '../base/errors.ts'
import { PUBLISH_PART_MAX, PUBLISH_REST_MS, REGISTRY_BUSY_MS } from './limits.ts'
import { moveAlias, setAbandoned, setMetrics, setTag, type By } from './changes.ts'
import { commitVersion } from './commit.ts'
import { arranged, type ArtifactFile } from './core-files.ts'
import { digestIn, UNNUMBERED, whyNoAlias, whyNoName } from './core-names.ts'
import { resolveReference, scopeOf, type Scope } from './core-projects.ts'
import { collect, foresee, type GcOptions, type GcReport } from './retention/gc.ts'
import { storeOf } from './index.ts'
import { hasLinkCycle, linkVersions, writeIndex } from './oci/layout.ts'
import { filesIn } from './oci/manifests.ts'
import { digestOfRow, mirrorIndex } from './remote/mirror.ts'
import type { RemoteIndex } from './remote/core-index.ts'
import { Reach } from './retention/reach.ts'
import { REGISTRY_FILE, RegistryFile } from './registry-file.ts'
import { straysIn } from './retention/strays.ts'
import type { AuditLine, Call, MetricsUpdate, NewVersion, Version } from './types.ts'
import { latestOf, lookupOf, publishedIn, versionsWhere } from './version-rows.ts'

export type { ArtifactFile } from './core-files.ts'
export { keep } from './index.ts'
export { parseRule } from '../config/core-rules.ts'
export type { AuditLine, NewVersion, Version } from './types.ts'

export interface RegistryOptions {
  /** A call waits this long (ms) for other processes. */
  busyMs?: number
  /** False: nothing is written where there is none; it is an empty one then. */
  make?: boolean
  now?: () => number
}

/** `parent`: of the run directories. */
export const hasRegistry = (parent: string): boolean => existsSync(join(storeOf(parent), REGISTRY_FILE))

/** Makes it where it is not there. @throws RankzeroError LEDGER. */
export const openRegistry = (parent: string, options: RegistryOptions = {}): Registry =>
  new Registry(parent, options)

export class Registry {
  readonly parent: string
  readonly #file: RegistryFile
  readonly #now: () => number
  #isPublished = true
  readonly #publishSoon = atMost(PUBLISH_REST_MS, PUBLISH_PART_MAX, () => this.#publishNow())

  constructor(parent: string, { busyMs = REGISTRY_BUSY_MS, make = true, now = wallMs }: RegistryOptions) {
    this.parent = parent
    this.#now = now
    this.#file = new RegistryFile(parent, { busyMs, make })
    if (hasLinkCycle(storeOf(parent))) this.#link()
  }

  /**
   * The same run, name and step again is the same version, made complete if more parts came. Files equal to
   * those of the project's newest complete version: that version, with the aliases.
   * @throws RankzeroError USAGE (a name or a path that cannot be), LEDGER.
   */
  commit(version: NewVersion, call?: Call): Version {
    const why = whyNoName(version.name)
    if (why !== null) throw new RankzeroError('USAGE', `invalid artifact name: ${why}`,
      'choose another name')
    const files = arranged(version.files)
    const made = this.#file.write(() => commitVersion(this.#file, version, files, call))
    this.#publish()
    return made
  }

  /** Replaces the metrics of versions, for values that were logged after the commit. */
  setMetrics(updates: readonly MetricsUpdate[]): void {
    this.#file.write(() => { for (const update of updates) setMetrics(this.#file, update) })
  }

  /** `ids`: all versions that the run's rewinds have abandoned, as `name:3`. Its others are restored. */
  setAbandoned(run: string, ids: readonly string[]): void {
    this.#file.write(() => setAbandoned(this.#file, run, ids, this.#now()))
  }

  /**
   * `net` (the newest complete one), `net:3`, `net:production`, `vision/net` or `net@sha256:…`.
   * `project`, `run`: the caller's.
   * @throws RankzeroError USAGE if the reference is malformed or ambiguous.
   */
  find(reference: string, project?: string, run?: string): Version | null {
    const [file, digest] = [this.#file, digestIn(reference)]
    const own = run === undefined ? undefined : lookupOf(file, run)
    return file.read(() =>
      digest === undefined
        ? resolveReference(reference, lookupOf(file), project, own)
        : (versionsWhere(file, 'name = ? AND instr(manifest, ?)', reference.split('@')[0]!, digest)[0] ??
          null),
    )
  }

  /** By `name:3`, the runs that have logged each version of these names, including removed ones. */
  runsOf(names: readonly string[]): Map<string, string[]> {
    const rows = this.#file.read(() =>
      this.#file.all(
        `SELECT DISTINCT versions.name || ':' || version AS id,
      commits.run FROM commits JOIN versions ON versions.id = of
      WHERE commits.name IN (SELECT value FROM json_each(?))`,
        JSON.stringify(names),
      ),
    )
    const byId = Map.groupBy(rows, ({ id }) => String(id))
    return new Map([...byId].map(([id, own]) => [id, own.map(({ run }) => String(run))]))
  }

  /** The digests of the versions whose manifests are here. */
  digests(): Set<string> {
    const rows = this.#file.read(() => this.#file.all(`SELECT manifest FROM versions WHERE content != ''`))
    return new Set(rows.map(digestOfRow))
  }

  /** Follows the index of a bucket. `fresh`: versions of it whose manifests have just been downloaded. */
  mirror(index: RemoteIndex, fresh: readonly Version[] = []): void {
    this.#file.write(() => mirrorIndex(this.#file, index, fresh))
  }

  /** The name and the projects that a reference may mean. @throws RankzeroError USAGE. */
  scopeOf(reference: string, project?: string): Scope {
    return this.#file.read(() => scopeOf(reference, lookupOf(this.#file), project))
  }

  /** By name and number. `run`: all that it has said, also where another run was the first. */
  list({ name, run, type }: { name?: string; run?: string; type?: string } = {}): Version[] {
    const filters: [string, string | undefined][] = [
      ['name = ?', name], ['type = ?', type], ['id IN (SELECT of FROM commits WHERE run = ?)', run],
    ]
    const given = filters.filter((one): one is [string, string] => one[1] !== undefined)
    const where = [`version < ${UNNUMBERED}`, ...given.map(([sql]) => sql)].join(' AND ')
    return this.#file.read(() => versionsWhere(this.#file, where, ...given.map(([, value]) => value)))
  }

  /** The version numbers that a project has ever had for a name, in order. */
  numbersOf({ project, name }: Version): number[] {
    const sql = 'SELECT version FROM versions WHERE name = ? AND project = ? ORDER BY version'
    return this.#file.read(() => this.#file.all(sql, name, project)).map((row) => Number(row['version']))
  }

  isLatest({ project, name, version }: Version): boolean {
    return this.#file.read(() => latestOf(this.#file, project, name)) === version
  }

  /** By path. @throws RankzeroError DAMAGED: a manifest is not there, or is another. */
  files({ digest }: Version): ArtifactFile[] {
    return filesIn(this.parent, digest)
  }

  /** Digests and sizes of all that each version needs in the store. */
  contents(versions: readonly Version[]): ReadonlyMap<string, number>[] {
    const reach = new Reach(this.#file)
    return versions.map(({ digest }) => reach.of(digest))
  }

  /** Moves it. @throws RankzeroError USAGE: there is no such version, or can be no such alias. */
  alias(name: string, version: number, alias: string, who: string): void {
    const why = whyNoAlias(alias)
    if (why !== null) throw new RankzeroError('USAGE', `invalid alias: ${why}`,
      'choose another alias')
    this.#change({ name, version, who }, (by) => moveAlias(this.#file, by, alias))
  }

  /** When the alias was last moved to this version, in ms since the epoch, or 0. */
  movedAt(name: string, version: number, alias: string): number {
    return this.#file.read(() => this.#file.number(
      `SELECT max(at) FROM audit WHERE what = 'alias' AND name = ? AND version = ?
        AND (detail = ? OR instr(detail, ?) = 1)`, name, version, alias, `${alias}, before ${name}:`)) ?? 0
  }

  /** `value` null removes it. @throws RankzeroError USAGE: there is no such version. */
  tag(name: string, version: number, key: string, value: string | null, who: string): void {
    this.#change({ name, version, who }, (by) => setTag(this.#file, by, key, value))
  }

  /** A run, or an upload, that needs these contents: until when nothing of them may be removed. */
  lease(owner: string, digests: readonly string[], untilMs: number): void {
    this.#file.write(() => {
      const insert = this.#file.db.prepare('INSERT OR REPLACE INTO leases VALUES (?, ?, ?)')
      for (const digest of digests) insert.run(owner, digest, untilMs)
    })
  }

  /** The oldest first. */
  audit(): AuditLine[] {
    const rows = this.#file.read(() => this.#file.all(
      'SELECT at, who, what, name, version, detail FROM audit ORDER BY id'))
    return rows as unknown as AuditLine[]
  }

  /** Removes versions that no rule keeps, and what nothing has needed for a while; see gc.ts. */
  gc(options: Omit<GcOptions, 'now'>): GcReport {
    const report = collect(this.#file, { ...options, now: this.#now() })
    this.#publish()
    return report
  }

  /** What `gc` would do now. */
  foresee(options: Omit<GcOptions, 'now'>): GcReport {
    return foresee(this.#file, { ...options, now: this.#now() })
  }

  /** Digests and sizes of contents that no version and no run has named; see strays.ts. */
  strays(needs: Omit<GcOptions, 'now'>): Map<string, number> {
    const now = this.#now()
    return straysIn(this.#file, { ...needs, now }, now - needs.graceMs)
  }

  close(): void {
    if (!this.#isPublished) this.#publishNow()
    this.#file.close()
  }

  #change({ name, version, who }: Omit<By, 'at'>, work: (by: By) => void): void {
    this.#file.write(() => {
      if (versionsWhere(this.#file, 'name = ? AND version = ?', name, version).length === 0) {
        throw new RankzeroError('USAGE', `version ${name}:${version} does not exist`,
          'see rankzero artifacts list')
      }
      work({ name, version, who, at: this.#now() })
    })
    this.#publish()
  }

  /** Other tools see it a moment later: with thousands of versions it takes longer than a commit. */
  #publish(): void {
    this.#isPublished = false
    this.#publishSoon()
  }

  /** Outside the lock: a data set can have 100,000 files. */
  #link(): void {
    const published = this.#file.read(() => publishedIn(this.#file))
    linkVersions(storeOf(this.parent), published, (manifest) => new Reach(this.#file).of(manifest).keys())
  }

  /** Under the lock, so that an older view never comes last. */
  #publishNow(): void {
    try {
      this.#link()
      this.#file.write(() => writeIndex(storeOf(this.parent), publishedIn(this.#file)))
      this.#isPublished = true
    } catch {
      // What was done is in the registry. The next who changes anything there publishes this, too.
    }
  }
}
