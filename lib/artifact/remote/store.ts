/**
 * A store of artifacts in an S3 bucket: an OCI image layout below a prefix.
 *
 * Invariants: the index is only replaced under `If-Match`, so no writer loses the change of another; every
 * blob that is read is checked against its digest.
 */
import { sleep } from '../../base/clock.ts'
import { messageOf, RankzeroError } from '../../base/errors.ts'
import { S3_OBJECTS_AT_ONCE, S3_RETRY_MS } from '../../s3/limits.ts'
import { S3_INDEX_BYTES_MAX, S3_INDEX_TRIES } from '../limits.ts'
import { sha256Of } from '../../s3/connection.ts'
import { FolderStore } from '../../s3/folder.ts'
import { Bucket, openBucket, parseS3Uri, type BucketOptions } from '../../s3/index.ts'
import { abortUpload, openUploadsBelow } from '../../s3/multipart.ts'
import type { ObjectStore } from '../../s3/object-store.ts'
import { mapParallel } from '../../s3/parallel.ts'
import { parseManifest, type Manifest } from '../oci/core-manifest.ts'
import { checkConditions, learnEtagForm } from './conditions.ts'
import { emptyIndex, indexText, parseIndex, type RemoteIndex } from './core-index.ts'

/** Takes `s3://bucket/prefix`, and makes no call yet. @throws RankzeroError USAGE. */
export function openRemote(
  uri: string, env: NodeJS.ProcessEnv, options?: BucketOptions,
): RemoteStore<Bucket> {
  const { bucket, key } = parseS3Uri(uri)
  const prefix = key.split('/').filter((part) => part !== '').map((part) => `${part}/`).join('')
  return new RemoteStore(openBucket(bucket, env, options), prefix)
}

/** Also takes the path of a downloaded prefix. */
export const openRemoteOrCopy = (uri: string, env: NodeJS.ProcessEnv, options?: BucketOptions): RemoteStore =>
  uri.startsWith('/') ? new RemoteStore(new FolderStore(uri), '') : openRemote(uri, env, options)

/** What outlives a single call. */
class Memory {
  /** Projects by the digest of a config, for entries of earlier releases. */
  readonly projects = new Map<string, string>()
  /** The last upload of each blob that is under way. */
  readonly uploads = new Map<string, Promise<void>>()
  /** Of each unfinished blob, how far each stage has ever come. A retry that ends earlier is no progress. */
  readonly reached = new Map<string, Map<string, number>>()
}

export class RemoteStore<Store extends ObjectStore = ObjectStore> {
  readonly bucket: Store
  /** It is empty, or ends with a slash. */
  readonly prefix: string
  readonly memory: Memory

  constructor(bucket: Store, prefix: string, memory = new Memory()) {
    this.memory = memory
    this.bucket = bucket
    this.prefix = prefix
  }

  get uri(): string { return `${this.bucket.url}/${this.prefix}`.slice(0, -1) }

  /** The clock of the server, in ms since the epoch, which all writers have in common. */
  now(): number { return this.bucket.now() }

  blobKey(digest: string): string { return `${this.prefix}blobs/sha256/${digest}` }

  /** The same store and connections, for calls that end when the signal is aborted. */
  withSignal(signal: AbortSignal): RemoteStore {
    return new RemoteStore(this.bucket.withSignal(signal), this.prefix, this.memory)
  }

  /** Writes `oci-layout`. @throws RankzeroError STORAGE if the server ignores conditions. */
  prepare(): Promise<void> { return this.#onS3(checkConditions) }

  /** After a conditional write was refused although the object is unchanged. */
  learnEtagForm(): Promise<void> { return this.#onS3(learnEtagForm) }

  /** Frees the parts of uploads that began before this time and never ended. */
  abortUploads(before: number): Promise<void> {
    return this.#onS3(async ({ bucket }) => {
      for (const upload of await openUploadsBelow(bucket, this.blobKey(''))) {
        if (upload.begun < before) await abortUpload(bucket, upload)
      }
    })
  }

  async #onS3(work: (store: RemoteStore<Bucket>) => Promise<void>): Promise<void> {
    if (this.bucket instanceof Bucket) await work(new RemoteStore(this.bucket, this.prefix))
  }

  /** `etag` is null if nothing has been pushed yet. */
  async read(): Promise<{ index: RemoteIndex; etag: string | null }> {
    const found = await this.bucket.get(`${this.prefix}index.json`, S3_INDEX_BYTES_MAX)
    if (found === null) return { index: emptyIndex(), etag: null }
    const index = parseIndex(found.bytes.toString(), `${this.uri}/index.json`)
    const old = index.entries.filter((entry) => !Object.hasOwn(entry, 'project'))
    await mapParallel(old, S3_OBJECTS_AT_ONCE, async (entry) => {
      entry.project = this.memory.projects.get(entry.config) ?? await this.#projectIn(entry.config)
    })
    return { index, etag: found.etag }
  }

  async #projectIn(config: string): Promise<string> {
    const { project = '' } = JSON.parse(String(await this.blob(config))) as { project?: string }
    this.memory.projects.set(config, project)
    return project
  }

  /** @throws RankzeroError NO_SUCH_ARTIFACT if nothing has been pushed yet. */
  async existingIndex(): Promise<RemoteIndex> {
    const { index, etag } = await this.read()
    if (etag !== null) return index
    throw new RankzeroError('NO_SUCH_ARTIFACT', `no artifacts in ${this.uri}: index.json does not exist`,
      'check the prefix, or upload versions with rankzero artifacts push')
  }

  /** Lets `change` edit the index, and writes it. If another writer came first, `change` runs again. */
  async update<T>(change: (index: RemoteIndex) => T | Promise<T>): Promise<T> {
    let refused: string | null = null
    for (let tries = 1; tries <= S3_INDEX_TRIES; tries++) {
      const { index, etag } = await this.read()
      // The last write failed although nobody has changed the index.
      if (etag !== null && etag === refused) await this.learnEtagForm()
      refused = etag
      const before = indexText(index)
      const result = await change(index)
      const text = indexText(index)
      if (Buffer.byteLength(text) > S3_INDEX_BYTES_MAX) {
        throw new RankzeroError('STORAGE', `${this.uri}/index.json would exceed ${S3_INDEX_BYTES_MAX} bytes`,
          'remove versions with rankzero artifacts gc --remote, or use another prefix')
      }
      if (text === before) return result
      const { is } = await this.bucket.write(`${this.prefix}index.json`, text, etag)
      const isOurs = is === 'unknown' && indexText((await this.read()).index) === text
      if (is === 'written' || isOurs) return result
      await sleep(Math.random() * S3_RETRY_MS * Math.sqrt(tries))
    }
    throw new RankzeroError('TIMEOUT', `other writers keep changing ${this.uri}/index.json`,
      'try again, or give the writers different prefixes')
  }

  /** The digests and sizes of all blobs. Other objects below the prefix are left out. */
  async* blobs(): AsyncGenerator<[digest: string, size: number]> {
    const folder = this.blobKey('')
    for await (const { key, size } of this.bucket.list(folder)) {
      if (/^[0-9a-f]{64}$/.test(key.slice(folder.length))) yield [key.slice(folder.length), size]
    }
  }

  /** A manifest or a config. @throws RankzeroError DAMAGED. */
  async blob(digest: string): Promise<Buffer> {
    const found = await this.bucket.get(this.blobKey(digest), S3_INDEX_BYTES_MAX)
    if (found !== null && sha256Of(found.bytes) === digest) return found.bytes
    throw this.damaged(digest)
  }

  damaged(digest: string): RankzeroError {
    return new RankzeroError('DAMAGED',
      `${this.bucket.url}/${this.blobKey(digest)} is missing or does not match its digest`,
      'delete that object, then run rankzero artifacts push where the version was created',
      { detail: { digest } })
  }

  /** Records the blob of a `damaged` error for the next upload, and returns the error to throw. */
  async markDamaged(error: unknown): Promise<unknown> {
    const digest = error instanceof RankzeroError && error.code === 'DAMAGED' && error.detail?.['digest']
    if (typeof digest !== 'string') return error
    try {
      await this.update((index) => { index.damaged = [...new Set([...index.damaged ?? [], digest])] })
    } catch {
      return error // A reader may have no right to write.
    }
    return new RankzeroError('DAMAGED', messageOf(error),
      'run rankzero artifacts push where the version was created to replace that object')
  }

  /** Visits these manifests and all that they name. One that is in `seen` is not read again. */
  async walk(
    digests: readonly string[], visit: (manifest: Manifest) => void, seen = new Set<string>(),
  ): Promise<void> {
    const fresh = [...new Set(digests)].filter((digest) => !seen.has(digest))
    if (fresh.length === 0) return
    const below = await mapParallel(fresh, S3_OBJECTS_AT_ONCE, async (digest) => {
      const blob = await this.blob(digest)
      const manifest = parseManifest(blob, digest)
      visit({ ...manifest, blobs: manifest.blobs.set(digest, blob.length) })
      seen.add(digest)
      return manifest.manifests
    })
    await this.walk(below.flat(), visit, seen)
  }
}
