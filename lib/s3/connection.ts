/** Signed calls to one bucket. Short failures are retried, and the region of the bucket is followed. */
import { createHash } from 'node:crypto'
import { monotonicMs, sleep } from '../base/clock.ts'
import { isAnswer, isUnsent, type Answer, type Failure } from '../http/core-answer.ts'
import { HttpClient, type Connect, type HttpRequest, type WholeAnswer } from '../http/index.ts'
import { S3_CREDENTIALS_MS, S3_PAGE_BYTES_MAX, S3_RETRY_MS, S3_TRIES } from './limits.ts'
import { bucketUrl, isRegion, requestPath } from './core-address.ts'
import { S3Error } from './core-error.ts'
import { textOf } from './core-xml.ts'
import { accessOf, credentialsOf, type Access, type Credentials } from './environment.ts'

export interface S3Request extends Omit<HttpRequest, 'path' | 'gzip'> {
  /** '' addresses the bucket itself. */
  key: string
  query?: Readonly<Record<string, string>>
  /** The SHA-256 of `upload`, in hex. */
  sha256?: string
  signal?: AbortSignal
}

export const sha256Of = (data: string | Uint8Array): string => createHash('sha256').update(data).digest('hex')

const isPassing = (got: Answer | Failure): boolean => isAnswer(got)
  ? [409, 429, 500, 502, 503, 504].includes(got.status) : !isUnsent(got) && !/TIME/.test(got.code)

export class Connection {
  readonly #bucket: string
  readonly #env: NodeJS.ProcessEnv
  readonly #connect: Connect
  readonly #access: Access
  /** By URL, which changes when AWS names another region. */
  readonly #clients = new Map<string, HttpClient>()
  /** The clients keep this list, so they also hide credentials that are read later. */
  readonly #secrets: [string, string][] = []
  readonly #signingKeys = new Map<string, ArrayBuffer>()
  #credentials: { value: Promise<Credentials>; until: number } | null = null

  constructor(bucket: string, env: NodeJS.ProcessEnv, connect?: Connect) {
    this.#bucket = bucket
    this.#env = env
    this.#connect = connect ?? ((options) => new HttpClient(options))
    this.#access = accessOf(env)
  }

  get client(): HttpClient {
    const { endpoint, caBundle } = this.#access
    const server = bucketUrl(this.#bucket, endpoint)
    const client = this.#clients.get(server)
      ?? this.#connect({ server, secrets: this.#secrets, env: this.#env, ...caBundle ? { caBundle } : {} })
    this.#clients.set(server, client)
    return client
  }

  /** Resolves to a 2xx answer. @throws S3Error for any other, and RankzeroError CONFIG. */
  async call(request: S3Request): Promise<WholeAnswer> {
    for (let tries = 1; ; tries++) {
      const { region } = this.#access.endpoint
      const got = await this.#send(request)
      if (isAnswer(got) && got.status < 300) return got
      if (isAnswer(got) && [400, 401, 403].includes(got.status)) this.#credentials = null
      const named = isAnswer(got) ? got.headers['x-amz-bucket-region'] ?? textOf(got.text, 'Region') : ''
      const isElsewhere = isRegion(named) && named !== region
      if (isElsewhere) this.#access.endpoint.region = named
      // The receiver of a broken download already has some of its bytes.
      const canRepeat = !request.signal?.aborted && (isAnswer(got) || request.download === undefined)
      if (tries === S3_TRIES || !canRepeat || !(isElsewhere || isPassing(got))) {
        throw new S3Error(`${request.method} s3://${this.#bucket}/${request.key}`, got, this.#access.source)
      }
      if (!isElsewhere) await sleep(S3_RETRY_MS * 2 ** (tries - 1))
    }
  }

  close(): void {
    for (const client of this.#clients.values()) client.close()
  }

  async #send({ key, query, sha256, signal, ...request }: S3Request): Promise<WholeAnswer | Failure> {
    const { AwsV4Signer } = await import('aws4fetch')
    const credentials = await this.#currentCredentials()
    const [client, path] = [this.client, requestPath(key, query)]
    const signed = await new AwsV4Signer({
      ...credentials, service: 's3', region: this.#access.endpoint.region, cache: this.#signingKeys,
      method: request.method, url: `${client.server}${path}`,
      // With the digest in the signature, the server refuses a body that has changed on the way.
      headers: { ...request.headers, 'x-amz-content-sha256': sha256 ?? sha256Of(request.body ?? '') },
    }).sign()
    const headers = Object.fromEntries(signed.headers)
    const got = await client.call({ bytesMax: S3_PAGE_BYTES_MAX, ...request, path, headers }, signal)
    // CompleteMultipartUpload sends its status before it has done the work, and an error in the body.
    const hasFailed = isAnswer(got) && got.status === 200 && request.method === 'POST'
      && got.text.trimEnd().endsWith('</Error>')
    return hasFailed ? { ...got, status: 500 } : got
  }

  async #currentCredentials(): Promise<Credentials> {
    if (this.#credentials === null || monotonicMs() > this.#credentials.until) {
      const value = credentialsOf(accessOf(this.#env))
      this.#credentials = { value, until: monotonicMs() + S3_CREDENTIALS_MS }
      value.then(({ secretAccessKey, sessionToken = '' }) => {
        if (this.#secrets.some(([secret]) => secret === (sessionToken || secretAccessKey))) return
        this.#secrets.push([secretAccessKey, 'the secret key'], [sessionToken, 'the session token'])
      }, () => { this.#credentials = null })
    }
    return this.#credentials.value
  }
}
