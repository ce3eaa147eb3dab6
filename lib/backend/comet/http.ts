/**
 * The calls of one run to one Comet server: budget, key, files.
 *
 * In: requests of core-requests.ts. Out: an answer, a failure, or that the budget says to wait.
 */
import { randomBytes } from 'node:crypto'
import { present } from '../../base/assert.ts'
import { monotonicMs } from '../../base/clock.ts'
import type { Content } from '../../artifact/index.ts'
import type { Key } from '../../config/keys.ts'
import type { Answer, Failure } from '../../http/core-answer.ts'
import { HttpClient, type Connect, type HttpRequest } from '../../http/index.ts'
import type { Credentials } from '../../http/login.ts'
import { SentBytes, type Attempt } from '../../http/sent-bytes.ts'
import { COMET_SPARE_CALLS } from './limits.ts'
import type { Budget } from '../core-budget.ts'
import { isDenied } from './core-answer.ts'
import type { Kind, Request } from './core-requests.ts'

/** A call that waits for its budget is not made, and says how long (ms). */
export type Got = Answer | Failure | { waitMs: number }

export interface HttpOptions {
  /** Root of the server, without a slash at its end. */
  server: string
  apiKey: string
  budget: Budget<Kind | 'calls'>
  /** What a gateway before the server wants to see in each request. */
  header?: { name: string; value: string } | null
  /** Reads both keys again; absent if they cannot change. */
  renew?: (() => Promise<CometLogin>) | undefined
  /** Absent: a client that trusts whom everybody trusts, and keeps no log. */
  connect?: Connect
  /** The bytes of a file; absent: none is sent. */
  contentOf?: (content: Content) => AsyncIterable<Uint8Array>
}

/** '': it is not there. */
export const apiKeyOf = (key: Key): string => 'value' in key ? key.value : ''

type CometLogin = Pick<HttpOptions, 'apiKey' | 'header'>

const credentialsOf = ({ apiKey, header }: CometLogin): Credentials => ({
  headers: {
    authorization: apiKey, 'content-type': 'application/json;charset=utf-8',
    ...header ? { [header.name.toLowerCase()]: header.value } : {},
  },
  secrets: [
    [apiKey, 'the API key'], ...header ? [[header.value, `the value of ${header.name}`] as const] : [],
  ],
})

/** One server, one budget: every call of every part goes through here. */
export class Http {
  readonly client: HttpClient
  /** Of files, and how many of them may have been in buffers when last looked at. */
  private readonly sent = new SentBytes()
  private readonly options: HttpOptions
  private apiKey: string

  constructor(options: HttpOptions) {
    this.options = options
    this.apiKey = options.apiKey
    const { server, renew, connect = (of) => new HttpClient(of) } = options
    this.client = connect({
      followsMoves: true,
      server, isDenied, ...credentialsOf(options),
      renew: renew && (async () => {
        const fresh = await renew()
        this.apiKey = fresh.apiKey
        return credentialsOf(fresh)
      }),
    })
  }

  /** Of files, without what was sent again. */
  get sentBytes(): number {
    return this.sent.total
  }

  /** `urgent`: does not wait for the budget, others do then. */
  async call(request: Request, signal: AbortSignal | null, urgent = false): Promise<Got> {
    const { budget } = this.options
    const wants = { calls: 1, [request.kind]: request.count }
    if (urgent) budget.force(wants, monotonicMs())
    else {
      const waitMs = budget.spend(wants, monotonicMs(), COMET_SPARE_CALLS)
      if (waitMs > 0) return { waitMs }
    }
    const content = request.form?.content
    const attempt = content ? this.sent.begin(content.sha256, content.size) : undefined
    const got = await this.client.call(this.asCall(request, attempt), signal)
    attempt?.end('status' in got && got.status < 300)
    return got
  }

  close(): void {
    this.client.close()
  }

  private asCall(request: Request, attempt: Attempt | undefined): HttpRequest {
    const { method, path, body, gzip = false, bytesMax, kind, form, signed } = request
    const key = JSON.stringify(this.apiKey)
    const call: HttpRequest = {
      method, path, gzip, body: body !== null && signed ? `{"apiKey":${key},${body.slice(1)}` : body,
      ...bytesMax === undefined ? {} : { bytesMax }, isBatch: kind === 'metric' || kind === 'output',
    }
    if (form === undefined) return call
    const { boundary, ...upload } = formOf(form, (one) =>
      present(attempt, 'a form with a content has an attempt').count(this.options.contentOf!(one)))
    return { ...call, upload, headers: { 'content-type': `multipart/form-data; boundary=${boundary}` } }
  }
}

interface Form { boundary: string; length: number; chunks: () => AsyncGenerator<Uint8Array> }

/** Of known length, so that nothing has to be held in memory. */
function formOf(
  { content, link, text, metadata }: NonNullable<Request['form']>,
  contentOf: (content: Content) => AsyncIterable<Uint8Array>,
): Form {
  const boundary = `rankzero-${randomBytes(16).toString('hex')}`
  const part = (name: string, more = ''): string =>
    `--${boundary}\r\ncontent-disposition: form-data; name="${name}"${more}\r\n\r\n`
  const name = content === null && text === undefined ? 'link' : 'file'
  const head = Buffer.from(`${part('metadata')}${metadata}\r\n${part(name, `; filename="${name}"`)}`)
  const inline = Buffer.from(content === null ? text ?? link ?? '' : '')
  const tail = Buffer.from(`\r\n--${boundary}--\r\n`)
  async function* chunks(): AsyncGenerator<Uint8Array> {
    yield head
    if (content === null) yield inline
    else yield* contentOf(content)
    yield tail
  }
  return { boundary, length: head.length + inline.length + (content?.size ?? 0) + tail.length, chunks }
}
