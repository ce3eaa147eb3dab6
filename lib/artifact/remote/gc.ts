/**
 * Retention in a bucket, by the same rules and in the same two steps as in a local store.
 *
 * A version that no rule keeps leaves the index at once. `unneeded.json` notes since when no version has
 * needed a blob, and a later call deletes the blob when the grace time is over.
 * Invariant: blobs are deleted only under a lock in the index, and only if that very index does not need
 * them. An upload that the lock has overtaken checks its blobs again (uploader.ts).
 */
import { randomUUID } from 'node:crypto'
import { parseJson } from '../../base/subprocess.ts'
import { wallMs } from '../../base/clock.ts'
import type { Rule } from '../../config/core-rules.ts'
import { S3_OBJECTS_AT_ONCE } from '../../s3/limits.ts'
import {
  ASSET_SEND_MS, S3_INDEX_BYTES_MAX, S3_LOCK_MS, S3_SWEEP_MS, S3_UNNEEDED_MAX, S3_UPLOAD_KEEP_MS,
} from '../limits.ts'
import { mapParallel } from '../../s3/parallel.ts'
import { judge, type Verdict } from '../retention/core-retention.ts'
import type { GcReport } from '../retention/gc.ts'
import type { Contents } from '../retention/sweep.ts'
import type { Version } from '../types.ts'
import { assetsName } from './assets.ts'
import { byAge, findEntry, hexOf, idOf, type RemoteIndex } from './core-index.ts'
import { contentsOf, versionsOf } from './read.ts'
import type { RemoteStore } from './store.ts'
import { lockedError } from './uploader.ts'

export interface RemoteGcOptions {
  rules: readonly Rule[]
  /** Restricts the rules to the versions of this project. */
  project?: string | undefined
  /** Blobs stay for this time (ms) after nothing needs them. */
  graceMs: number
  /** The ids of runs whose assets go, too. */
  assetsOf: readonly string[]
  who: string
  isDry: boolean
  /** In the bucket of the runs: each run, and whether it may go on. */
  runs?: ReadonlyMap<string, boolean>
  /** As for a local store. */
  undelivered?: ReadonlyMap<string, string>
}

interface Unneeded { digest: string; size: number; since: number }

/** @throws RankzeroError DAMAGED if a manifest that stays cannot be read; LOCK_HELD; STORAGE. */
export const collectRemote = (store: RemoteStore, options: RemoteGcOptions): Promise<GcReport> =>
  new Collector(store, options).run()

const totalOf = (blobs: readonly Unneeded[]): Contents =>
  ({ contents: blobs.length, bytes: blobs.reduce((sum, { size }) => sum + size, 0) })

class Collector {
  readonly #store: RemoteStore
  readonly #options: RemoteGcOptions
  readonly #configs = new Map<string, Partial<Version>>()
  readonly #needed = new Set<string>()
  readonly #seenManifests = new Set<string>()

  constructor(store: RemoteStore, options: RemoteGcOptions) {
    this.#store = store
    this.#options = options
  }

  async run(): Promise<GcReport> {
    const [store, { isDry, graceMs, assetsOf }] = [this.#store, this.#options]
    const first = await store.existingIndex()
    for (const run of assetsOf) findEntry(first, assetsName(run), store.uri)
    if (!isDry) await store.prepare()
    const verdicts = await (isDry ? this.#remove(first) : store.update((index) => this.#remove(index)))
    const { frees, released } = await this.#releasedBy(verdicts)
    const now = store.now()
    const unneeded = await this.#findUnneeded(released, now)
    const due = unneeded.filter(({ since }) => Math.min(since, now) + graceMs <= now)
    const waiting = unneeded.filter(({ since }) => Math.min(since, now) + graceMs > now)
    const freed = isDry ? due : await this.#sweep(due)
    if (!isDry) {
      const notes = waiting.slice(0, S3_UNNEEDED_MAX).map(({ digest, since }) => [digest, since])
      await store.bucket.write(`${store.prefix}unneeded.json`, JSON.stringify(Object.fromEntries(notes)))
      await store.abortUploads(now - S3_UPLOAD_KEEP_MS)
    }
    const until = waiting.reduce((last, { since }) => Math.max(last, since + graceMs), 0) || null
    return { verdicts, frees, freed: totalOf(freed), waiting: { ...totalOf(waiting), until } }
  }

  /** Takes the versions that no rule keeps out of the index. */
  async #remove(index: RemoteIndex): Promise<Verdict[]> {
    const { rules, project, who, assetsOf, runs, undelivered } = this.#options
    const now = this.#store.now()
    const uses = Object.entries(index.uses ?? {}).filter(([run, { until }]) => until > now || runs?.get(run))
    if (runs !== undefined) index.uses &&= Object.fromEntries(uses)
    const users = new Map(uses.flatMap(([run, { digests }]) => digests.map((one) => [one, run] as const)))
    const needs = ({ digest }: Version): string | null =>
      users.has(digest) ? `in use by ${users.get(digest)}` : undelivered?.get(digest) ?? null
    const stopped = await this.#stoppedUploads(index, now)
    const versions = [...await versionsOf(this.#store, index, index.entries, this.#configs), ...stopped]
    const verdicts = judge(versions, { now, rules, project, needs, order: byAge })
    const going = new Set<string>()
    const published = new Map(index.entries.map((entry) => [hexOf(entry.manifest), entry]))
    for (const verdict of verdicts) {
      const { name, version, digest, aliases, state, run } = verdict.version
      const isInScope = (project ?? verdict.version.project) === verdict.version.project
      const isOrphan = state === 'incomplete' && isInScope && runs?.has(run) === false
      const isNamed = aliases.length === 0 && assetsOf.map(assetsName).includes(name)
      if (isNamed || isOrphan) Object.assign(verdict, { keep: [], rule: null })
      if (verdict.keep.length > 0) continue
      going.add(idOf(verdict.version))
      const why = verdict.rule?.text ?? (isOrphan ? 'its run was deleted' : '--assets-of')
      const removal = { name, project: verdict.version.project, version, digest, at: now, who, why }
      const isLost = state === 'incomplete' && verdict.version.missing.length === 0
      const loggers = published.get(digest)?.runs
      index.removed.push({ ...removal, ...(isLost && { lostBy: run }), ...(loggers && { runs: loggers }) })
    }
    index.entries = index.entries.filter((entry) => !going.has(idOf(entry)))
    index.pending &&= index.pending.filter((entry) => !going.has(idOf(entry)))
    await this.#markNeeded(index)
    return verdicts
  }

  /** Reservations that no job is uploading. They count as incomplete versions. */
  async #stoppedUploads(index: RemoteIndex, now: number): Promise<Version[]> {
    const [{ runs }, { pending = [] }] = [this.#options, index]
    const lost = new Set(pending.filter((one) => one.lost).map(idOf))
    const isStopped = (one: Version): boolean =>
      lost.has(idOf(one)) || (runs !== undefined && !runs.get(one.run) && now - one.at > ASSET_SEND_MS)
    return (await versionsOf(this.#store, index, pending, this.#configs)).filter(isStopped)
      .map((one) => ({ ...one, state: 'incomplete', aliases: [] }))
  }

  async #markNeeded({ entries, foreign, pending = [] }: RemoteIndex): Promise<void> {
    const roots = [...[...entries, ...pending].map(({ manifest }) => manifest), ...foreign].map(hexOf)
    const contents = await contentsOf(this.#store, roots, this.#seenManifests)
    for (const digest of contents.keys()) this.#needed.add(digest)
  }

  /** The blobs that only the removed versions needed, and their bytes by name. */
  async #releasedBy(verdicts: Verdict[]): Promise<Pick<GcReport, 'frees'> & { released: Set<string> }> {
    const [frees, released] = [new Map<string, number>(), new Set<string>()]
    const seen = new Set(this.#seenManifests)
    for (const { version: { name, digest }, keep } of verdicts) {
      let bytes = frees.get(name) ?? 0
      for (const [blob, size] of keep.length > 0 ? [] : await contentsOf(this.#store, [digest], seen)) {
        if (this.#needed.has(blob) || released.has(blob)) continue
        released.add(blob)
        bytes += size
      }
      frees.set(name, bytes)
    }
    return { frees: Object.fromEntries(frees), released }
  }

  /** If the notes are lost, the grace time only begins again. */
  async #findUnneeded(released: ReadonlySet<string>, now: number): Promise<Unneeded[]> {
    const store = this.#store
    const file = await store.bucket.get(`${store.prefix}unneeded.json`, S3_INDEX_BYTES_MAX)
    const notes = parseJson<Record<string, number>>(file?.bytes.toString() ?? '') ?? {}
    const unneeded: Unneeded[] = []
    for await (const [digest, size] of store.blobs()) {
      if (this.#needed.has(digest)) continue
      unneeded.push({ digest, size, since: released.has(digest) ? now : notes[digest] ?? now })
    }
    return unneeded
  }

  /** Resolves to the blobs that it has deleted. */
  async #sweep(due: readonly Unneeded[]): Promise<Unneeded[]> {
    const [store, owner] = [this.#store, randomUUID()]
    const deleted = new Set<Unneeded>()
    const isLeft = (blob: Unneeded): boolean => !deleted.has(blob) && !this.#needed.has(blob.digest)
    const unlock = (): Promise<void> =>
      store.update(({ sweep }) => { if (sweep.id.startsWith(owner)) sweep.until = 0 })
    for (let round = 1; due.some(isLeft); round++) {
      const deadline = await store.update(async (index) => {
        const { id, until } = index.sweep
        if (until > store.now() && !id.startsWith(owner)) throw lockedError(store.uri, until)
        await this.#markNeeded(index)
        index.sweep = { id: `${owner}/${round}`, until: store.now() + S3_LOCK_MS }
        // Unlike the monotonic clock, the wall clock goes on while the machine sleeps.
        return wallMs() + S3_SWEEP_MS
      })
      // After a failure the lock is left to expire, because a DELETE may still be on its way.
      await mapParallel(due.filter(isLeft), S3_OBJECTS_AT_ONCE, async (blob) => {
        if (wallMs() > deadline) return
        await store.bucket.delete(store.blobKey(blob.digest))
        deleted.add(blob)
      })
    }
    await unlock()
    return [...deleted]
  }
}
