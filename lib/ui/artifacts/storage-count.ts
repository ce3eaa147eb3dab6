/**
 * Counts what the store holds, from the manifests of versions and the assets of runs. Each is read once.
 *
 * A count only adds: after anything was removed or replaced, a new one has to begin (`canContinue`).
 * gc deletes the manifests of removed versions. Their bytes are taken from its lines in the audit, and a file
 * that they shared with later versions is dated by the file system.
 */
import { statSync } from 'node:fs'
import { parseManifest } from '../../artifact/oci/core-manifest.ts'
import { contentPath } from '../../artifact/index.ts'
import { blobOf } from '../../artifact/oci/manifests.ts'
import { RankzeroError } from '../../base/errors.ts'
import { contentOfAsset } from '../../record/index.ts'
import type { Catalog, Entry } from './core-catalog.ts'
import { growthOf, Timeline, Usage, type Owner } from './core-usage.ts'
import type { Pace } from './pace.ts'
import type { RegistryReader } from './registry-reader.ts'
import type { RunFacts, RunFiles } from './run-files.ts'
import { RUN_ASSETS, type StorageReport } from './types.ts'

export interface Store {
  /** Of the run directories. */
  parent: string
  registry: RegistryReader
  runs: RunFiles
  pace: Pace
}

const removalsIn = ({ history }: Catalog): number =>
  history.filter(({ what }) => what === 'remove' || what === 'free').length

export class StorageCount {
  readonly #store: Store
  readonly #removals: number
  readonly #usage = new Usage()
  readonly #stored = new Timeline()
  readonly #loggedAssets = new Timeline()
  /** What is counted: the digest of each version, and the number of assets of each run directory. */
  readonly #versions = new Map<string, string>()
  readonly #assets = new Map<string, number>()
  /** When assets were logged that are no longer in the store, by digest. */
  readonly #goneAssets = new Map<string, number>()
  readonly #unreadable = new Set<string>()
  /** Sizes of the contents that wait for gc, by digest; null until they are read. */
  #waiting: Map<string, number> | null = null

  constructor(store: Store, catalog: Catalog) {
    this.#store = store
    this.#removals = removalsIn(catalog)
  }

  canContinue(catalog: Catalog, runs: readonly RunFacts[]): boolean {
    const dirs = new Set(runs.map(({ dir }) => dir))
    return removalsIn(catalog) === this.#removals
      && [...this.#versions].every(([id, digest]) => catalog.entries.get(id)?.digest === digest)
      && [...this.#assets.keys()].every((dir) => dirs.has(dir))
  }

  /** Adds what is new. Only one call may run at a time. */
  async update(catalog: Catalog, runs: readonly RunFacts[]): Promise<StorageReport> {
    for (const entry of catalog.entries.values()) {
      if (entry.isRemoved || this.#versions.has(entry.id)) continue
      this.#versions.set(entry.id, entry.digest)
      this.#usage.addVersion(entry)
      await this.#noteFailure(entry.id, this.#addManifest(entry, entry.digest))
    }
    for (const run of runs) await this.#noteFailure(`run ${run.run}`, this.#addAssets(run))
    if (this.#waiting === null) {
      this.#waiting = await this.#addWaiting(catalog)
      this.#addFreed(catalog)
    }
    const logged = new Timeline(this.#loggedAssets)
    for (const { loggedBy, bytes } of catalog.entries.values()) {
      for (const { at } of loggedBy) logged.add(at, bytes)
    }
    const growth = growthOf(this.#stored, logged)
    return {
      growth, stored: growth.stored.at(-1) ?? 0, logged: growth.logged.at(-1) ?? 0, by: this.#usage.totals(),
      waiting: [...this.#waiting.values()].reduce((sum, size) => sum + size, 0),
      unreadable: [...this.#unreadable],
    }
  }

  async #noteFailure(what: string, adding: Promise<void>): Promise<void> {
    try {
      await adding
      this.#unreadable.delete(what)
    } catch (error) {
      if (!(error instanceof RankzeroError)) throw error
      this.#unreadable.add(what)
    }
  }

  async #addManifest(entry: Entry, digest: string): Promise<void> {
    const { parent, pace } = this.#store
    await pace.pause()
    const blob = blobOf(parent, digest)
    const { blobs, manifests } = parseManifest(blob, digest)
    for (const [content, size] of blobs.set(digest, blob.length)) {
      const mustDate = this.#removals > 0 && !this.#usage.has(content)
      const file = mustDate ? await this.#fileOf(content) : null
      this.#add(entry, content, size, Math.min(entry.at, file?.at ?? Infinity))
    }
    for (const part of manifests) await this.#addManifest(entry, part)
  }

  async #addAssets({ run, dir, startedAt, assets }: RunFacts): Promise<void> {
    const counted = this.#assets.get(dir) ?? 0
    if (assets <= counted) return
    const added = await this.#store.runs.assetsOf(dir, counted)
    this.#assets.set(dir, counted + added.length)
    for (const asset of added) {
      const content = contentOfAsset(asset)
      if (content === null) continue
      const { sha256, size } = content
      // The status of a run does not say when an asset was logged.
      const file = await this.#fileOf(sha256)
      const at = Math.max(startedAt, file?.at ?? 0)
      this.#loggedAssets.add(at, size)
      if (file === null) this.#goneAssets.set(sha256, at)
      else this.#add({ name: RUN_ASSETS, run, type: asset.type }, sha256, size, at)
    }
  }

  #add(owner: Owner, digest: string, size: number, at: number): void {
    const isCounted = this.#usage.has(digest) || this.#waiting?.delete(digest) === true
    if (!isCounted) this.#stored.add(at, size)
    this.#usage.addContent(owner, digest, size)
  }

  async #addWaiting({ entries }: Catalog): Promise<Map<string, number>> {
    const waiting = new Map<string, number>()
    for (const { digest, since, of } of await this.#store.registry.unneeded()) {
      const file = this.#usage.has(digest) ? null : await this.#fileOf(digest)
      if (file === null) continue
      waiting.set(digest, file.size)
      this.#stored.add(Math.min(file.at, entries.get(of)?.at ?? since), file.size)
    }
    return waiting
  }

  /** `report` in artifact/retention/sweep.ts writes these lines. */
  #addFreed({ history, entries }: Catalog): void {
    for (const { what, subject, detail, at } of history) {
      const [, digest = '', bytes] = /(?:sha256:(\w+))?, (\d+) bytes$/.exec(detail) ?? []
      const since = entries.get(subject)?.at ?? this.#goneAssets.get(digest)
      if (what !== 'free' || bytes === undefined || since === undefined) continue
      this.#stored.add(Math.min(since, at), Number(bytes))
      this.#stored.add(at, -Number(bytes))
    }
  }

  /** Its size, and the earliest time at which it is known to have been there; null: it is not there. */
  async #fileOf(sha256: string): Promise<{ size: number; at: number } | null> {
    await this.#store.pace.pause()
    const file = statSync(contentPath(this.#store.parent, { sha256, size: 0 }), { throwIfNoEntry: false })
    return file === undefined ? null : { size: file.size, at: Math.round(file.birthtimeMs || file.mtimeMs) }
  }
}
