/**
 * A store of artifacts in an S3 bucket: an OCI image layout below a prefix.
 *
 * Invariants: the index is only replaced under `If-Match`, so no writer loses the change of another; every
 * blob that is read is checked against its digest.
 */
import { sleep, wallMs } from '../../base/clock.ts'
import { messageOf, RankzeroError } from '../../base/errors.ts'
import { S3_OBJECTS_AT_ONCE, S3_RETRY_MS } from '../../s3/limits.ts'
import { S3_INDEX_BYTES_MAX, S3_INDEX_TRIES } from '../limits.ts'
import { sha256Of } from '../../s3/connection.ts'
import { openBucket, parseS3Uri, type Bucket, type BucketOptions } from '../../s3/index.ts'
import { mapParallel } from '../../s3/parallel.ts'
import { parseManifest, type Manifest } from '../core-manifest.ts'
import { checkConditions, learnEtagForm } from './conditions.ts'
import { emptyIndex, indexText, parseIndex, type RemoteIndex } from './core-index.ts'

/** Takes `s3://bucket/prefix`, and makes no call yet. @throws RankzeroError USAGE. */
export function openRemote(uri: string, env: NodeJS.ProcessEnv, options?: BucketOptions): RemoteStore {
  const { bucket, key } = parseS3Uri(uri)
  const prefix = key.split('/').filter((part) => part !== '').map((part) => `${part}/`).join('')
  return new RemoteStore(openBucket(bucket, env, options), prefix)
}

export class RemoteStore {
  readonly bucket: Bucket
  /** It is empty, or ends with a slash. */
  readonly prefix: string
  /** Projects by the digest of a config, for entries of earlier releases. */
  readonly #projects: Map<string, string>

  constructor(bucket: Bucket, prefix: string, projects = new Map<string, string>()) {
    this.#projects = projects
    this.bucket = bucket
    this.prefix = prefix
  }

  get uri(): string { return `s3://${this.bucket.name}/${this.prefix}`.slice(0, -1) }

  /** The clock of the server, in ms since the epoch, which all writers have in common. */
  now(): number { return wallMs() + (this.bucket.connection.client?.skewMs ?? 0) }

  blobKey(digest: string): string { return `${this.prefix}blobs/sha256/${digest}` }

  /** The same store and connections, for calls that end when the signal is aborted. */
  withSignal(signal: AbortSignal): RemoteStore {
    return new RemoteStore(this.bucket.withSignal(signal), this.prefix, this.#projects)
  }

  /** Writes `oci-layout`. @throws RankzeroError STORAGE if the server ignores conditions. */
  prepare(): Promise<void> { return checkConditions(this) }

  /** `etag` is null if nothing has been pushed yet. */
  async read(): Promise<{ index: RemoteIndex; etag: string | null }> {
    const found = await this.bucket.get(`${this.prefix}index.json`, S3_INDEX_BYTES_MAX)
    if (found === null) return { index: emptyIndex(), etag: null }
    const index = parseIndex(found.bytes.toString(), `${this.uri}/index.json`)
    const old = index.entries.filter((entry) => !Object.hasOwn(entry, 'project'))
    await mapParallel(old, S3_OBJECTS_AT_ONCE, async (entry) => {
      entry.project = this.#projects.get(entry.config) ?? await this.#projectIn(entry.config)
    })
    return { index, etag: found.etag }
  }

  async #projectIn(config: string): Promise<string> {
    const { project = '' } = JSON.parse(String(await this.blob(config))) as { project?: string }
    this.#projects.set(config, project)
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
      if (etag !== null && etag === refused) await learnEtagForm(this)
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
      `s3://${this.bucket.name}/${this.blobKey(digest)} is missing or does not match its digest`,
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
