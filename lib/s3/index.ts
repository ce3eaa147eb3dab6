/**
 * Room s3: the client for Amazon S3 and for servers that speak its REST API (version 2006-03-01).
 *
 * In: the name of a bucket, and an environment with the usual `AWS_*` variables. Out: objects and listings.
 * Invariants: without credentials no call is made; the server checks every body against its SHA-256.
 * Every method throws S3Error (code STORAGE) if the server cannot be reached or refuses the call.
 */
import { setMaxListeners } from 'node:events'
import { wallMs } from '../base/clock.ts'
import { RankzeroError } from '../base/errors.ts'
import type { Connect, WholeAnswer } from '../http/index.ts'
import { S3_TRIES } from './limits.ts'
import { Connection, sha256Of, type S3Request } from './connection.ts'
import { hasStatus } from './core-error.ts'
import { elementsOf, textOf } from './core-xml.ts'
import { checksumOf, putInParts } from './multipart.ts'
import type { ObjectStore, Part, Payload, S3Object, Written } from './object-store.ts'

export { parseS3Uri, type S3Address } from './core-address.ts'
export { S3Error } from './core-error.ts'
export type { Payload, S3Object, Written }

export interface BucketOptions {
  /** Makes the HTTP client, for callers that have CAs or a request log of their own. */
  connect?: Connect
  /** Ends all calls when it is aborted. */
  signal?: AbortSignal
}

const unquoted = (etag = ''): string => etag.replace(/^(W\/)?"|"$/g, '')

/** Makes no call yet. Calls throw RankzeroError CONFIG if `env` leads to no credentials. */
export const openBucket = (name: string, env: NodeJS.ProcessEnv, options: BucketOptions = {}): Bucket =>
  new Bucket(name, new Connection(name, env, options.connect), options.signal)

export class Bucket implements ObjectStore {
  readonly name: string
  readonly connection: Connection
  readonly signal: AbortSignal | undefined

  constructor(name: string, connection: Connection, signal?: AbortSignal) {
    this.name = name
    this.connection = connection
    this.signal = signal
    // Each of the calls that run at once listens to it.
    if (signal !== undefined) setMaxListeners(0, signal)
  }

  get url(): string { return `s3://${this.name}` }

  now(): number { return wallMs() + (this.connection.client?.skewMs ?? 0) }

  /** The same bucket and connections, for calls that end when the signal is aborted. */
  withSignal(signal: AbortSignal): Bucket {
    return new Bucket(this.name, this.connection, signal)
  }

  /** Resolves to null if the object, or the bucket, does not exist. */
  async head(key: string): Promise<S3Object | null> {
    const answer = key === '' ? null : await this.#unlessMissing({ method: 'HEAD', key })
    if (answer === null) return null
    const { etag, 'content-length': size, 'last-modified': modified = '' } = answer.headers
    return { key, size: Number(size ?? 0), etag: unquoted(etag), modified: Date.parse(modified) }
  }

  /** The objects whose key begins with `prefix` and sorts after `after`, in pages of up to 1,000. */
  async* list(prefix: string, after = '', pageSize = Infinity): AsyncGenerator<S3Object> {
    const query = {
      'list-type': '2', 'encoding-type': 'url', prefix, ...after !== '' && { 'start-after': after },
      ...pageSize < 1000 && { 'max-keys': String(pageSize) },
    }
    for await (const page of this.pages('', query, { 'continuation-token': 'NextContinuationToken' })) {
      const isEncoded = textOf(page, 'EncodingType') === 'url'
      for (const entry of elementsOf(page, 'Contents')) {
        const key = textOf(entry, 'Key')
        yield {
          key: isEncoded ? decodeURIComponent(key.replaceAll('+', ' ')) : key,
          size: Number(textOf(entry, 'Size')), etag: unquoted(textOf(entry, 'ETag')),
          modified: Date.parse(textOf(entry, 'LastModified')),
        }
      }
    }
  }

  /** The XML pages of a listing. `markers` maps query parameters to the elements with their next values. */
  async* pages(
    key: string, query: Record<string, string>, markers: Record<string, string>,
  ): AsyncGenerator<string> {
    for (let position: (readonly [string, string])[] = []; ;) {
      const asked = { ...query, ...Object.fromEntries(position) }
      const page = (await this.call({ method: 'GET', key, query: asked })).bytes.toString()
      const next = Object.entries(markers).map(([marker, name]) => [marker, textOf(page, name)] as const)
      const hasMore = textOf(page, 'IsTruncated') === 'true'
      // The page of a web console or a proxy must not be taken for an empty bucket.
      if (!/<\/List\w+>\s*$/.test(page) || (hasMore && next.join() === position.join())) {
        throw new RankzeroError('STORAGE', `${this.connection.client!.server} did not send an S3 listing`,
          'check that AWS_ENDPOINT_URL points to the S3 port of the server')
      }
      yield page
      if (!hasMore) return
      position = next
    }
  }

  /** A whole object in memory, or null. @throws RankzeroError STORAGE if it has more than `bytesMax`. */
  async get(key: string, bytesMax: number): Promise<{ bytes: Buffer; etag: string } | null> {
    for (let tries = 1; ; tries++) {
      const pieces: Buffer[] = []
      let size = 0
      try {
        const etag = await this.download(key, (piece) => {
          pieces.push(piece)
          size += piece.length
          if (size <= bytesMax) return
          const message = `s3://${this.name}/${key} exceeds the limit of ${bytesMax} bytes`
          throw new RankzeroError('STORAGE', message, 'check that the address is correct')
        })
        return { bytes: Buffer.concat(pieces), etag }
      } catch (error) {
        if (isMissing(error)) return null
        if (!hasStatus(error, 412) || tries === S3_TRIES) throw error
      }
    }
  }

  /**
   * Gives an object of any size to `take`, piece by piece, and resolves to its ETag. After a broken
   * connection it continues at the next byte of the same object.
   * @throws S3Error with the status 412 if the object was replaced meanwhile, and what `take` throws.
   */
  async download(key: string, take: (piece: Buffer) => void): Promise<string> {
    let [received, from, etag] = [0, 0, '']
    let ownError: Error | undefined
    const download: S3Request['download'] = (piece, headers) => {
      try {
        if (from > 0 && !(headers['content-range'] ?? '').startsWith(`bytes ${from}-`)) {
          const message = `the download of s3://${this.name}/${key} broke off, and the server ignores Range`
          throw new RankzeroError('STORAGE', message, 'try again')
        }
        etag ||= unquoted(headers['etag'])
        take(piece)
        received += piece.length
      } catch (error) {
        ownError = error as Error
        throw error
      }
    }
    for (; ; from = received) {
      const rest = { range: `bytes=${from}-`, ...etag !== '' && { 'if-match': this.#condition(etag) } }
      try {
        const { headers } = await this.call({ method: 'GET', key, download, headers: from > 0 ? rest : {} })
        return unquoted(headers['etag'])
      } catch (error) {
        if (ownError !== undefined || received === from) throw ownError ?? error
      }
    }
  }

  async stream(key: string, take: (piece: Buffer) => void): Promise<boolean> {
    try {
      await this.download(key, take)
      return true
    } catch (error) {
      if (isMissing(error)) return false
      throw error
    }
  }

  async getRange(key: string, offset: number, bytes: number): Promise<Buffer | null> {
    const headers = { range: `bytes=${offset}-${offset + bytes - 1}` }
    try {
      const answer = await this.call({ method: 'GET', key, headers, bytesMax: bytes + 1 })
      return answer.bytes.length === bytes ? answer.bytes : null
    } catch (error) {
      if (isMissing(error) || hasStatus(error, 416)) return null
      throw error
    }
  }

  writeParts(key: string, parts: readonly Part[], onWait: () => void, replaces = false): Promise<void> {
    return putInParts(this, key, parts, onWait, replaces)
  }

  /** Like `write`. Resolves to whether the object is known to be written. */
  async put(...args: Parameters<Bucket['write']>): Promise<boolean> {
    return (await this.write(...args)).is === 'written'
  }

  /**
   * Writes an object of at most 5 GB. With `replaces`, it is written only if the present object has this
   * ETag, or for null only if there is none.
   */
  async write(
    key: string, data: string | Uint8Array | Payload, replaces?: string | null,
    isQuoted = this.connection.quotesEtags,
  ): Promise<Written> {
    const upload = typeof data === 'object' && 'chunks' in data ? data : payloadOf(Buffer.from(data))
    const headers: Record<string, string> = { 'x-amz-checksum-sha256': checksumOf(upload) }
    if (replaces === null) headers['if-none-match'] = '*'
    else if (replaces !== undefined) headers['if-match'] = this.#condition(replaces, isQuoted)
    try {
      const answer = await this.call({ method: 'PUT', key, headers, upload, sha256: upload.sha256 })
      return { is: 'written', etag: unquoted(answer.headers['etag']) }
    } catch (error) {
      if (hasStatus(error, 412)) return { is: error.isUnsure ? 'unknown' : 'refused' }
      if (hasStatus(error, 404) && error.reason === 'NoSuchKey') return { is: 'refused' }
      throw error
    }
  }

  #condition(etag: string, isQuoted = this.connection.quotesEtags): string {
    return isQuoted ? `"${etag}"` : etag
  }

  /** An object that does not exist counts as deleted. */
  async delete(key: string): Promise<void> {
    await this.#unlessMissing({ method: 'DELETE', key })
  }

  call(request: S3Request): Promise<WholeAnswer> {
    return this.connection.call({ signal: this.signal, ...request })
  }

  close(): void {
    this.connection.close()
  }

  async #unlessMissing(request: S3Request): Promise<WholeAnswer | null> {
    try {
      return await this.call(request)
    } catch (error) {
      if (isMissing(error)) return null
      throw error
    }
  }
}

const isMissing = (error: unknown): boolean => hasStatus(error, 404) && error.reason !== 'NoSuchBucket'

const payloadOf = (bytes: Buffer): Payload =>
  ({ length: bytes.length, sha256: sha256Of(bytes), async* chunks() { yield bytes } })
