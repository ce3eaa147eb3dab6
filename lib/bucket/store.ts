/** The requests that runs need. Each failure is an UNAVAILABLE error, so that none is taken for damage. */
import { mkdirSync } from 'node:fs'
import { basename, dirname } from 'node:path'
import { openRemoteOrCopy, RemoteStore } from '../artifact/remote/store.ts'
import { ARTIFACTS_FOLDER, bucketUrlOf } from '../base/bucket-dir.ts'
import { messageOf, RankzeroError } from '../base/errors.ts'
import { findSetting } from '../config/find.ts'
import { readConfig } from '../config/layers.ts'
import { HttpClient } from '../http/index.ts'
import { PACKED_BYTES_MAX } from '../ledger/limits.ts'
import { hasStatus } from '../s3/core-error.ts'
import type { Payload, S3Object, Written } from '../s3/index.ts'
import type { ObjectStore } from '../s3/object-store.ts'
import { switchServer } from './server.ts'

export const HEADS = '.heads/'

/** Whether the bucket has refused for a reason that waiting does not remove, such as wrong credentials. */
export const isLasting = (error: unknown): boolean =>
  error instanceof RankzeroError && (error.code !== 'UNAVAILABLE' || error.detail['isLasting'] === true)

/** Keys are relative to the prefix of the runs. */
export class RunStore {
  /** The local directory that stands for the bucket. */
  readonly parent: string
  readonly url: string
  readonly #remote: RemoteStore
  readonly #closing = new AbortController()
  #verified: Promise<void> | null = null
  readonly #env: NodeJS.ProcessEnv
  #isChecked = false

  /** @param objects In place of the bucket that `parent` stands for. */
  constructor(parent: string, env = process.env, objects?: ObjectStore) {
    this.#env = env
    const { value: caBundle } = findSetting('caBundle', { env, layers: readConfig(env).layers })
    this.parent = parent
    this.url = bucketUrlOf(parent)
    this.#remote = objects
      ? new RemoteStore(objects, '')
      : openRemoteOrCopy(this.url, env, {
          connect: (own) => new HttpClient({ caBundle, ...own }),
          signal: this.#closing.signal,
        })
    // The bucket's permissions say who may read its runs.
    mkdirSync(dirname(parent), { recursive: true, mode: 0o700 })
  }

  /** By the server's clock, in ms since the epoch. */
  now(): number {
    return this.#remote.now()
  }

  /** A content store below the prefix, with the same connections. */
  below(folder: string): RemoteStore {
    return new RemoteStore(this.#remote.bucket, `${this.#remote.prefix}${folder}/`)
  }

  /** Call before local files are compared with the bucket. See server.ts. */
  async checkServer(): Promise<void> {
    const listRuns = async (): Promise<string[]> => (await this.list(HEADS)).map(({ key }) => basename(key))
    if (!this.#isChecked) await switchServer(this.parent, this.#env, listRuns)
    this.#isChecked = true
  }

  /** @throws RankzeroError NOT_WRITABLE if the server ignores conditional writes. */
  verify(): Promise<void> {
    this.#verified ??= this.#onConditions((store) => this.checkServer().then(() => store.prepare())).catch(
      (error: unknown) => {
        this.#verified = null
        throw error
      },
    )
    return this.#verified
  }

  /** After a conditional write was refused although the object is unchanged. */
  learnEtagForm(): Promise<void> {
    return this.#onConditions((store) => store.learnEtagForm())
  }

  get(key: string): Promise<{ bytes: Buffer; etag: string } | null> {
    return this.guard(this.#remote.bucket.get(this.#remote.prefix + key, PACKED_BYTES_MAX))
  }

  /** Null if the object is missing, or shorter than the range. */
  getRange(key: string, offset: number, bytes: number): Promise<Buffer | null> {
    return this.guard(this.#remote.bucket.getRange(this.#remote.prefix + key, offset, bytes))
  }

  /** Gives an object of any size to `take`. False if it is missing. */
  download(key: string, take: (piece: Buffer) => void): Promise<boolean> {
    return this.guard(this.#remote.bucket.stream(this.#remote.prefix + key, take))
  }

  async etagOf(key: string): Promise<string | null> {
    return (await this.guard(this.#remote.bucket.head(this.#remote.prefix + key)))?.etag ?? null
  }

  /** With `replaces`, only if the object has this ETag, or for null only if there is none. */
  write(key: string, data: string | Uint8Array | Payload, replaces?: string | null): Promise<Written> {
    return this.guard(this.#remote.bucket.write(this.#remote.prefix + key, data, replaces))
  }

  /** Up to `most` objects whose keys begin with `folder` and sort after `after`. */
  list(folder: string, after = '', most = Infinity): Promise<S3Object[]> {
    const { bucket, prefix } = this.#remote
    const read = async (): Promise<S3Object[]> => {
      const found: S3Object[] = []
      for await (const one of bucket.list(prefix + folder, after && prefix + after, most)) {
        if (found.push({ ...one, key: one.key.slice(prefix.length) }) >= most) break
      }
      return found
    }
    return this.guard(read())
  }

  delete(key: string): Promise<void> {
    return this.guard(this.#remote.bucket.delete(this.#remote.prefix + key))
  }

  /** Ends all requests. */
  close(): void {
    this.#closing.abort()
    this.#remote.bucket.close()
  }

  /** For the requests of a store that `below` has returned. */
  async guard<T>(request: Promise<T>): Promise<T> {
    try {
      return await request
    } catch (error) {
      if (!(error instanceof RankzeroError) || !['STORAGE', 'CONFIG'].includes(error.code)) throw error
      const detail = { isLasting: error.code === 'CONFIG' || hasStatus(error, 400, 401, 403, 404) }
      throw new RankzeroError('UNAVAILABLE', `${this.url} is unavailable: ${error.message}`, error.remedy, {
        detail,
      })
    }
  }

  #onConditions(test: (store: RemoteStore) => Promise<void>): Promise<void> {
    return this.guard(
      test(this.below(ARTIFACTS_FOLDER)).catch((error: unknown) => {
        if (!(error instanceof RankzeroError) || error.detail['isUnsupported'] !== true) throw error
        const why = messageOf(error).replace('could lose versions', 'could overwrite each other')
        throw new RankzeroError('NOT_WRITABLE', `cannot store runs in ${this.url}: ${why}`, error.remedy)
      }),
    )
  }
}

/** Opens a store for one piece of work. */
export async function withStore<T>(parent: string, work: (store: RunStore) => Promise<T>): Promise<T> {
  const store = new RunStore(parent)
  try {
    return await work(store)
  } finally {
    store.close()
  }
}

export const tooManyWriters = (store: RunStore, key: string): RankzeroError =>
  new RankzeroError('UNAVAILABLE', `other writers keep changing ${store.url}/${key}`, 'try again')
