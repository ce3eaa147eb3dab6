import { whyNoAlias } from '../../artifact/core-names.ts'
import { scopeOf } from '../../artifact/core-projects.ts'
import { storageBy, type Holder, type Storage } from '../../artifact/retention/core-storage.ts'
import type { LaidOut } from '../../artifact/store/lay-out.ts'
import type { AuditLine, Version } from '../../artifact/registry.ts'
import {
  auditLineOf, findEntry, hexOf, lookupOf, moveAlias, movedAt, withoutRemoved,
} from '../../artifact/remote/core-index.ts'
import { offersOf, pushVersions } from '../../artifact/remote/push.ts'
import { contentsOf, download, versionsOf } from '../../artifact/remote/read.ts'
import type { RemoteStore } from '../../artifact/remote/store.ts'
import type { UploadEvents } from '../../artifact/remote/uploader.ts'
import { findSetting, type Sources } from '../../config/find.ts'
import { ARTIFACTS_FOLDER, artifactsUrlOf } from '../../base/bucket-dir.ts'
import { RankzeroError } from '../../base/errors.ts'
import { HttpClient } from '../../http/index.ts'
import { noBucketError } from '../../s3/core-address.ts'
import { versionOf, withRegistry } from './open.ts'

/** The result of `push()`. */
export interface Pushed {
  /** URL of the bucket. */
  remote: string
  /**
   * The pushed versions. `remoteVersion` differs from `version` if another store already used that number.
   */
  versions: { name: string; version: number; remoteVersion: number }[]
  /** Number of blobs and bytes uploaded, excluding those already in the bucket. */
  sent: { contents: number; bytes: number }
}

/** Opens the bucket for one piece of work. Without `url`, it is the one of the setting s3Url. */
export async function withRemote<T>(
  url: string | undefined, sources: Sources, work: (store: RemoteStore) => Promise<T>,
): Promise<T> {
  const uri = url ?? findSetting('s3Url', sources).value
  if (uri === null) throw noBucketError()
  const { openRemote, openRemoteOrCopy } = await import('../../artifact/remote/store.ts')
  const caBundle = findSetting('caBundle', sources).value
  const open = uri.endsWith(ARTIFACTS_FOLDER) ? openRemoteOrCopy : openRemote
  const store = open(uri, sources.env, { connect: (own) => new HttpClient({ caBundle, ...own }) })
  try {
    return await work(store)
  } finally {
    store.bucket.close()
  }
}

/**
 * An artifact store in an S3 bucket, returned by `artifacts().remote()`. Only `push()` needs a local store.
 * Methods reject with `CONFIG` if credentials are missing, `STORAGE` if the server fails, and otherwise with
 * the same errors as `Artifacts`.
 */
export class RemoteArtifacts {
  readonly #dir: string
  readonly #project: string | undefined
  readonly #ask: <T>(work: (store: RemoteStore) => Promise<T>) => Promise<T>

  /** `project`: the one that bare names belong to. */
  constructor(dir: string, url: string | undefined, sources: Sources, project?: string) {
    this.#project = project
    this.#dir = dir
    this.#ask = (work) => withRemote(url ?? artifactsUrlOf(dir), sources, work)
  }

  /**
   * Uploads local versions with their aliases and tags.
   * @param references The versions to upload. Defaults to all complete versions, except those that gc removed
   *   from the bucket.
   * @param events Callbacks: `onProgress(bytes)` reports progress, and `onLocked(error)` is called if gc has
   *   locked the bucket. The upload then waits, unless the callback throws.
   */
  push(references: readonly string[] = [], events: UploadEvents = {}): Promise<Pushed> {
    return this.#ask(async (store) => {
      const isAll = references.length === 0
      const local = withRegistry(this.#dir, (registry) => offersOf(registry, isAll
        ? registry.list().filter(({ state }) => state === 'complete')
        : references.map((reference) => mustBeComplete(versionOf(registry, reference, this.#project)))))
      const offers = isAll ? withoutRemoved((await store.read()).index, local) : local
      await store.prepare()
      const { Uploader } = await import('../../artifact/remote/uploader.ts')
      const uploader = new Uploader(store, this.#dir, events)
      const versions = (await pushVersions(uploader, offers))
        .map(({ name, version }, i) => ({ name, version: offers[i]!.version, remoteVersion: version }))
      return { remote: store.uri, versions, sent: uploader.sent }
    })
  }

  /**
   * Lists versions, sorted by name and version number.
   * @param options.name Include only this artifact.
   * @param options.run Include only versions logged by this run ID.
   * @param options.type Include only this artifact type.
   */
  list({ name, run, type }: { name?: string; run?: string; type?: string } = {}): Promise<Version[]> {
    return this.#ask(async (store) => {
      const index = await store.existingIndex()
      const scope = name === undefined ? null : scopeOf(name, lookupOf(index), this.#project)
      const entries = index.entries.filter((entry) =>
        scope === null || (entry.name === scope.name && scope.projects.includes(entry.project)))
      return (await versionsOf(store, index, entries))
        .filter((one) => one.run === (run ?? one.run) && one.type === (type ?? one.type))
    })
  }

  /**
   * Reports storage use in bytes, largest first.
   * @param by The field to group versions by.
   */
  async storage(by: 'name' | 'run' | 'type' = 'name'): Promise<Storage[]> {
    const groups = new Map<string, string[]>()
    for (const version of await this.list()) {
      if (!groups.has(version[by])) groups.set(version[by], [])
      groups.get(version[by])!.push(version.digest)
    }
    return this.#ask(async (store) => {
      const holders: Holder[] = []
      for (const [group, digests] of groups) {
        holders.push({ group, versions: digests.length, contents: await contentsOf(store, digests) })
      }
      return storageBy(holders)
    })
  }

  /**
   * Returns the version that a reference resolves to.
   * @param reference The version to look up.
   */
  find(reference: string): Promise<Version> {
    return this.#ask(async (store) => {
      const index = await store.existingIndex()
      return (await versionsOf(store, index, [findEntry(index, reference, store.uri, this.#project)]))[0]!
    })
  }

  /**
   * Downloads the files of a version and verifies their digests. Either all files are written or none.
   * @param reference The version to download.
   * @param out Destination directory, which must be empty or not exist.
   */
  get(reference: string, out: string): Promise<LaidOut> {
    return this.#ask(async (store) => {
      const { manifest } = findEntry(await store.existingIndex(), reference, store.uri, this.#project)
      return download(store, hexOf(manifest), out)
    })
  }

  /**
   * Points an alias at a version, in the bucket only.
   * @param reference The target version.
   * @param alias The alias to create or move.
   */
  async alias(reference: string, alias: string): Promise<Version> {
    const why = whyNoAlias(alias)
    if (why !== null) throw new RankzeroError('USAGE', `invalid alias: ${why}`,
      'choose another alias')
    const { name, version } = await this.#ask((store) => store.update((index) => {
      const entry = findEntry(index, reference, store.uri, this.#project)
      moveAlias(index, entry, alias, Math.max(store.now(), movedAt(index.entries, entry, alias) + 1))
      return entry
    }))
    return this.find(`${name}:${version}`)
  }

  /** Lists the versions that gc removed from the bucket, oldest removal first. */
  audit(): Promise<AuditLine[]> {
    return this.#ask(async (store) => (await store.existingIndex()).removed.map(auditLineOf))
  }
}

function mustBeComplete(found: Version): Version {
  const { name, version, missing } = found
  if (missing.length === 0) return found
  throw new RankzeroError('USAGE', `${name}:${version} is missing the files of rank ${missing.join(', ')}`,
    'push a complete version')
}
