/** Signed calls to one bucket. Short failures are retried, and the region of the bucket is followed. */
import { createHash } from 'node:crypto'
import { backoffMs } from '../base/backoff.ts'
import { sleep } from '../base/clock.ts'
import { isAnswer, isUnsent, type Answer, type Failure } from '../http/core-answer.ts'
import { HttpClient, type Connect, type HttpRequest, type WholeAnswer } from '../http/index.ts'
import { orEnd } from '../http/way.ts'
import { S3_PAGE_BYTES_MAX, S3_RETRY_MS, S3_TRIES } from './limits.ts'
import { bucketUrl, isRegion, requestPath, type Endpoint } from './core-address.ts'
import { isTransientResponse, S3Error } from './core-error.ts'
import { textOf } from './core-xml.ts'
import { CredentialCache } from './credentials.ts'
import { accessOf, type Access, type Credentials } from './environment.ts'

export interface S3Request extends Omit<HttpRequest, 'path' | 'gzip'> {
  /** '' addresses the bucket itself. */
  key: string
  query?: Readonly<Record<string, string>>
  /** The SHA-256 of `upload`, in hex. */
  sha256?: string
  signal?: AbortSignal
}

const NOT_S3 = 'a web page came in place of an S3 response, perhaps from a login proxy'

export const sha256Of = (data: string | Uint8Array): string => createHash('sha256').update(data).digest('hex')

/** A wrong name, certificate or proxy stays wrong. */
const isPassing = (got: Answer | Failure): boolean => isAnswer(got)
  ? isTransientResponse(got.status, textOf(got.text, 'Code'))
  : !isUnsent(got) || /^(ECONNREFUSED|EAI_AGAIN|UND_ERR_CONNECT_TIMEOUT)$/.test(got.code)

const mayHaveWorked = (got: Answer | Failure): boolean => isAnswer(got) ? got.status >= 500 : !isUnsent(got)

/** Temporary credentials can end early. The answer to HEAD does not say what is wrong. */
const mayBeExpired = (got: Answer, { sessionToken }: Credentials): boolean =>
  sessionToken !== undefined && (got.text === '' || /Token|InvalidAccessKeyId/.test(textOf(got.text, 'Code')))

function vendorOf({ headers }: Answer): Connection['vendor'] {
  if (headers['x-guploader-uploadid'] !== undefined) return 'google'
  return headers['server']?.startsWith('MinIO') ? 'minio' : null
}

export class Connection {
  /** The client of the latest call to the bucket. */
  client: HttpClient | null = null
  /** The kind of server, if its answers have shown one that needs special treatment. */
  vendor: 'google' | 'minio' | null = null
  /** Ceph RGW and DigitalOcean Spaces match an ETag in If-Match only without its quotes. */
  quotesEtags = true
  /** False once the server has answered a multipart upload with 501, as R2 is reported to do. */
  acceptsPartChecksums = true
  readonly #bucket: string
  readonly #env: NodeJS.ProcessEnv
  readonly #connect: Connect
  #access: Access | null = null
  /** By URL: the bucket's, which changes when AWS names another region, and those of STS and SSO. */
  readonly #clients = new Map<string, HttpClient>()
  readonly #signingKeys = new Map<string, ArrayBuffer>()
  readonly #credentials: CredentialCache

  constructor(bucket: string, env: NodeJS.ProcessEnv, connect?: Connect) {
    this.#bucket = bucket
    this.#env = env
    this.#connect = connect ?? ((options) => new HttpClient(options))
    this.#credentials = new CredentialCache(env, (server) => this.#clientOf(server))
  }

  /** Resolves to a 2xx answer. @throws S3Error for any other, and RankzeroError CONFIG. */
  async call(request: S3Request): Promise<WholeAnswer> {
    const access = this.#access ?? await accessOf(this.#env)
    const { endpoint, source } = this.#access ??= access
    let [isUnsure, hasBytes] = [false, false]
    const download: S3Request['download'] = request.download && ((piece, headers) => {
      hasBytes = true
      request.download?.(piece, headers)
    })
    for (let tries = 1; ; tries++) {
      const credentials = await this.#credentials.get()
      const { region } = endpoint
      const got = await this.#send({ ...request, download }, endpoint, credentials)
      if (isAnswer(got)) this.vendor ??= vendorOf(got)
      if (isAnswer(got) && got.status < 300) return got
      const isDenied = isAnswer(got) && [400, 401, 403].includes(got.status)
      if (isDenied) this.#credentials.reject(credentials)
      const isStale = isDenied && tries === 1 && mayBeExpired(got, credentials)
      const named = isAnswer(got) ? got.headers['x-amz-bucket-region'] ?? textOf(got.text, 'Region') : ''
      const isElsewhere = isRegion(named) && named !== region
      if (isElsewhere) endpoint.region = named
      // The receiver of a broken download already has some of its bytes.
      const canRepeat = !request.signal?.aborted && !hasBytes
      if (tries === S3_TRIES || !canRepeat || !(isElsewhere || isStale || isPassing(got))) {
        throw new S3Error(`${request.method} s3://${this.#bucket}/${request.key}`, got, source, isUnsure)
      }
      isUnsure ||= mayHaveWorked(got)
      // Jitter keeps the writers of one bucket from returning all at once.
      const pause = sleep(isElsewhere ? 0 : backoffMs(tries - 1, S3_RETRY_MS) * (1 + Math.random()))
      await (request.signal === undefined ? pause : orEnd(request.signal, pause).catch(() => {}))
    }
  }

  close(): void {
    for (const client of this.#clients.values()) client.close()
  }

  /** The clients keep the list of secrets, so they also hide credentials that are read later. */
  #clientOf(server: string): HttpClient {
    const [caBundle, { secrets }] = [this.#access?.caBundle, this.#credentials]
    const client = this.#clients.get(server)
      ?? this.#connect({ server, secrets, env: this.#env, ...caBundle ? { caBundle } : {} })
    this.#clients.set(server, client)
    return client
  }

  async #send(
    { key, query, sha256, signal, ...request }: S3Request, endpoint: Endpoint, credentials: Credentials,
  ): Promise<WholeAnswer | Failure> {
    const { AwsV4Signer } = await import('aws4fetch')
    const [client, path] = [this.#clientOf(bucketUrl(this.#bucket, endpoint)), requestPath(key, query)]
    this.client = client
    const signed = await new AwsV4Signer({
      ...credentials, service: 's3', region: endpoint.region, cache: this.#signingKeys,
      method: request.method, url: `${client.server}${path}`,
      // With the digest in the signature, the server refuses a body that has changed on the way.
      headers: { ...request.headers, 'x-amz-content-sha256': sha256 ?? sha256Of(request.body ?? '') },
    }).sign()
    const headers = Object.fromEntries(signed.headers)
    const got = await client.call({ bytesMax: S3_PAGE_BYTES_MAX, ...request, path, headers }, signal)
    // CompleteMultipartUpload sends its status before it has done the work, and an error in the body.
    if (!isAnswer(got) || got.status >= 300) return got
    if (request.method === 'POST' && got.text.trimEnd().endsWith('</Error>')) return { ...got, status: 500 }
    // An object may be a page itself, but it has an ETag.
    const isPage = got.headers['etag'] === undefined && got.headers['content-type']?.startsWith('text/html')
    return isPage && key !== '' ? { code: 'EPROTO', message: NOT_S3 } : got
  }
}
